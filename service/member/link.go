// Package member is the client side of a service: a member's key, the servers that it trusts, and
// its requests to them.
//
// All traffic is HTTPS on one port, and goes through the proxy in HTTPS_PROXY. Both ends present
// their key (mutual TLS with pinned keys). A member learns one server's key from its invitation,
// and the other servers' keys from that server.
package member

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/proxy"
	"weir/keys"
	"weir/service"
)

// The files of a member's folder.
const (
	membershipFile = "member.json"
	keyFile        = "key.pem"
)

// Membership is the content of member.json: a member's identity, and the servers of its service.
type Membership struct {
	Service    string           `json:"service"` // name of the service
	ID         string           `json:"id"`
	Me         service.Member   `json:"me"`
	Servers    []service.Member `json:"servers"`
	Revision   uint64           `json:"revision"`             // revision of the service state that Servers came from
	Invitation string           `json:"invitation,omitempty"` // SHA-256 of the secret that admitted the member
}

// Link is a member's connection to its service. Its methods may be called concurrently.
type Link struct {
	Key *keys.MemberKey
	// Transport connects only to the service's servers: it pins their keys.
	Transport *http.Transport

	dir                  string
	membership           atomic.Pointer[Membership]
	writeMu              sync.Mutex   // serialises updates of membership
	preferredServerIndex atomic.Int64 // index, modulo the number of servers, of the server that responded last; it is tried first
}

// ErrNotMember is returned for a folder that has no member.json.
var ErrNotMember = errors.New("this folder does not belong to a member of a service")

// ReadMembership reads member.json from a member's folder.
func ReadMembership(dir string) (c Membership, err error) {
	path := filepath.Join(dir, membershipFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, ErrNotMember
	} else if err != nil {
		return c, err
	}
	if err := json.Unmarshal(text, &c); err != nil {
		return c, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// Open returns the link of the member whose folder is dir.
func Open(dir string) (*Link, error) {
	card, err := ReadMembership(dir)
	if err != nil {
		return nil, err
	}
	key, err := keys.LoadMemberKey(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, err
	}
	return newLink(dir, key, card), nil
}

func newLink(dir string, key *keys.MemberKey, card Membership) *Link {
	l := &Link{Key: key, dir: dir}
	l.membership.Store(&card)
	l.Transport = &http.Transport{
		DialContext: dial, TLSClientConfig: l.TLSConfig(), TLSHandshakeTimeout: tlsHandshakeTimeout, MaxIdleConnsPerHost: 4,
	}
	proxy.Configure(l.Transport)
	return l
}

// CreateFirstServer makes dir the folder of a service's first server, or updates that server's port.
func CreateFirstServer(dir, name, id string, me service.Member) (*Link, error) {
	key, err := loadOrCreateKey(dir, keyFile, &me)
	if err != nil {
		return nil, err
	}
	card := Membership{Service: name, ID: id, Me: me, Servers: []service.Member{me}}
	l := newLink(dir, key, card)
	return l, l.saveMembership(card)
}

// loadOrCreateKey loads or creates a member's key file in dir, and records the key in me.
func loadOrCreateKey(dir, file string, me *service.Member) (*keys.MemberKey, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	key, err := keys.EnsureMemberKey(filepath.Join(dir, file), me.Name, me.Host)
	if err == nil {
		me.Key, me.Cert = keys.Fingerprint(key.Leaf), key.Leaf.Raw
	}
	return key, err
}

// Membership returns the member's current identity and list of servers.
func (l *Link) Membership() Membership { return *l.membership.Load() }

// UpdateServers adopts the list of servers from a view, if the view is newer than the stored list.
func (l *Link) UpdateServers(v *service.View) error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	card := l.Membership()
	if v.Name == service.LocalName || v.Revision <= card.Revision { // the state of a local service lacks its current port
		return nil
	}
	same := reflect.DeepEqual(card.Servers, v.Servers)
	card.Servers, card.Revision = v.Servers, v.Revision
	if same {
		l.membership.Store(&card)
		return nil
	}
	return l.saveMembership(card)
}

func (l *Link) saveMembership(card Membership) error {
	l.membership.Store(&card)
	text, err := json.MarshalIndent(card)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(l.dir, membershipFile), text)
}

// TLSConfig returns the TLS configuration for connections whose peer must be one of the servers.
func (l *Link) TLSConfig() *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert,
		InsecureSkipVerify: true, // there is no certificate authority: VerifyConnection pins the servers' keys
		VerifyConnection: func(s tls.ConnectionState) error {
			key := keys.Fingerprint(s.PeerCertificates[0])
			if !slices.ContainsFunc(l.membership.Load().Servers, func(m service.Member) bool { return m.Key == key }) {
				return errors.New("the peer's key does not belong to any server of this service; is a proxy intercepting TLS?")
			}
			return nil
		},
	}
	if l.Key != nil {
		c.Certificates = []tls.Certificate{l.Key.Certificate}
	}
	return c
}

// URL returns the base URL of a server.
func URL(server service.Member) string {
	return "https://" + net.JoinHostPort(server.Host, strconv.Itoa(server.Port))
}

// Close closes idle connections.
func (l *Link) Close() { l.Transport.CloseIdleConnections() }
