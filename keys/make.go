package keys

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nkeys"

	"weir/config"
	"weir/internal/json"
)

// FolderChange describes a key folder that was created, updated or revoked.
type FolderChange struct {
	User
	Folder  string    `json:"folder"`
	Host    string    `json:"host,omitempty"` // a node's machine
	Expires time.Time `json:"expires"`
	Changed bool      `json:"changed"`          // the folder existed, and only its users.json was replaced
	Removed bool      `json:"removed,omitzero"` // the user was removed from users.json, so the folder no longer grants access
}

// Make creates a CA, and a key folder for every user of the cluster, in the new folder dir. The
// nodes' certificates are valid for certLifetime.
func Make(dir string, c config.Cluster, certLifetime time.Duration) ([]FolderChange, error) {
	if _, err := os.Lstat(dir); err == nil {
		return nil, fmt.Errorf("%s: exists already and is left as it is: update it with `weir keys add`, "+
			"or pass another --out to create a new authority", dir)
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return nil, err
	}
	tempDir, err := os.MkdirTemp(filepath.Dir(dir), ".keys-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tempDir) //nolint:errcheck // after success it has been renamed
	if err := createAuthorityFolder(filepath.Join(tempDir, authorityFolder)); err != nil {
		return nil, err
	}
	made, err := Add(tempDir, c, certLifetime, nil)
	if err != nil {
		return nil, err
	}
	for i := range made {
		made[i].Folder = filepath.Join(dir, filepath.Base(made[i].Folder))
	}
	return made, os.Rename(tempDir, dir)
}

func createAuthorityFolder(dir string) error {
	_, cert, key, err := newAuthority(time.Now())
	if err != nil {
		return err
	}
	return writeFolder(dir, map[string][]byte{
		caCertFile: cert,
		caKeyFile:  key,
		usersFile:  mustEncodeJSON([]User{}),
	})
}

func randomToken() string {
	secret := make([]byte, 32)
	rand.Read(secret) //nolint:errcheck // never fails
	return base64.RawURLEncoding.EncodeToString(secret)
}

// Add updates the key folders in dir after a change of the cluster. It creates the missing folders,
// recreates the folders named in renew, and gives every node the new users.json. It first completes
// an earlier Add that was interrupted, and returns that call's changes too.
func Add(dir string, c config.Cluster, certLifetime time.Duration, renew []string) ([]FolderChange, error) {
	wanted := clusterUsers(c)
	for _, name := range renew {
		if !slices.ContainsFunc(wanted, func(w FolderChange) bool { return w.Name == name }) {
			return nil, fmt.Errorf("%s: is not a node, a worker or the operator of this cluster", name)
		}
	}
	earlier, err := installPendingUpdate(dir)
	if err != nil {
		return nil, err
	}
	m, err := openIssuer(dir, certLifetime)
	if err != nil {
		return nil, err
	}
	if err := m.stageUpdate(wanted, renew); err != nil {
		return nil, errors.Join(err, os.RemoveAll(filepath.Join(dir, pendingFolder)))
	}
	made, err := installPendingUpdate(dir)
	if err != nil {
		return nil, err
	}
	return mergeChanges(earlier, made), nil
}

// stageUpdate prepares all changes in the pending folder, and changes no key folder.
func (m *issuer) stageUpdate(wanted []FolderChange, renew []string) error {
	if slices.ContainsFunc(m.users, func(u User) bool { return u.Role == Node && !containsUser(wanted, u) }) {
		renew = append(slices.Clone(renew), operatorName) // the removed node has seen the operator's token
	}
	for _, w := range wanted {
		if w.Role == Node && hasHostChanged(filepath.Join(m.dir, w.Name), w.Host) {
			renew = append(slices.Clone(renew), w.Name)
		}
	}
	var made []FolderChange
	var users []User
	for _, w := range wanted {
		at := slices.IndexFunc(m.users, func(u User) bool { return u.Name == w.Name && u.Role == w.Role })
		if at < 0 || slices.Contains(renew, w.Name) {
			if err := m.createFolder(&w, at >= 0); err != nil {
				return err
			}
			made = append(made, w)
		} else {
			w.Key, w.Certificate, w.Token = m.users[at].Key, m.users[at].Certificate, m.users[at].Token
		}
		users = append(users, w.User)
	}
	if bytes.Equal(mustEncodeJSON(users), mustEncodeJSON(m.users)) {
		return nil
	}
	for _, w := range wanted {
		if w.Role == Node && !containsUser(made, w.User) {
			w.Changed = true
			made = append(made, w)
		}
	}
	for _, u := range m.users {
		if !containsUser(wanted, u) {
			made = append(made, FolderChange{User: u, Removed: true})
		}
	}
	return replaceFile(pendingUpdatePath(m.dir), mustEncodeJSON(pendingUpdate{Users: users, Changes: made}))
}

// hasHostChanged reports whether the certificate in a node's folder is not valid for host. It
// returns false if the certificate cannot be read, as when the folder has been moved away.
func hasHostChanged(folder, host string) bool {
	text, err := readFile(filepath.Join(folder, nodeCertFile))
	if err != nil {
		return false
	}
	cert, err := decodeCert(text)
	return err == nil && cert.VerifyHostname(host) != nil
}

// containsUser reports whether all contains a user with u's name and role.
func containsUser(all []FolderChange, u User) bool {
	return slices.ContainsFunc(all, func(m FolderChange) bool { return m.Name == u.Name && m.Role == u.Role })
}

// clusterUsers returns the users of a cluster: its nodes, its workers and the operator.
func clusterUsers(c config.Cluster) []FolderChange {
	var all []FolderChange
	for _, n := range c.Nodes {
		all = append(all, FolderChange{User: User{Name: n.ID, Role: Node}, Host: n.Host})
	}
	for _, w := range c.Workers {
		all = append(all, FolderChange{User: User{Name: w.ID, Role: Worker, Clients: w.Clients}})
	}
	return append(all, FolderChange{User: User{Name: operatorName, Role: Operator}})
}

// issuer creates key folders in dir, with certificates from the CA stored there.
type issuer struct {
	dir          string
	certLifetime time.Duration
	authority    authority
	caCertPEM    []byte // the CA's certificate, as stored in ca.pem
	users        []User
}

func openIssuer(dir string, certLifetime time.Duration) (*issuer, error) {
	caDir := filepath.Join(dir, authorityFolder)
	m := &issuer{dir: dir, certLifetime: certLifetime}
	var err error
	if m.authority, err = loadAuthority(caDir, time.Now()); err != nil {
		return nil, err
	}
	if m.caCertPEM, err = readFile(filepath.Join(caDir, caCertFile)); err != nil {
		return nil, err
	}
	return m, readJSON(filepath.Join(caDir, usersFile), &m.users)
}

// createFolder stages the key folder for w, and fills in w's public credentials and their expiry.
func (m *issuer) createFolder(w *FolderChange, overwrite bool) error {
	w.Folder = filepath.Join(m.dir, w.Name)
	if _, err := os.Lstat(w.Folder); err == nil && !overwrite {
		return fmt.Errorf("%s: already exists and does not belong to this authority; it was not changed", w.Folder)
	}
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	if w.Key, err = pair.PublicKey(); err != nil {
		return err
	}
	seed, err := pair.Seed()
	if err != nil {
		return err
	}
	w.Expires = m.authority.cert.NotAfter
	files := map[string][]byte{
		caCertFile:   m.caCertPEM,
		seedFile:     append(seed, '\n'),
		identityFile: mustEncodeJSON(User{Name: w.Name, Role: w.Role, Key: w.Key}), // omits the clients, which may change
	}
	if w.Role == Operator {
		token := randomToken()
		files[tokenFile], w.Token = []byte(token+"\n"), hashToken(token)
	}
	if w.Role == Node {
		now := time.Now()
		if until := now.Add(m.certLifetime); until.Before(w.Expires) {
			w.Expires = until
		}
		w.Expires = w.Expires.UTC().Truncate(time.Second)
		files[nodeCertFile], files[nodeKeyFile], err = m.authority.issueNodeCert(w.Name, w.Host, now.Add(-maxClockSkew), w.Expires)
		if err != nil {
			return err
		}
		cert, err := decodeCert(files[nodeCertFile])
		if err != nil {
			return err
		}
		w.Certificate = publicKeyHash(cert)
	}
	return writeFolder(stagedFolderPath(m.dir, w.Name), files)
}

// writeFolder creates a folder with the given files, which only its owner can read.
func writeFolder(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// replaceFile writes a file atomically. It recreates the file's folder if that has been moved away.
func replaceFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func mustEncodeJSON(v any) []byte {
	b, err := json.MarshalIndent(v)
	if err != nil {
		panic(err) // unreachable: only plain values are encoded
	}
	return b
}
