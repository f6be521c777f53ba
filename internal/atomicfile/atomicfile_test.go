package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// names are the files in dir.
func names(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		names = append(names, f.Name())
	}
	return names
}

func TestAFileIsWholeOrTheOneBefore(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	if err := WriteBytes(path, []byte("one")); err != nil {
		t.Fatal(err)
	}
	full := errors.New("no space left")
	err := Write(path, func(w io.Writer) error {
		_, err := w.Write([]byte("tw"))
		return errors.Join(err, full)
	})
	if text, _ := os.ReadFile(path); !errors.Is(err, full) || string(text) != "one" || len(names(t, dir)) != 1 {
		t.Errorf("%v: the file holds %q, the folder %v", err, text, names(t, dir))
	}
}

// A process that is killed while it writes leaves a file that only the next owner of the folder can
// remove.
func TestCleanRemovesUnfinishedFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{".a.17" + tempSuffix, ".lock", ".a.17", "a"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	if err := RemoveTempFiles(dir); err != nil || len(names(t, dir)) != 3 {
		t.Errorf("%v: left are %v", err, names(t, dir))
	}
}
