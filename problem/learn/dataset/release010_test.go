package dataset

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Runs of 0.1.0 keep its reader, faults included. The release check compares their digests.
func TestFirstReaderReadsAsItsRelease(t *testing.T) {
	for _, c := range []struct {
		format, content string
		features        int
		classes         []string
	}{
		{"csv", "Id,a,label\n1,0.5,0\n2,0.7,1\n3,0.1,0\n", 2, []string{"0", "1"}},
		{"csv", "a,label\n1,Yes\n2,yes\n3,no\n", 1, []string{"Yes", "no", "yes"}},
		{"csv", "survived,a,class\n1,0.5,3\n0,0.7,1\n", 2, []string{"1", "3"}},
		{"text", "ab\xc3\xa4b\xe9", 1, []string{"\n", "a", "b", "\u00a4", "\u00c3", "\u00e9"}},
	} {
		path := filepath.Join(t.TempDir(), "data")
		if err := os.WriteFile(path, []byte(c.content), 0o666); err != nil {
			t.Fatal(err)
		}
		set, err := Open(c.format+":"+path, Options{Context: 1, FirstReader: true})
		if err != nil {
			t.Fatalf("%q: %v", c.content, err)
		}
		if set.Features != c.features || !slices.Equal(set.Preprocessing.Classes, c.classes) {
			t.Errorf("%q: %d features of the classes %q, want %d of %q", c.content,
				set.Features, set.Preprocessing.Classes, c.features, c.classes)
		}
	}
}
