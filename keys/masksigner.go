package keys

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"weir/internal/mask"
)

// With secure aggregation a worker signs its offers, but it does not hold its site's key. The site
// derives an Ed25519 key for each run, and endorses it. A credential consists of that public key,
// the endorsement's length in one byte, the endorsement, and the site's certificate.

// MaskSignerFile is the name of the file, in a worker's key folder, that DeriveMaskSigner fills.
const MaskSignerFile = "mask.json"

// maskSigningHash returns the hash that a site endorses. Its prefix separates it from the
// signatures of bundles and of TLS.
func maskSigningHash(bundle string, key ed25519.PublicKey) []byte {
	sum := sha256.Sum256(slices.Concat([]byte("weir mask signer "), key, []byte(bundle)))
	return sum[:]
}

// DeriveMaskSigner returns the content of MaskSignerFile for the run with this bundle digest. The
// result is the same at every call, because a changed file restarts the worker.
func (o *MemberKey) DeriveMaskSigner(bundle string) ([]byte, error) {
	key := ed25519.NewKeyFromSeed(o.deriveSecret("mask signer " + bundle))
	public := key.Public().(ed25519.PublicKey)
	endorsement, err := o.key.Sign(nil, maskSigningHash(bundle, public), crypto.SHA256) // nil selects RFC 6979
	if err != nil {
		return nil, fmt.Errorf("endorsing the key for secure aggregation: %w", err)
	}
	credential := slices.Concat(public, []byte{byte(len(endorsement))}, endorsement, o.Leaf.Raw)
	return mustEncodeJSON(mask.Signer{Member: Fingerprint(o.Leaf), Key: key, Credential: credential}), nil
}

// LoadMaskSigner reads a MaskSignerFile.
func LoadMaskSigner(path string) (*mask.Signer, error) {
	s := new(mask.Signer)
	if err := readJSON(path, s); err != nil {
		return nil, err
	}
	if len(s.Key) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("%s: has no signing key", path)
	}
	return s, nil
}

var errInvalidCredential = errors.New("the site has not endorsed this key for this run")

// IdentifyMaskSigner verifies a credential for the run with this bundle digest. It returns the
// Fingerprint of the endorsing site, and the key that signs its offers.
func IdentifyMaskSigner(bundle string, credential []byte) (string, ed25519.PublicKey, error) {
	const headBytes = ed25519.PublicKeySize + 1
	if len(credential) < headBytes || len(credential) < headBytes+int(credential[headBytes-1]) {
		return "", nil, errInvalidCredential
	}
	key, end := ed25519.PublicKey(credential[:ed25519.PublicKeySize]), headBytes+int(credential[headBytes-1])
	c, err := x509.ParseCertificate(credential[end:])
	if err != nil {
		return "", nil, fmt.Errorf("parsing the site's certificate: %w", err)
	}
	if site, ok := c.PublicKey.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(site, maskSigningHash(bundle, key), credential[headBytes:end]) {
		return "", nil, errInvalidCredential
	}
	return Fingerprint(c), key, nil
}
