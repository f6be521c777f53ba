package launch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"weir/config"
)

func TestAnArchiveThatIsCutOrChangedChangesNoFile(t *testing.T) {
	from := t.TempDir()
	writeTestFiles(t, from, map[string]string{"a": strings.Repeat("a", 512), "b/c": strings.Repeat("\x00", 1100), "empty": ""})
	var whole bytes.Buffer
	if err := WriteFolder(&whole, from); err != nil {
		t.Fatal(err)
	}
	archiveBytes := bytes.LastIndexByte(whole.Bytes(), 0) + 1 // all that an earlier release sends
	for at := range whole.Len() + 1 {
		cut, changed := whole.Bytes()[:at], bytes.Clone(whole.Bytes())
		isWhole := at == whole.Len() || at == archiveBytes
		if err := VerifyInTransit(sendText(string(cut)))(io.Discard); (err == nil) != isWhole {
			t.Fatalf("%d of %d bytes: %v", at, whole.Len(), err)
		}
		if at%256 != 0 || at == archiveBytes || at == whole.Len() {
			continue
		}
		changed[at] ^= 1
		for _, text := range [][]byte{cut, changed} {
			to := t.TempDir()
			err := ExtractArchive(bytes.NewReader(text), to)
			if entries, _ := os.ReadDir(to); !errors.Is(err, ErrIncomplete) || len(entries) > 0 {
				t.Errorf("a fault at byte %d leaves %v: %v", at, entries, err)
			}
		}
	}
	to, files := t.TempDir(), map[string]string{}
	if err := errors.Join(ExtractArchive(iotest.DataErrReader(&whole), to), addTree(files, "", to, nil)); err != nil || len(files) != 3 {
		t.Errorf("the whole archive gives %v: %v", files, err)
	}
}

// stallingWriter takes longer for its first bytes than a program's output may stay empty.
type stallingWriter struct{ bytes int }

func (w *stallingWriter) Write(p []byte) (int, error) {
	if w.bytes == 0 {
		time.Sleep(outputIdleTimeout * 5 / 4)
	}
	w.bytes += len(p)
	return len(p), nil
}

func TestASlowReceiverGetsAllOutput(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip(err)
	}
	for _, rest := range []string{"", "; sleep 5 &"} { // as a shared connection of ssh, which keeps the output open
		t.Run("", func(t *testing.T) {
			t.Parallel()
			var out stallingWriter
			err := RunProgram(t.Context(), nil, nil, &out, "sh", "-c", "head -c 60000 /dev/zero"+rest)
			if err != nil || out.bytes != 60000 {
				t.Errorf("%d bytes have arrived: %v", out.bytes, err)
			}
		})
	}
}

func FuzzReadArchive(f *testing.F) {
	var seed bytes.Buffer
	s := newSender(&seed)
	if err := errors.Join(s.addBytes("a", []byte("text")), s.finish(nil, false)); err != nil {
		f.Fatal(err)
	}
	f.Add(seed.String())
	f.Fuzz(func(t *testing.T, text string) {
		if VerifyInTransit(sendText(text))(io.Discard) == nil && !strings.Contains(text, strings.Repeat("\x00", 1024)) {
			t.Error("an archive without its end is accepted")
		}
	})
}

func TestEachClientGetsTheStateOfItsOwnWorker(t *testing.T) {
	dir := t.TempDir()
	writeTestFiles(t, dir, map[string]string{ // clients 1 and 2 have moved from b to a, which then missed the end
		"state/a/unfinished/0.state": "new", "state/a/clients/0.state": "old", "state/a/unfinished/1.state": "new",
		"state/b/clients/1.state": "old", "state/b/unfinished/2.state": "old", "state/b/clients/3.state": "new",
	})
	p := Plan{Workers: []config.Worker{
		{ID: "a", Clients: config.NewClientIDs([]uint32{0, 1, 2})}, {ID: "b", Clients: config.NewClientIDs([]uint32{3})},
	}}
	late, err := p.SettleStates(dir)
	if fmt.Sprint(late) != "[a]" || err != nil {
		t.Errorf("the late workers are %v: %v", late, err)
	}
	for name, want := range map[string]string{
		"a/clients/0": "new", "a/clients/1": "new", "b/clients/1": "", "b/clients/2": "", "b/clients/3": "new",
	} {
		if got, _ := os.ReadFile(dir + "/state/" + name + ".state"); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}

func sendText(text string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	}
}
