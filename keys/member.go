package keys

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/nats-io/nkeys"

	"weir/internal/atomicfile"
)

// MemberKey is the private key of a member of a service, with a self-signed certificate.
//
// A service has no CA: its replicated state lists the members' public keys. So no secret is ever
// transferred, and a removed server cannot issue certificates. A member's credentials for a run are
// derived from this key.
type MemberKey struct {
	tls.Certificate
	key      *ecdsa.PrivateKey
	pemBytes []byte // certificate and key, PEM
}

const memberCertLifetime = 3 * caLifetime // effectively unlimited: the service revokes a key by unlisting it

// LoadMemberKey reads a member's key and certificate from a PEM file.
func LoadMemberKey(path string) (*MemberKey, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	key, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s: is not an ECDSA key, so weir did not create it", path)
	}
	return &MemberKey{pair, key, text}, nil
}

// EnsureMemberKey loads the key at path if it is for the same name and host, and otherwise writes a
// new key there. Only servers have a host.
func EnsureMemberKey(path, name, host string) (*MemberKey, error) {
	if o, err := LoadMemberKey(path); err == nil && o.Leaf.Subject.CommonName == name &&
		(host == "" || o.Leaf.VerifyHostname(host) == nil) {
		return o, nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * maxClockSkew), NotAfter: time.Now().Add(memberCertLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = append(template.IPAddresses, ip)
	} else if host != "" {
		template.DNSNames = append(template.DNSNames, host)
	}
	der, err := signCertificate(template, template, private, private)
	if err != nil {
		return nil, err
	}
	key, err := encodeKey(private)
	if err == nil {
		err = atomicfile.WriteBytes(path, append(encodeCert(der), key...))
	}
	if err != nil {
		return nil, err
	}
	return LoadMemberKey(path)
}

// Fingerprint returns a short, readable ID of a certificate's public key: 128 bits in hex.
func Fingerprint(c *x509.Certificate) string { return publicKeyHash(c)[:32] }

// bundleSigningHash returns the hash that is signed. Its prefix separates it from TLS signatures.
func bundleSigningHash(digest string) []byte {
	sum := sha256.Sum256([]byte("weir bundle " + digest))
	return sum[:]
}

// Sign signs the digest of a bundle.
func (o *MemberKey) Sign(digest string) ([]byte, error) {
	return ecdsa.SignASN1(rand.Reader, o.key, bundleSigningHash(digest))
}

// VerifySignature verifies the signature of a bundle's digest with cert (DER), and returns the
// parsed cert.
func VerifySignature(cert []byte, digest string, signature []byte) (*x509.Certificate, error) {
	c, err := x509.ParseCertificate(cert)
	if err != nil {
		return nil, fmt.Errorf("parsing the signer's certificate: %w", err)
	}
	if key, ok := c.PublicKey.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, bundleSigningHash(digest), signature) {
		return nil, errors.New("the signature does not match the submitted files")
	}
	return c, nil
}

// Secret derives a secret for a purpose by HMAC, in hex. It reveals no key and no other secret.
func (o *MemberKey) Secret(purpose string) string { return hex.EncodeToString(o.deriveSecret(purpose)) }

func (o *MemberKey) deriveSecret(purpose string) []byte {
	mac := hmac.New(sha256.New, o.pemBytes)
	mac.Write([]byte(purpose))
	return mac.Sum(nil)
}

// DeriveRunKeys derives the member's credentials for a run. It returns the member as a user, and
// the files of its key folder except users.json. run must be unique to the run. nodes holds the DER
// certificates of the run's nodes.
func (o *MemberKey) DeriveRunKeys(run string, role Role, nodes [][]byte) (User, map[string][]byte) {
	pair, _ := nkeys.FromRawSeed(nkeys.PrefixByteUser, o.deriveSecret(run+" "+string(role))) //nolint:errcheck // the seed has 32 bytes
	u := User{Name: o.Leaf.Subject.CommonName, Role: role}
	u.Key, _ = pair.PublicKey() //nolint:errcheck // cannot fail for a valid seed
	seed, _ := pair.Seed()      //nolint:errcheck // cannot fail for a valid seed
	files := map[string][]byte{seedFile: seed}
	for _, der := range nodes {
		files[caCertFile] = append(files[caCertFile], encodeCert(der)...)
	}
	switch role {
	case Node:
		u.Certificate, files[nodeCertFile], files[nodeKeyFile] = publicKeyHash(o.Leaf), encodeCert(o.Leaf.Raw), o.pemBytes
	case Operator:
		token := o.Secret(run + " token")
		u.Name, u.Token, files[tokenFile] = operatorName, hashToken(token), []byte(token)
	}
	files[identityFile] = mustEncodeJSON(User{Name: u.Name, Role: role, Key: u.Key})
	return u, files
}

// EncodeUsersFile returns the file name and content of a node's users.json, which lists users and
// the other nodes. Each node has its own NATS server, so it does not need the other nodes' nkeys.
func EncodeUsersFile(users []User, nodes map[string][]byte) (string, []byte, error) {
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		c, err := x509.ParseCertificate(nodes[name])
		if err != nil {
			return "", nil, fmt.Errorf("parsing the certificate of %s: %w", name, err)
		}
		users = append(users, User{Name: name, Role: Node, Certificate: publicKeyHash(c)})
	}
	return usersFile, mustEncodeJSON(users), nil
}

// ValidKeyOrEmpty returns text if it is a valid public user nkey, and "" otherwise. A NATS server
// rejects the whole list of users if one key is invalid.
func ValidKeyOrEmpty(text string) string {
	if nkeys.IsValidPublicUserKey(text) {
		return text
	}
	return ""
}
