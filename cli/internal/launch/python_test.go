package launch

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// A new folder or kind of file in the package needs a pattern in python/python.go.
func TestTheUnpackedPackageIsWhole(t *testing.T) {
	list := func(dir string) (names []string) {
		err := fs.WalkDir(os.DirFS(dir), "weir", func(name string, entry fs.DirEntry, err error) error {
			if err == nil && (entry.Name() == "__pycache__" || entry.IsDir() && entry.Name()[0] == '.') {
				return fs.SkipDir
			} else if err == nil && !entry.IsDir() && entry.Name()[0] != '.' {
				names = append(names, name)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return names
	}
	dir := filepath.Join(t.TempDir(), PackageFolder)
	for range 2 {
		if err := UnpackPackage(dir); err != nil {
			t.Fatal(err)
		}
		if got, want := list(dir), list("../../../python"); !slices.Equal(got, want) {
			t.Fatalf("got %v\nwant %v", got, want)
		}
		if err := os.WriteFile(filepath.Join(dir, "weir", "of_an_earlier_build.py"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
