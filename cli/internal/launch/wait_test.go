package launch

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"weir/cli/console"
)

const testLog = "2026-01-01T00:00:00Z\twarn\ttrainer\tclient 1 failed\t{\"error\": \"ValueError\"}\n" +
	"2026-01-01T00:00:01Z\tinfo\tthe run has stopped\n"

func TestTrainerErrorsAreShownOnce(t *testing.T) {
	dir := t.TempDir()
	writeTestFiles(t, dir, map[string]string{
		"a.log": testLog, "b.log": strings.Replace(testLog, "client 1", "client 2", 1), "node.log": "weir: trainer\n",
		"c.log": testLog + "2026-01-01T00:00:02Z\twarn\ttrainer\tsaving failed:\n  OSError\x1b\t{\"worker\": \"c\"}\nother output\n",
	})
	var out strings.Builder
	PrintTrainerErrors(&out, dir)
	want := "weir: warning: the trainer of a: client 1 failed: ValueError\nweir: warning: the trainer of c: saving failed:\n  OSError?\n"
	if out.String() != want {
		t.Errorf("got\n%s", &out)
	}
}

func TestAClosedPortIsNamed(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	dir, address := t.TempDir(), listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	writeTestFiles(t, dir, map[string]string{
		"c": "{nodes: [{id: n, host: 127.0.0.1, nats: " + port + "}], workers: [{id: w, clients: 0}]}",
	})
	if err := errors.Join(AwaitNodes(t.Context(), dir+"/c", 0), listener.Close()); err != nil {
		t.Fatal(err)
	}
	if why := findUnreachable(AwaitNodes(t.Context(), dir+"/c", 0)); !strings.Contains(why, address) {
		t.Errorf("got %q", why)
	}
}

func TestALostWorkerIsRemovedOnlyByForceAndWithoutPrivacy(t *testing.T) {
	kept := Process{Role: workerRole, ID: "kept"}
	in := inspection{{Process: kept}, {Process: Process{Role: workerRole, ID: "lost"}, err: io.EOF}}
	for _, c := range []struct {
		isForced, isPrivate bool
		want                string
	}{{false, false, "--force"}, {true, true, "privacy accounts"}, {true, false, "<nil>"}} {
		h := Hosts{Term: console.Terminal{Err: io.Discard}, settings: hostSettings{IsPrivate: c.isPrivate}}
		moves, err := h.checkChange(in, workerChange{
			next: []Process{kept}, moves: []Move{{From: "lost", To: "kept"}},
			isForced: c.isForced,
		})
		if len(moves) > 0 || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v, %v", c, moves, err)
		}
	}
}

// What a machine prints never becomes a command.
func FuzzReports(f *testing.F) {
	for _, seed := range []string{testLog, "hello\nprocess|w|runs/a|7|||3|\n|line", "process|w|a;b|||||", "JobName=a b Nice= A="} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		findLastTrainerError(strings.NewReader(text))
		listJobOptions(parseFields(text))
		s := processState{Process: Process{ID: "w"}}
		if s.parseReport(text); strings.ContainsAny(s.runDir, " ;$`'\"\n") {
			t.Errorf("the run's folder is %q", s.runDir)
		}
	})
}
