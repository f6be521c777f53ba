package keys

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/internal/json"
)

// Users is the list of users that may connect to a node, read from its users.json. All others are
// refused, even with a certificate that the authority signed. So removing an entry revokes keys and
// certificates.
type Users struct {
	path    string
	node    string // the node that uses this list
	current atomic.Pointer[userIndex]
}

// userIndex is one version of users.json, indexed for lookups.
type userIndex struct {
	text              []byte
	all               []User
	certificates      map[string]bool             // fingerprints of the nodes' certificates
	operatorTokenHash string                      // SHA-256 of the operator's token
	workerClients     map[string]config.ClientIDs // by worker name
}

func readUsers(path, node string) (*Users, error) {
	u := &Users{path: path, node: node}
	_, err := u.reload()
	return u, err
}

// All returns every user, or nil if u is nil.
func (u *Users) All() []User {
	if u == nil {
		return nil
	}
	return u.current.Load().all
}

// reloadInterval is how often users.json is read.
const reloadInterval = time.Second

// Watch reloads users.json until ctx is done, and calls onChange after every change. An invalid
// file leaves the previous list in effect; onChange is then called once with the error.
func (u *Users) Watch(ctx context.Context, onChange func(error)) {
	lastError := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(reloadInterval):
		}
		switch modified, err := u.reload(); {
		case err != nil && err.Error() != lastError:
			lastError = err.Error()
			onChange(err)
		case err == nil:
			lastError = ""
			if modified {
				onChange(nil)
			}
		}
	}
}

// reload reads users.json and reports whether it has changed.
func (u *Users) reload() (bool, error) {
	l, err := u.readChangedList()
	if l != nil {
		u.current.Store(l)
	}
	return l != nil, err
}

// HasPendingChange reports whether users.json holds a valid list that Watch has not applied yet.
func (u *Users) HasPendingChange() bool {
	l, err := u.readChangedList()
	return err == nil && l != nil
}

// readChangedList returns the list in users.json, or nil if it is the current one.
func (u *Users) readChangedList() (*userIndex, error) {
	text, err := readFile(u.path)
	if current := u.current.Load(); err != nil || current != nil && bytes.Equal(text, current.text) {
		return nil, err
	}
	l := &userIndex{text: text, certificates: map[string]bool{}, workerClients: map[string]config.ClientIDs{}}
	if err := json.UnmarshalStrict(bytes.NewReader(text), &l.all); err != nil {
		return nil, fmt.Errorf("%s: %w", u.path, err)
	}
	listsThisNode := false
	for _, user := range l.all {
		listsThisNode = listsThisNode || user.Role == Node && user.Name == u.node
		switch {
		case user.Role == Node && user.Certificate == "", user.Role == Operator && user.Token == "":
			return nil, fmt.Errorf("%s: has no credentials for %s, since an older weir created it; create new keys with `weir keys make`", u.path,
				user.Name)
		case user.Role == Node:
			l.certificates[user.Certificate] = true
		case user.Role == Operator:
			l.operatorTokenHash = user.Token
		case user.Role == Worker:
			l.workerClients[user.Name] = user.Clients
		}
	}
	if !listsThisNode {
		return nil, fmt.Errorf("%s: does not list the node %s: copy the users.json that `weir keys` created for it", u.path, u.node)
	}
	return l, nil
}

// errRevoked is the error for a certificate that the CA signed but users.json does not list.
var errRevoked = errors.New("this certificate is not in users.json: its node was removed, or the certificate was renewed")

// VerifyNode returns an error unless the peer of a TLS connection presented the certificate of a
// listed node. TLS has already verified the signature.
func (u *Users) VerifyNode(c tls.ConnectionState) error {
	if len(c.PeerCertificates) == 0 {
		return errors.New("the peer presented no TLS certificate")
	}
	if !u.current.Load().certificates[publicKeyHash(c.PeerCertificates[0])] {
		return errRevoked
	}
	return nil
}

// HostsClient reports whether a client belongs to a worker.
func (u *Users) HostsClient(worker string, client uint32) bool {
	return u.current.Load().workerClients[worker].Has(client)
}

// Certificates returns the fingerprints of the nodes' certificates, for pinning in NATS.
func (u *Users) Certificates() map[string]struct{} {
	pinned := map[string]struct{}{}
	for certificate := range u.current.Load().certificates {
		pinned[certificate] = struct{}{}
	}
	return pinned
}

// OperatorTokenHash returns the SHA-256 of the operator's token, in hex.
func (u *Users) OperatorTokenHash() string { return u.current.Load().operatorTokenHash }

// IsOperatorToken reports whether token is the operator's current token.
func (u *Users) IsOperatorToken(token string) bool {
	return subtle.ConstantTimeCompare([]byte(hashToken(token)), []byte(u.OperatorTokenHash())) == 1
}

// publicKeyHash returns the SHA-256 of a certificate's public key, in hex.
func publicKeyHash(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// hashToken returns a token's SHA-256 in hex. Tokens have 256 random bits, so they need no salt.
func hashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}
