package ssh

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestCopiesReachAllHomesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var locked, received sync.Map
		b, _ := newAnsweredBackend(t, 0, func(machine, command string, in io.Reader, out io.Writer) error {
			switch home := strings.Replace(machine, "gpu4", "gpu3", 1); {
			case strings.Contains(command, "is-locked"):
				if _, isTaken := locked.LoadOrStore(home, true); !isTaken {
					fmt.Fprintln(out, "is-locked")
				}
			case strings.Contains(command, "copies missing"):
				fmt.Fprint(out, "1")
			case strings.Contains(command, "copies receive"):
				if _, isShared := received.LoadOrStore(home, true); isShared {
					t.Errorf("two machines write into the store of %s", home)
				}
				time.Sleep(time.Minute)
			}
			if in != nil {
				_, _ = io.Copy(io.Discard, in)
			}
			return nil
		})
		b.Source, b.Copies, b.term.Err = t.TempDir(), []string{"data"}, io.Discard
		if err := os.WriteFile(filepath.Join(b.Source, "data"), make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := b.RecordCopies(t.Context(), io.Discard); err != nil {
			t.Fatal(err)
		}
		h, began := b.newHosts(b.layout), time.Now()
		if err := b.newCopier().fillCopyStores(t.Context(), h.Processes); err != nil || time.Since(began) != time.Minute {
			t.Error(time.Since(began), err)
		}
		for _, home := range []string{"gpu1", "gpu2", "gpu3"} {
			if _, has := received.Load(home); !has {
				t.Errorf("%s has no copy", home)
			}
		}
	})
}
