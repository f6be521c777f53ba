package keys

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"

	"weir/internal/mask"
)

func newTestMaskSigner(tb testing.TB, bundle string) (*MemberKey, *mask.Signer) {
	tb.Helper()
	dir := tb.TempDir()
	site, err := EnsureMemberKey(filepath.Join(dir, "key.pem"), "oslo", "")
	if err != nil {
		tb.Fatal(err)
	}
	file, err := site.DeriveMaskSigner(bundle)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, MaskSignerFile), file, 0o600)
	}
	if again, _ := site.DeriveMaskSigner(bundle); err != nil || !bytes.Equal(again, file) {
		tb.Fatalf("the file changes between calls, or: %v", err)
	}
	signer, err := LoadMaskSigner(filepath.Join(dir, MaskSignerFile))
	if err != nil {
		tb.Fatal(err)
	}
	return site, signer
}

// A credential names its site, for one run and one key.
func TestMaskSignersAreEndorsed(t *testing.T) {
	site, signer := newTestMaskSigner(t, "bundle")
	member, key, err := IdentifyMaskSigner("bundle", signer.Credential)
	if err != nil || member != Fingerprint(site.Leaf) || member != signer.Member || !key.Equal(signer.Key.Public()) {
		t.Errorf("%s, %x: %v", member, key, err)
	}
	if _, _, err := IdentifyMaskSigner("another bundle", signer.Credential); err == nil {
		t.Error("the credential holds for another run")
	}
	_, other := newTestMaskSigner(t, "bundle")
	copy(signer.Credential, other.Credential[:ed25519.PublicKeySize])
	if _, _, err := IdentifyMaskSigner("bundle", signer.Credential); err == nil {
		t.Error("the credential holds for another key")
	}
}

// No credential makes another key sign for a site.
func FuzzIdentifyMaskSigner(f *testing.F) {
	_, signer := newTestMaskSigner(f, "bundle")
	f.Add(signer.Credential)
	f.Add(signer.Credential[:40])
	f.Fuzz(func(t *testing.T, credential []byte) {
		member, key, err := IdentifyMaskSigner("bundle", credential)
		if err == nil && (len(key) != ed25519.PublicKeySize || member == signer.Member && !key.Equal(signer.Key.Public())) {
			t.Errorf("%x signs for %s", key, member)
		}
	})
}
