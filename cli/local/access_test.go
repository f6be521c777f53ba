package local

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/config"
	"weir/keys"
)

func TestOnlyTheSecretAddressOpensANodesPage(t *testing.T) {
	dir := t.TempDir()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	layout := config.Cluster{Nodes: []config.Node{{ID: "node-1", Host: "127.0.0.1", HTTP: listener.Addr().(*net.TCPAddr).Port}}}
	a, err := openAccess(dir, layout)
	if err != nil {
		t.Fatal(err)
	}
	node, err := keys.Load(filepath.Join(dir, KeysFolder, "node-1"))
	if err != nil {
		t.Fatal(err)
	}
	echo := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.URL, " ", node.Users.IsOperatorToken(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")))
	})
	go http.Serve(tls.NewListener(listener, node.HTTPServerTLS()), echo) //nolint:errcheck // it ends with the listener
	for url, want := range map[string]string{
		a.urls[0]: "/ true", a.urls[0] + "/status.json?find=1": "/status.json?find=1 true",
		strings.Replace(a.urls[0], a.secret, "wrong", 1) + "/": "use the whole address",
	} {
		answer, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := io.ReadAll(answer.Body)
		if answer.Body.Close(); !strings.HasPrefix(string(got), want) {
			t.Errorf("%s gives %q", url, got)
		}
	}
	err = a.close()
	if left, _ := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}
