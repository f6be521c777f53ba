package bundle

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestCredentialsTravelOnlyIfTheyAreNamed(t *testing.T) {
	const header = "-----BEGIN OPENSSH PRIVATE " + "KEY-----\n"
	secrets := map[string]string{
		".ssh/config": "", "lib/.aws/credentials": "", ".netrc": "", "kaggle.json": "", "prod.env": "", "id_ed25519": "",
		"credentials": "", "conf/secrets.yaml": "",
		"deploy": header, "tls.pem": "a certificate\n" + header, "account.json": `{"private_key": "` + header,
	}
	others := map[string]string{
		"train.py": header, "id_ed25519.pub": "", "environment.yaml": "", "README.md": "A key begins with " + header, "named.env": "",
	}
	b, dir := Bundle{referencedFiles: []referencedFile{{key: "problem.command", name: "named.env"}}}, t.TempDir()
	for _, files := range []map[string]string{secrets, others} {
		for name, content := range files {
			source := filepath.Join(dir, filepath.Base(name))
			if err := os.WriteFile(source, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			b.Files = append(b.Files, File{Name: name, Size: int64(len(content)), sourcePath: source})
		}
	}
	if err := b.PrepareForSites("run.yaml"); err != nil || len(b.Files) != len(others) {
		t.Errorf("%v travel (%v)", b.Files, err)
	}
	for name := range secrets {
		if !slices.Contains(b.Withheld, name) || !slices.Contains(b.LeftOut, name) {
			t.Errorf("%s is not named as withheld", name)
		}
	}
}
