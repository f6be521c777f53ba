package member

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"weir/internal/atomicfile"
	"weir/service"
)

// Invitation is the text that weir invite prints: https://HOST:PORT/#NAME.SECRET.KEY, where KEY is
// the server's.
type Invitation struct {
	Name   string
	Secret string
	Server service.Member
}

// NewInvitation draws an invitation to a server's service.
func NewInvitation(name string, server service.Member) Invitation {
	return Invitation{name, strings.ToLower(rand.Text()), server}
}

func (i Invitation) String() string {
	return fmt.Sprintf("%s/#%s.%s.%s", URL(i.Server), i.Name, i.Secret, i.Server.Key)
}

// UnmarshalText reads an invitation.
func (i *Invitation) UnmarshalText(text []byte) error {
	parts := invitation.FindStringSubmatch(strings.TrimSpace(string(text)))
	if parts == nil || service.CheckName(parts[3]) != nil {
		return errors.New("must be the whole invitation that weir invite has printed, in quotes: 'https://HOST:PORT/#NAME.SECRET.KEY'")
	}
	port, _ := strconv.Atoi(parts[2]) //nolint:errcheck // five digits
	*i = Invitation{parts[3], parts[4], service.Member{Host: strings.Trim(parts[1], "[]"), Port: port, Key: parts[5]}}
	return nil
}

var invitation = regexp.MustCompile(`^https://([\w.-]+|\[[0-9a-fA-F:]+\]):(\d{1,5})/#([\w-]+)\.(\w+)\.([0-9a-f]{32})$`)

// Hash is what the list has of a secret: 128 random bits, which need no salt.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Greet asks the server of an invitation for the name of its service, and for the other servers.
func (i Invitation) Greet(ctx context.Context) (v service.View, err error) {
	l := newLink("", nil, Card{Service: "the service", Servers: []service.Member{i.Server}})
	defer l.Close()
	if err := l.Ask(ctx, "/servers", nil, &v); err != nil {
		return v, err
	}
	return v, service.CheckName(v.Name)
}

// Join makes dir the folder of a new member, unless the invitation has done so before.
func Join(ctx context.Context, dir string, i Invitation, me service.Member) (*Link, error) {
	was, err := ReadCard(dir)
	if err == nil && was.Invitation == Hash(i.Secret) {
		if err := activateKey(dir, i); err != nil { // the last process may have ended just before
			return nil, err
		}
		return Open(dir)
	} else if err != nil && !errors.Is(err, ErrNone) {
		return nil, err
	}
	v, err := i.Greet(ctx)
	if err != nil {
		return nil, err
	}
	if was.ID != "" && (was.ID != v.ID || was.Me.Name != i.Name) {
		return nil, fmt.Errorf("%s belongs to %s of another invitation: move it away, or name another folder in WEIR_SERVICE", dir, was.Me.Name)
	}
	me.Name = i.Name
	key, err := ownKey(dir, i.pendingKeyFile(), &me)
	if err != nil {
		return nil, err
	}
	card := Card{Service: v.Name, ID: v.ID, Me: me, Servers: v.Servers, Invitation: Hash(i.Secret)}
	l := newLink(dir, key, card)
	if err := l.Ask(ctx, "/members", service.Application{Member: me, Secret: i.Secret}, &v); err != nil {
		return nil, err
	}
	card.Servers, card.Revision = v.Servers, v.Revision
	if err := l.store(card); err != nil {
		return nil, err
	}
	return l, activateKey(dir, i)
}

// pendingKeyFile names the new key that an invitation is to admit. Every invitation gets a key of
// its own, since the folder's present one may have been copied. That one stays until the new one
// is admitted, and a repeated attempt shows the same new key.
func (i Invitation) pendingKeyFile() string { return fmt.Sprintf("key-%.16s.pem", Hash(i.Secret)) }

// activateKey makes the key that an invitation has admitted the member's, unless it is already.
func activateKey(dir string, i Invitation) error {
	err := os.Rename(filepath.Join(dir, i.pendingKeyFile()), filepath.Join(dir, keyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, atomicfile.SyncDir(dir))
}
