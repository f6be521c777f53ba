package builtin

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"

	"weir/configs"
	"weir/internal/atomicfile"
)

// computeFolderName names the unpacked files by their digest. Different builds then never overwrite
// the files of each other's runs, and a resumed sweep finds the same paths.
var computeFolderName = sync.OnceValue(func() string {
	digest := sha256.New()
	_ = visitFiles(func(name string, text []byte) error { // reading embedded files cannot fail
		_, err := fmt.Fprintf(digest, "%s %d %s", name, len(text), text)
		return err
	})
	return fmt.Sprintf("configs-%x", digest.Sum(nil)[:6])
})

// unpackedPathPattern matches the path of a file that any build has unpacked, and captures its name.
var unpackedPathPattern = regexp.MustCompile(`/weir[^/]*/configs-[0-9a-f]{12}/(.+)`)

// UnpackAgain returns this build's copy of a file that some build has unpacked to path, or "".
func UnpackAgain(path string) string {
	if match := unpackedPathPattern.FindStringSubmatch(filepath.ToSlash(path)); match != nil {
		if dir, err := unpackFiles(); err == nil {
			return filepath.Join(dir, match[1])
		}
	}
	return ""
}

// unpackFiles returns a folder that has the embedded files. It is a new temporary folder if the
// user has no writable cache.
func unpackFiles() (string, error) {
	if cache, err := os.UserCacheDir(); err == nil {
		if dir := filepath.Join(cache, "weir", computeFolderName()); writeFiles(dir) == nil {
			return dir, nil
		}
	}
	private, err := os.MkdirTemp("", "weir-")
	if err != nil {
		return "", err
	}
	dir := filepath.Join(private, computeFolderName())
	return dir, writeFiles(dir)
}

// writeFiles writes the files that are missing or damaged. Several processes may do so at once.
func writeFiles(dir string) error {
	return visitFiles(func(name string, text []byte) error {
		file := filepath.Join(dir, name)
		if present, err := os.ReadFile(file); err == nil && bytes.Equal(present, text) {
			return nil
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
			return err
		}
		return atomicfile.WriteBytesNoSync(file, text)
	})
}

func visitFiles(visit func(name string, text []byte) error) error {
	return fs.WalkDir(configs.Files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := configs.Files.ReadFile(name)
		if err != nil {
			return err
		}
		return visit(name, text)
	})
}
