package sourcecode

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestOnlyAChangedInputOutdatesARun(t *testing.T) {
	dir, began := t.TempDir(), time.Now().Add(-time.Hour).Truncate(time.Second)
	old, recent := began.Add(-time.Hour), began.Add(time.Minute)
	save := func(name, text string, changed time.Time) (line string) {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil || os.Chtimes(path, changed, changed) != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("<%d %s", changed.UnixNano(), path)
	}
	large := string(make([]byte, maxHashedInputBytes+1))
	lines := []string{
		save("settings", "1", old), save("touched", "1", old), save("large", large, old), save("edited", "1", old),
		save("checkpoint", "1", recent), save("results", "1", old), ">" + filepath.Join(dir, "results"),
	}
	save("edited", "2", recent)
	programs := Programs{{Folder: dir}}
	inputs := InputSearch{Programs: programs, Began: began, RunDir: t.TempDir()}.Hash(lines)
	if got := programs.ListChangedInputs(inputs); !slices.Equal(got, []string{"edited"}) {
		t.Errorf("right after the run, %q have changed", got)
	}
	for name, text := range map[string]string{"settings": "2", "touched": "1", "large": large, "checkpoint": "2", "results": "2"} {
		save(name, text, recent)
	}
	if got := programs.ListChangedInputs(inputs); !slices.Equal(got, []string{"edited", "large", "settings"}) {
		t.Errorf("%q have changed", got)
	}
}
