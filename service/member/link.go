// Package member is a member's link to its service: its key, the servers that it trusts, and its
// requests to them.
//
// Everything is HTTPS on one port, and goes through the proxy that HTTPS_PROXY names. Both ends
// show their key. A member learns the key of one server from its invitation, and those of the
// others from that one.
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
	cardFile = "member.json"
	keyFile  = "key.pem"
)

// Card is what a member knows of its service before it asks.
type Card struct {
	Service    string           `json:"service"` // its name
	ID         string           `json:"id"`
	Me         service.Member   `json:"me"`
	Servers    []service.Member `json:"servers"`
	Revision   uint64           `json:"revision"`             // of the list that had these servers
	Invitation string           `json:"invitation,omitempty"` // SHA-256 of the secret that admitted it
}

// Link is a member's link. Its methods may be called concurrently.
type Link struct {
	Key *keys.Own
	// Transport reaches the servers, and nobody else.
	Transport *http.Transport

	dir     string
	card    atomic.Pointer[Card]
	writing sync.Mutex   // of the card
	last    atomic.Int64 // counts up to the server that answered last, which is asked first
}

// ErrNone is the error for a folder that is no member's.
var ErrNone = errors.New("no member of a service has this folder")

// ReadCard reads the card in a member's folder.
func ReadCard(dir string) (c Card, err error) {
	path := filepath.Join(dir, cardFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return c, ErrNone
	} else if err != nil {
		return c, err
	}
	if err := json.Unmarshal(text, &c); err != nil {
		return c, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

// Open opens the link of the member whose folder is dir.
func Open(dir string) (*Link, error) {
	card, err := ReadCard(dir)
	if err != nil {
		return nil, err
	}
	key, err := keys.LoadOwn(filepath.Join(dir, keyFile))
	if err != nil {
		return nil, err
	}
	return newLink(dir, key, card), nil
}

func newLink(dir string, key *keys.Own, card Card) *Link {
	l := &Link{Key: key, dir: dir}
	l.card.Store(&card)
	l.Transport = &http.Transport{DialContext: dial, TLSClientConfig: l.TLS(), TLSHandshakeTimeout: handshake, MaxIdleConnsPerHost: 4}
	proxy.Configure(l.Transport)
	return l
}

// Found makes dir the folder of a service's first server, or gives that another port.
func Found(dir, name, id string, me service.Member) (*Link, error) {
	key, err := ownKey(dir, keyFile, &me)
	if err != nil {
		return nil, err
	}
	card := Card{Service: name, ID: id, Me: me, Servers: []service.Member{me}}
	l := newLink(dir, key, card)
	return l, l.store(card)
}

// ownKey makes a member's key in a file of its folder, unless the file has one.
func ownKey(dir, file string, me *service.Member) (*keys.Own, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	key, err := keys.MakeOwn(filepath.Join(dir, file), me.Name, me.Host)
	if err == nil {
		me.Key, me.Cert = keys.Fingerprint(key.Leaf), key.Leaf.Raw
	}
	return key, err
}

// Card returns what the member knows now.
func (l *Link) Card() Card { return *l.card.Load() }

// Learn takes over the servers of a view that is newer than those before.
func (l *Link) Learn(v *service.View) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	card := l.Card()
	if v.Name == service.Local || v.Revision <= card.Revision { // the port of a local one is not in its list
		return nil
	}
	same := reflect.DeepEqual(card.Servers, v.Servers)
	card.Servers, card.Revision = v.Servers, v.Revision
	if same {
		l.card.Store(&card)
		return nil
	}
	return l.store(card)
}

func (l *Link) store(card Card) error {
	l.card.Store(&card)
	text, err := json.Indent(card)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(l.dir, cardFile), text)
}

// TLS is the configuration of connections whose other end is a server.
func (l *Link) TLS() *tls.Config {
	c := &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert,
		InsecureSkipVerify: true, // no authority vouches for a server: its key itself is known
		VerifyConnection: func(s tls.ConnectionState) error {
			key := keys.Fingerprint(s.PeerCertificates[0])
			if !slices.ContainsFunc(l.card.Load().Servers, func(m service.Member) bool { return m.Key == key }) {
				return errors.New("the key there is that of no server of this service: does a proxy open the connection?")
			}
			return nil
		},
	}
	if l.Key != nil {
		c.Certificates = []tls.Certificate{l.Key.Certificate}
	}
	return c
}

// URL is the address of a server.
func URL(server service.Member) string {
	return "https://" + net.JoinHostPort(server.Host, strconv.Itoa(server.Port))
}

// Close closes idle connections.
func (l *Link) Close() { l.Transport.CloseIdleConnections() }
