package keys

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/internal/json"
)

// maxFileBytes limits the size of the files that are read. It is enough for the users.json of a run
// with thousands of workers.
const maxFileBytes = 16 << 20

// Folder holds the credentials of one process, loaded from its key folder. A nil *Folder stands for
// an insecure cluster: its TLS configurations are nil.
type Folder struct {
	User              // the owner of the folder
	Seed    string    // path of the file with the private nkey seed
	Users   *Users    // all users; only for a node
	Token   string    // HTTP bearer token; only for an operator
	Expires time.Time // the earliest expiry of its certificates
	caPool  *x509.CertPool
	cert    *tls.Certificate // only for a node
}

// Load reads a key folder that Make created, and checks that its certificates are valid now.
func Load(dir string) (*Folder, error) {
	f := &Folder{caPool: x509.NewCertPool(), Seed: filepath.Join(dir, seedFile)}
	if err := readJSON(filepath.Join(dir, identityFile), &f.User); err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			// scp -r into a folder that does not exist yet puts the files one level too high.
			if parent := filepath.Dir(filepath.Clean(dir)); readJSON(filepath.Join(parent, identityFile), &f.User) == nil {
				return nil, fmt.Errorf("%s: no keys found, but the parent folder %s holds the keys of %s", dir, parent, f.Name)
			}
			return nil, fmt.Errorf("%s: is not a key folder that `weir keys` created for a node, a worker or the operator", dir)
		}
		return nil, err
	}
	now := time.Now()
	ca, err := readCert(filepath.Join(dir, caCertFile), now)
	if err != nil {
		return nil, err
	}
	all, err := readFile(filepath.Join(dir, caCertFile))
	if err != nil {
		return nil, err
	}
	f.caPool.AppendCertsFromPEM(all) // in a service's run, ca.pem holds each node's self-signed certificate
	f.Expires = ca.NotAfter
	if _, err := os.Stat(f.Seed); err != nil {
		return nil, err
	}
	if f.Role == Operator {
		token, err := readFile(filepath.Join(dir, tokenFile))
		if err != nil {
			return nil, err
		}
		f.Token = strings.TrimSpace(string(token))
	}
	if f.Role == Node {
		return f, f.loadNode(dir, now)
	}
	return f, nil
}

func (f *Folder) loadNode(dir string, now time.Time) error {
	path := filepath.Join(dir, nodeCertFile)
	leaf, err := readCert(path, now)
	if err != nil {
		return err
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: f.caPool, CurrentTime: now}); err != nil {
		return fmt.Errorf("%s: was not signed by the authority in this folder's %s", path, caCertFile)
	}
	pair, err := tls.LoadX509KeyPair(path, filepath.Join(dir, nodeKeyFile))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	f.cert = &pair
	if leaf.NotAfter.Before(f.Expires) {
		f.Expires = leaf.NotAfter
	}
	if f.Users, err = readUsers(filepath.Join(dir, usersFile), f.Name); err != nil {
		return err
	}
	if !f.Users.current.Load().certificates[publicKeyHash(leaf)] {
		return fmt.Errorf("%s: %s lists a different certificate for %s: copy the whole folder that `weir keys` created", path, usersFile, f.Name)
	}
	return nil
}

// PeerTLS returns the mutual TLS configuration for connections between nodes.
func (f *Folder) PeerTLS() *tls.Config {
	if f == nil {
		return nil
	}
	c := f.ClientTLS()
	c.ClientCAs, c.ClientAuth = f.caPool, tls.RequireAndVerifyClientCert
	return c
}

// HTTPServerTLS returns the TLS configuration of a node's HTTP server. People authenticate with a
// token, and other nodes with a client certificate.
func (f *Folder) HTTPServerTLS() *tls.Config {
	if f == nil {
		return nil
	}
	c := f.ServerTLS()
	c.ClientCAs, c.ClientAuth = f.caPool, tls.VerifyClientCertIfGiven
	return c
}

// ServerTLS returns the TLS configuration of a node's NATS server. Clients authenticate by nkey.
func (f *Folder) ServerTLS() *tls.Config {
	if f == nil {
		return nil
	}
	c := &tls.Config{MinVersion: tls.VersionTLS13}
	if f.cert != nil {
		c.Certificates = []tls.Certificate{*f.cert}
	}
	return c
}

// ClientTLS returns the TLS configuration for connecting to a node. It accepts any certificate that
// the CA signed for the host. A node also checks the certificate against its users.json.
func (f *Folder) ClientTLS() *tls.Config {
	if f == nil {
		return nil
	}
	c := f.ServerTLS()
	c.RootCAs = f.caPool
	if f.Role == Node {
		c.VerifyConnection = f.Users.VerifyNode
	}
	return c
}

func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err == nil && len(text) > maxFileBytes {
		err = fmt.Errorf("%s: is larger than the limit of %d MiB", path, maxFileBytes>>20)
	}
	return text, err
}

func readJSON(path string, v any) error {
	text, err := readFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
