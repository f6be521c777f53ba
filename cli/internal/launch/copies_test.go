package launch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// copyTrial is a launch with --copy data, and one machine.
type copyTrial struct {
	*testing.T
	launch *Launch
	store  CopyStore
}

func newCopyTrial(t *testing.T) copyTrial {
	c := copyTrial{t, &Launch{Dir: t.TempDir(), Spec: Spec{Source: t.TempDir(), Copies: []string{"data"}}}, CopyStore(t.TempDir())}
	c.write(c.launch.Source, "data/a", "first")
	c.write(c.launch.Source, "data/deep/b", "second")
	c.require(os.Mkdir(filepath.Join(c.launch.Source, "data/empty"), 0o700))
	c.require(c.launch.RecordCopies(t.Context(), io.Discard))
	return c
}

func (c copyTrial) require(err error) {
	if c.Helper(); err != nil {
		c.Fatal(err)
	}
}

func (c copyTrial) write(dir, name, text string) {
	file := filepath.Join(dir, name)
	c.require(errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)))
}

// install is a start on the machine. It returns the names of the files that had to travel.
func (c copyTrial) install(project string, damage func([]byte) []byte) (sent string, err error) {
	c.require(PipeData(func(w io.Writer) error { return WriteArchive(w, nil) }, func(r io.Reader) error {
		return installFiles(r, project, false)
	}))
	files, err := c.launch.ReadCopies()
	c.require(err)
	var missing []CopiedFile
	for i, mark := range c.store.MarkMissing(files, project) {
		if mark == '1' {
			missing, sent = append(missing, files[i]), sent+files[i].Name+" "
		}
	}
	var transfer bytes.Buffer
	if err := c.launch.WriteCopies(&transfer, io.Discard, missing); err != nil {
		return sent, err
	}
	arrived, contents, err := ReadCopyList(bytes.NewReader(damage(transfer.Bytes())))
	if err == nil {
		err = c.store.Receive(arrived, contents)
	}
	if err != nil {
		return sent, err
	}
	return sent, c.store.LinkInto(files, project)
}

func (c copyTrial) expect(project, wantSent, wantA string) {
	c.Helper()
	sent, err := c.install(project, bytes.Clone)
	if a, _ := os.ReadFile(filepath.Join(project, "files/data/a")); err != nil || sent != wantSent || string(a) != wantA {
		c.Fatalf("sent %q, data/a has %q, %v", sent, a, err)
	}
}

func TestCopiesTravelOnlyIfTheyHaveChanged(t *testing.T) {
	c, first, second := newCopyTrial(t), t.TempDir(), t.TempDir()
	c.expect(first, "data/a data/deep/b ", "first")
	c.expect(second, "", "first")
	if _, err := os.Stat(filepath.Join(second, "files/data/empty")); err != nil {
		t.Error(err)
	}
	c.write(second, "files/data/a", "a script's")
	c.expect(second, "", "a script's") // an update
	if written, err := ListWrittenFiles(second); err != nil || !slices.Equal(ListSortedKeys(written), []string{"data/a"}) {
		t.Error("written:", written, err)
	}
	third := t.TempDir()
	c.expect(third, "data/a ", "first")

	c.write(c.launch.Source, "data/a", "other")
	c.require(os.RemoveAll(filepath.Join(c.launch.Source, "data/deep")))
	c.write(c.launch.Source, "data/deep", "now a file")
	c.require(c.launch.RecordCopies(t.Context(), io.Discard))
	c.expect(t.TempDir(), "data/a data/deep ", "other")
	if a, _ := os.ReadFile(filepath.Join(third, "files/data/a")); string(a) != "first" {
		t.Errorf("the earlier run now reads %q", a)
	}
}

func TestADamagedCopyIsNeverKept(t *testing.T) {
	for _, damage := range []func([]byte) []byte{
		func(b []byte) []byte { return b[:len(b)-1] },
		func(b []byte) []byte { return append(b[:len(b)-1], '?') },
	} {
		c := newCopyTrial(t)
		if _, err := c.install(t.TempDir(), damage); !errors.Is(err, ErrIncomplete) {
			t.Fatal(err)
		}
		c.expect(t.TempDir(), "data/deep/b ", "first")
	}
	if _, _, err := ReadCopyList(strings.NewReader(`[{"Name": "../a"}]` + "\n")); err == nil {
		t.Error("a name may leave the store")
	}
}

func TestAllMachinesGetTheSameCopy(t *testing.T) {
	c := newCopyTrial(t)
	c.write(c.launch.Source, "data/a", "FIRST")
	if _, err := c.install(t.TempDir(), bytes.Clone); !strings.Contains(fmt.Sprint(err), "data/a has changed here") {
		t.Error(err)
	}
}

func TestACycleOfLinksIsNamed(t *testing.T) {
	c := newCopyTrial(t)
	if err := os.Symlink("..", filepath.Join(c.launch.Source, "data/deep/up")); err != nil {
		t.Skip(err)
	}
	if err := c.launch.RecordCopies(t.Context(), io.Discard); !strings.Contains(fmt.Sprint(err), "data/deep/up: leads to a folder") {
		t.Error(err)
	}
}

func TestALongCopyShowsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		meter := NewByteMeter(t.Context(), &out, "copying data to gpu1", 10_000)
		for range 4 {
			time.Sleep(time.Second)
			fmt.Fprint(meter, strings.Repeat("x", 1000))
		}
		if !strings.HasPrefix(out.String(), "copying data to gpu1: 3 kB of 10 kB, 7") || strings.Count(out.String(), "\n") != 1 {
			t.Error(&out)
		}
	})
}

func TestAFileWithLinksTravelsOnce(t *testing.T) {
	c, project := newCopyTrial(t), t.TempDir()
	c.write(c.launch.Source, "data/equal", "first")
	if err := os.Symlink("../a", filepath.Join(c.launch.Source, "data/deep/link")); err != nil {
		t.Skip(err)
	}
	c.require(c.launch.RecordCopies(t.Context(), io.Discard))
	c.expect(project, "data/a data/deep/b data/equal ", "first")
	if text, err := os.ReadFile(filepath.Join(project, "files/data/deep/link")); string(text) != "first" {
		t.Errorf("the link reads %q: %v", text, err)
	}
	c.write(project, "files/data/equal", "a script's")
	c.expect(t.TempDir(), "data/equal ", "first")
}
