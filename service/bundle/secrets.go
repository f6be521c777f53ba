package bundle

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// secretNames match the last part of the usual files of credentials, and secretFolders any other part.
var (
	secretNames = []string{
		".env", ".env.*", ".envrc", "*.env", ".netrc", "_netrc", ".git-credentials", ".pypirc", ".npmrc", ".pgpass", ".s3cfg", ".boto",
		"kaggle.json", "id_rsa", "id_dsa", "id_ecdsa", "id_ecdsa_sk", "id_ed25519", "id_ed25519_sk", "*.p12", "*.pfx", "*.ppk",
		"credentials", "credentials.json", "secrets.json", "secrets.toml", "secrets.yaml", "secrets.yml",
	}
	secretFolders = []string{".ssh", ".aws", ".azure", ".gnupg", ".kube", ".docker", ".kaggle", ".huggingface"}
)

// privateKey matches a key at the start of a line, as in a PEM file, or in the JSON of a service account. It does not match
// source code that only mentions that header.
var privateKey = regexp.MustCompile(`(?m)(^|"private_key": *")-----BEGIN [A-Z ]*PRIVATE KEY`)

// maxKeyFileBytes is more than a private key takes together with its chain of certificates.
const maxKeyFileBytes = 32 << 10

// HoldsSecrets reports whether the file of a name below dir has credentials or a private key.
func HoldsSecrets(dir, name string, size int64) bool {
	return File{Name: name, Size: size, sourcePath: filepath.Join(dir, name)}.holdsSecrets()
}

// holdsSecrets reports whether a file has credentials or a private key, and so travels only if the user names it.
func (f File) holdsSecrets() bool {
	isNamedSo := func(pattern string) bool {
		matches, err := path.Match(pattern, path.Base(f.Name))
		return matches && err == nil
	}
	isSecretFolder := func(name string) bool { return slices.Contains(secretFolders, name) }
	if slices.ContainsFunc(secretNames, isNamedSo) || slices.ContainsFunc(strings.Split(path.Dir(f.Name), "/"), isSecretFolder) {
		return true
	}
	// A program that has a key in its source cannot run without that file.
	if f.Link || f.Size > maxKeyFileBytes || path.Ext(f.Name) == ".py" {
		return false
	}
	content, err := os.ReadFile(f.sourcePath)
	return err == nil && privateKey.Match(content)
}
