package alone

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

func TestATrialReadsEverythingAndLeavesNothing(t *testing.T) {
	home := t.TempDir()
	source := filepath.Join(home, "work/src")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(dir, text string, names ...string) {
		for _, name := range names {
			check(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o777))
			check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666))
		}
	}
	old, added := []string{"last.pt", "out/log", "../results/old"}, []string{"new", "out/new", "../results/new", "../more/new"}
	readOnly := []string{"../../data/rows", "../table.csv", ".venv/pyvenv.cfg"}
	write(source, "old", slices.Concat(old, readOnly, []string{"data/large"})...)
	check(os.Truncate(filepath.Join(source, "data/large"), 2*projectAllowance.bytes)) // it takes no space
	f, err := NewFolder(source, source)
	check(err)
	for _, name := range slices.Concat(old, readOnly) {
		if text, err := os.ReadFile(f.Dir + "/" + name); string(text) != "old" {
			t.Errorf("the trial reads %q from %s (%v)", text, name, err)
		}
	}
	before := f.List(f.Dir)
	write(f.Dir, "newer", slices.Concat(old, added)...)
	if got := ListNames(f.List(f.Dir).FindWritten(before)); !slices.Equal(got, []string{"last.pt", "new", "out/log", "out/new"}) {
		t.Errorf("the trial has written %q", got)
	}
	if got := ListNames(f.ListLinked().FindWritten(nil)); !slices.Equal(got, []string{"data/large"}) {
		t.Errorf("the trial shares %q", got)
	}
	check(f.Remove())
	for _, name := range slices.Concat(old, added, readOnly) {
		text, _ := os.ReadFile(filepath.Join(source, name))
		if (string(text) == "old") == slices.Contains(added, name) || string(text) == "newer" {
			t.Errorf("after the trial, %s has %q", name, text)
		}
	}
}

func TestASearchThatFollowsNoLinkFindsALargeDataSet(t *testing.T) {
	source := t.TempDir()
	data := filepath.Join(source, "samples/train")
	if err := os.MkdirAll(data, 0o777); err != nil {
		t.Fatal(err)
	}
	for i := range projectAllowance.entries {
		if err := os.WriteFile(filepath.Join(data, strconv.Itoa(i)), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	f, err := NewFolder(source, source)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	err = filepath.WalkDir(f.Dir, func(path string, _ fs.DirEntry, _ error) error {
		info, err := os.Stat(path)
		if err == nil && info.Mode().IsRegular() {
			found++
		}
		return err
	})
	if err != nil || found != projectAllowance.entries {
		t.Errorf("the trial finds %d of %d files (%v)", found, projectAllowance.entries, err)
	}
}
