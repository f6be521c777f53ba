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

// Invitation is the URL that weir invite prints: https://HOST:PORT/#NAME.SECRET.KEY, where KEY is
// the fingerprint of the server's key.
type Invitation struct {
	Name   string
	Secret string
	Server service.Member
}

// NewInvitation returns an invitation to a server's service, with a random secret.
func NewInvitation(name string, server service.Member) Invitation {
	return Invitation{name, strings.ToLower(rand.Text()), server}
}

func (i Invitation) String() string {
	return fmt.Sprintf("%s/#%s.%s.%s", URL(i.Server), i.Name, i.Secret, i.Server.Key)
}

// UnmarshalText parses an invitation URL.
func (i *Invitation) UnmarshalText(text []byte) error {
	parts := invitationPattern.FindStringSubmatch(strings.TrimSpace(string(text)))
	if parts == nil || service.CheckName(parts[3]) != nil {
		return errors.New("must be the whole invitation that weir invite printed, in quotes: 'https://HOST:PORT/#NAME.SECRET.KEY'")
	}
	port, _ := strconv.Atoi(parts[2]) //nolint:errcheck // the pattern allows only one to five digits
	*i = Invitation{parts[3], parts[4], service.Member{Host: strings.Trim(parts[1], "[]"), Port: port, Key: parts[5]}}
	return nil
}

var invitationPattern = regexp.MustCompile(`^https://([\w.-]+|\[[0-9a-fA-F:]+\]):(\d{1,5})/#([\w-]+)\.(\w+)\.([0-9a-f]{32})$`)

// HashSecret returns the SHA-256 that is stored in place of a secret. 128 random bits need no salt.
func HashSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// FetchServers asks the inviting server for the name of its service and the list of servers.
func (i Invitation) FetchServers(ctx context.Context) (v service.View, err error) {
	l := newLink("", nil, Membership{Service: "the service", Servers: []service.Member{i.Server}})
	defer l.Close()
	if err := l.Call(ctx, "/servers", nil, &v); err != nil {
		return v, err
	}
	return v, service.CheckName(v.Name)
}

// Join redeems an invitation and makes dir the new member's folder. Repeating it is harmless.
func Join(ctx context.Context, dir string, i Invitation, me service.Member) (*Link, error) {
	existing, err := ReadMembership(dir)
	if err == nil && existing.Invitation == HashSecret(i.Secret) {
		if err := activateKey(dir, i); err != nil { // the previous process may have died just before this step
			return nil, err
		}
		return Open(dir)
	} else if err != nil && !errors.Is(err, ErrNotMember) {
		return nil, err
	}
	v, err := i.FetchServers(ctx)
	if err != nil {
		return nil, err
	}
	if existing.ID != "" && (existing.ID != v.ID || existing.Me.Name != i.Name) {
		return nil, fmt.Errorf("%s already belongs to member %s from another invitation; move it, or set WEIR_SERVICE to another folder", dir, existing.Me.Name)
	}
	me.Name = i.Name
	key, err := loadOrCreateKey(dir, i.pendingKeyFile(), &me)
	if err != nil {
		return nil, err
	}
	card := Membership{Service: v.Name, ID: v.ID, Me: me, Servers: v.Servers, Invitation: HashSecret(i.Secret)}
	l := newLink(dir, key, card)
	if err := l.Call(ctx, "/members", service.JoinRequest{Member: me, Secret: i.Secret}, &v); err != nil {
		return nil, err
	}
	card.Servers, card.Revision = v.Servers, v.Revision
	if err := l.saveMembership(card); err != nil {
		return nil, err
	}
	return l, activateKey(dir, i)
}

// pendingKeyFile names the file of the new key that an invitation will admit. Every invitation gets
// a new key, since the folder's current key may be compromised. The current key stays until the new
// one is admitted, and a retry presents the same new key.
func (i Invitation) pendingKeyFile() string {
	return fmt.Sprintf("key-%.16s.pem", HashSecret(i.Secret))
}

// activateKey makes the admitted pending key the member's key, unless that was already done.
func activateKey(dir string, i Invitation) error {
	err := os.Rename(filepath.Join(dir, i.pendingKeyFile()), filepath.Join(dir, keyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return cmp.Or(err, atomicfile.SyncDir(dir))
}
