//go:build unix

package launch

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// folderBackend has its workers' folders on this machine.
type folderBackend struct {
	Backend
	dir string
}

func (b folderBackend) RunInWorkerFolder(ctx context.Context, _ string, out io.Writer, script string) error {
	return RunProgram(ctx, nil, nil, out, "sh", "-c", `cd "$0"; `+script, b.dir)
}

func TestOutputIsReadOnce(t *testing.T) {
	b, reader := folderBackend{dir: t.TempDir()}, OutputReader{Worker: "worker-0", MaxBytes: 8}
	if err := os.Mkdir(filepath.Join(b.dir, "trainers"), 0o777); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ why, file, content, want string }{
		{"no log", "other.log", "x", ""},
		{"a first line", "3.log", "one\n", "3:one\n"},
		{"no change", "3.log", "one\n", ""},
		{"half a line", "3.log", "one\ntw", "3:tw"},
		{"a backlog is skipped", "10.log", "0123456789", "10:23456789"},
		{"a shortened log", "10.log", "01", "10:"},
		{"which grows again", "10.log", "01 more", "10: more"},
	} {
		if err := os.WriteFile(filepath.Join(b.dir, "trainers", step.file), []byte(step.content), 0o666); err != nil {
			t.Fatal(err)
		}
		got := ""
		err := reader.ReadNew(t.Context(), b, "[0-9]*", func(number int, text []byte) error {
			got += fmt.Sprintf("%d:%s", number, text)
			return nil
		})
		if err != nil || got != step.want {
			t.Errorf("%s: read %q, %v; want %q", step.why, got, err, step.want)
		}
	}
	if got := DropRedrawnText(" 10%\r100%\r\n"); got != "100%" {
		t.Errorf("a progress bar ends as %q", got)
	}
}

func TestAFollowerSkipsEarlierStarts(t *testing.T) {
	b, reader := folderBackend{dir: t.TempDir()}, OutputReader{MaxBytes: 99, SkipsEarlierStarts: true}
	writeTree(t, b.dir, map[string]string{"trainers/0.log": "old\nnew\n", "trainers/0.begin": "4\n", "trainers/1.log": "first\n"})
	got := ""
	err := reader.ReadNew(t.Context(), b, "[0-9]*", func(_ int, text []byte) error {
		got += string(text)
		return nil
	})
	if err != nil || got != "new\nfirst\n" {
		t.Errorf("read %q, %v", got, err)
	}
}
