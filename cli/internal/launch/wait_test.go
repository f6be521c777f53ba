package launch

import (
	"errors"
	"net"
	"strings"
	"testing"
)

const testLog = "2026-01-01T00:00:00Z\twarn\ttrainer\tclient 1 failed\t{\"error\": \"ValueError\"}\n" +
	"2026-01-01T00:00:01Z\tinfo\tthe run has stopped\n" +
	"2026-01-01T00:00:01Z\twarn\ttrainer\tthe run is over; waiting at most 10m0s\n"

func TestTrainerErrorsAreShownOnce(t *testing.T) {
	dir := t.TempDir()
	writeTestFiles(t, dir, map[string]string{
		"a.log": testLog, "b.log": strings.Replace(testLog, "client 1", "client 2", 1), "node.log": "weir: trainer\n",
		"c.log": testLog + "2026-01-01T00:00:02Z\twarn\ttrainer\tsaving failed:\n  OSError\x1b\t{\"worker\": \"c\"}\nother output\n",
	})
	var out strings.Builder
	PrintTrainerErrors(&out, dir, WholeLog)
	want := "weir: warning: the trainer of a: client 1 failed: ValueError\nweir: warning: the trainer of c: saving failed:\n  OSError?\n"
	if out.String() != want {
		t.Errorf("got\n%s", &out)
	}
}

func TestARestartHidesOnlyEarlierErrors(t *testing.T) {
	const restarted = testLog + "2026-01-01T00:00:02Z\tinfo\tworker starts\t{}\n"
	for _, c := range []struct {
		log   string
		scope LogScope
		want  string
	}{
		{restarted, WholeLog, "client 1 failed: ValueError"},
		{restarted, SinceLastStart, ""},
		{testLog, WarningsSinceLastStart, ""}, // a worker that was given up never starts again
		{restarted + "2026-01-01T00:00:03Z\twarn\ttrainer\tthe run has it\t{\"finding\": \"trainer\"}\n", SinceLastStart, ""},
		{restarted + "2026-01-01T00:00:03Z\twarn\ttrainer\tsaving failed\n", SinceLastStart, "saving failed"},
	} {
		if got := findLastTrainerError(strings.NewReader(c.log), c.scope); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestWarningsAreReadOnceAfterAWholeRound(t *testing.T) {
	var check warningCheck
	for i, version := range []uint64{7, 7, 8, 10, 10, 20} {
		if got := check.isDue(version); got != (i == 3) {
			t.Errorf("observation %d: due is %v", i, got)
		}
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
	if why := FindUnreachable(AwaitNodes(t.Context(), dir+"/c", 0)); !strings.Contains(why, address) {
		t.Errorf("got %q", why)
	}
}

func FuzzLogs(f *testing.F) {
	f.Add(testLog)
	f.Fuzz(func(_ *testing.T, text string) { findLastTrainerError(strings.NewReader(text), SinceLastStart) })
}
