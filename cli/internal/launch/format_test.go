package launch

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyALaterFormatIsRefused(t *testing.T) {
	dir := t.TempDir()
	for text, want := range map[string]error{
		`{"ID": "a"}`: nil, `{"Format": 1}`: nil, `{"Format": 2}`: nil, `{"Format": 3}`: nil, `{"Format": 4}`: nil,
		`{"Format": 5, "ID": 7}`: ErrLaterFormat,
	} {
		if err := os.WriteFile(filepath.Join(dir, SpecFile), []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(dir); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", text, err, want)
		}
	}
}
