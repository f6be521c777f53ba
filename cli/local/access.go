package local

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/config"
	"weir/keys"
)

// KeysFolder has the keys of a run of weir up, while its processes run. Loopback is open to every user of the machine.
// The name is not keys, since the run's folder may have the user's own.
const KeysFolder = "up-keys"

const (
	operatorName        = "operator"
	certificateLifetime = 5 * 365 * 24 * time.Hour
	pageHeaderTimeout   = 10 * time.Second
)

// LocateOperatorKeys returns the operator's key folder of the run in dir.
func LocateOperatorKeys(dir string) string { return filepath.Join(dir, KeysFolder, operatorName) }

// access gives a run new keys, and serves its nodes' pages to their owner. A browser would refuse the nodes' own
// certificates, so the pages pass through this process, under an address that holds a secret.
type access struct {
	keysDir  string
	secret   string
	operator *keys.Folder
	nodes    config.Cluster
	server   *http.Server
	toNodes  *http.Transport
	urls     []string // of each node's page
}

func openAccess(dir string, layout config.Cluster) (a *access, err error) {
	a = &access{keysDir: filepath.Join(dir, KeysFolder), secret: rand.Text(), nodes: layout}
	if err := os.RemoveAll(a.keysDir); err != nil { // a killed run has left its keys
		return nil, err
	}
	if _, err := keys.Make(a.keysDir, layout, certificateLifetime); err != nil {
		return nil, err
	}
	if a.operator, err = keys.Load(LocateOperatorKeys(dir)); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	for _, n := range layout.Nodes {
		a.urls = append(a.urls, "http://"+listener.Addr().String()+"/"+a.secret+"/"+n.ID)
	}
	a.toNodes = &http.Transport{TLSClientConfig: a.operator.ClientTLS()}
	a.server = &http.Server{Handler: a, ReadHeaderTimeout: pageHeaderTimeout}
	go a.server.Serve(listener) //nolint:errcheck // it ends with close
	return a, nil
}

// ServeHTTP passes a request for /SECRET/NODE/PATH to that node. The pages have only relative links, and send no referrer.
func (a *access) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	secret, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	id, path, hasSlash := strings.Cut(rest, "/")
	node, isKnown := a.nodes.Node(id)
	if subtle.ConstantTimeCompare([]byte(secret), []byte(a.secret)) != 1 || !isKnown {
		http.Error(w, "use the whole address that weir up has printed", http.StatusNotFound)
		return
	}
	if !hasSlash {
		http.Redirect(w, r, r.URL.Path+"/", http.StatusFound)
		return
	}
	proxy := httputil.ReverseProxy{
		Transport: a.toNodes,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.URL.Path, p.Out.URL.RawPath, p.Out.Host = "https", node.HTTPAddr(), "/"+path, "", ""
			p.Out.Header.Set("Authorization", "Bearer "+a.operator.Token)
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			http.Error(w, id+" is not responding", http.StatusBadGateway)
		},
	}
	proxy.ServeHTTP(w, r)
}

// close also removes the keys, since a run's folder is often shared.
func (a *access) close() error {
	a.toNodes.CloseIdleConnections()
	return errors.Join(a.server.Close(), os.RemoveAll(a.keysDir))
}
