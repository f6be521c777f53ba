package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	tea "charm.land/bubbletea/v2"
	"github.com/google/go-cmp/cmp"

	"weir/cli/console"
	"weir/cli/local"
	"weir/coordinator/web"
	"weir/internal/json"
)

// shown is a cluster of three nodes, one of them gone, and four clients.
func shown() web.Status {
	return web.Status{
		Run: "quickstart", Node: "node-1", Version: 12, Leader: "node-2", Time: 3.25, Done: 0.4, TrainLoss: math.NaN(),
		Staleness: 1.5, BytesUp: 61300, BytesDown: 1_250_000, Metrics: map[string]float64{"loss": 0.5, "test_accuracy": 0.75},
		Alarms: []web.Alarm{{Kind: web.SlowClient, Text: "client 1 takes 4.1x longer"}},
		Nodes: []web.NodeStatus{
			{
				ID: "node-1", Role: "follower", PID: 11, Build: "weir (devel) commit 0123456789abcdef with changes",
				HTTP: "http://127.0.0.1:8081", Version: 12, Digest: "0123456789abcdef", DigestAt: 10, LastContact: 14, Sync: 40,
			},
			{
				ID: "node-2", Role: "leader", PID: 12, Build: "weir v1.2.0", HTTP: "http://127.0.0.1:8082", Version: 12,
				Digest: "0123456789abcdef", DigestAt: 10,
			},
			{ID: "node-3", Role: "gone", PID: 13, HTTP: "http://127.0.0.1:8083", Version: 7, LastContact: 125_000},
		},
		Workers: []web.WorkerStatus{
			{ID: "worker-1", Process: "21 on a", Joined: 3, Clients: []uint32{0, 3}},
			{ID: "worker-2", Process: "22 on b", Gone: true},
			{ID: "worker-3", Process: "23 on c", Joined: 3, Clients: []uint32{40}}, // its client is on another page
		},
		Clients: []web.ClientStatus{
			{ID: 0, Worker: "worker-1", State: "working", Staleness: 2, Updates: 4, LastLoss: 0.61, Blocked: 0.02},
			{ID: 1, Worker: "worker\x1b[2J", State: "waiting", Updates: 4, LastLoss: math.NaN()},
			{ID: 2, State: "absent"},
			{ID: 3, State: "idle"},
		},
	}
}

const wantStatus = `quickstart: 40%  version 12  3.2s  loss 0.5  accuracy 75.0%  staleness 1.5  node-2 leads, 2 of 3 nodes  61.3 kB up, 1.25 MB down
! client 1 takes 4.1x longer

NODE    ROLE      VERSION  DIGEST              LAST CONTACT  DISK  BUILD      PID  HTTP
node-1  follower  12       0123456789ab of 10  14ms ago      40ms  01234567+  11   http://127.0.0.1:8081
node-2  leader    12       0123456789ab of 10  -             -     v1.2.0     12   http://127.0.0.1:8082
node-3  gone      7        -                   2m05s ago     -     -          13   http://127.0.0.1:8083

WORKER    PROCESS  JOINED    CLIENTS
worker-1  21 on a  3.0s ago  0,3
worker-2  22 on b  gone      -
worker-3  23 on c  3.0s ago  40

CLIENT  STATE    WORKER      STALENESS  UPDATES  LOSS  BLOCKED
0       working  worker-1    2          4        0.61  2.0%
1       waiting  worker?[2J  0          4        -     0.0%
2       absent   -           0          0        0     0.0%
3       idle     -           0          0        0     0.0%
`

// Clients of a game have no loss, and its state is that of the last evaluated version.
func TestStatusOfAGame(t *testing.T) {
	s := shown()
	s.TrainLoss, s.Metrics = 0, map[string]float64{"residual": 0.0123, "sum_rate": 7.94}
	var out strings.Builder
	if err := printStatus(&out, s, web.ClientQuery{}); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); strings.Contains(strings.ToLower(text), "loss") ||
		!strings.Contains(text, "  residual 0.0123  sum rate 7.94  ") || !strings.Contains(text, "4        2.0%\n") {
		t.Error(text)
	}
}

// serve answers as a node does, and wants a token if there is one.
func serve(t *testing.T, token string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token != "" && r.Header.Get("Authorization") != "Bearer "+token {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		text, err := json.Marshal(shown())
		if err != nil {
			t.Error(err)
		}
		_, _ = w.Write(text)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// weir status passes over a node that is gone, and prints what the next one says: for people, and
// whole as JSON. weir top prints the same where there is no terminal.
func TestStatusOfACluster(t *testing.T) {
	dir := t.TempDir()
	text, err := json.Marshal(local.Info{HTTP: []string{"http://127.0.0.1:1", serve(t, "")}})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "cluster.json"), text, 0o666)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"status", "top"} {
		var out strings.Builder
		if code := run([]string{command, dir}, console.Terminal{Out: &out, Err: io.Discard}); code != 0 {
			t.Errorf("weir %s: exit status %d", command, code)
		}
		if diff := cmp.Diff(wantStatus, out.String()); diff != "" {
			t.Errorf("weir %s (-want +got)\n%s", command, diff)
		}
	}
	var out strings.Builder
	var got web.Status
	code := run([]string{"status", dir, "--json"}, console.Terminal{Out: &out, Err: io.Discard})
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || code != 0 {
		t.Fatalf("exit status %d, %v", code, err)
	}
	if got.Leader != "node-2" || len(got.Nodes) != 3 || got.Clients[0] != shown().Clients[0] || !math.IsNaN(got.Clients[1].LastLoss) {
		t.Errorf("%+v", got)
	}
}

// Nothing is known of a node that has never reported, not even that it is at version 0.
func TestStatusOfAnUnheardNode(t *testing.T) {
	rows := nodeRows(web.Status{Nodes: []web.NodeStatus{{ID: "node-1", Role: web.RoleGone, LastContact: -1}}})
	if diff := cmp.Diff([]string{"node-1", "gone", "-", "-", "-", "-", "-", "-", ""}, rows[1]); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

// A node that wants the token gets the one of --token-file; without it the command says where it
// is.
func TestStatusShowsTheToken(t *testing.T) {
	url := serve(t, "secret")
	file := filepath.Join(t.TempDir(), "http.token")
	if err := os.WriteFile(file, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, complaint strings.Builder
	if code := run([]string{"status", "--at", url, "--token-file", file}, console.Terminal{Out: &out, Err: io.Discard}); code != 0 ||
		out.String() != wantStatus {
		t.Errorf("with the token: exit status %d, %s", code, out.String())
	}
	code := run([]string{"status", "--at", url}, console.Terminal{Out: io.Discard, Err: &complaint})
	if code != exitFailure || !strings.Contains(complaint.String(), "pass the token with --token-file") {
		t.Errorf("without it: exit status %d, %s", code, complaint.String())
	}
}

// With thousands of clients a page of them is printed, and which others there are.
func TestStatusOfThousands(t *testing.T) {
	s := shown()
	s.Workers = nil
	for id := uint32(4); id < 10000; id++ {
		s.Clients = append(s.Clients,
			web.ClientStatus{ID: id, Worker: fmt.Sprintf("worker-%d", id%100), State: "idle", Updates: uint64(id)})
	}
	for _, c := range []struct {
		look        web.ClientQuery
		first, last string
	}{
		{web.ClientQuery{}, "0 ", "clients 1-25 of 10000 found; there are 10000: --page, --find and --sort show others"},
		{web.ClientQuery{Find: "worker-17 9917"}, "9917 ", "clients 1-1 of 1 found; there are 10000: --page, --find and --sort show others"},
		{
			web.ClientQuery{Sort: "-updates", Page: 400},
			"24 ",
			"clients 9976-10000 of 10000 found; there are 10000: --page, --find and --sort show others",
		},
	} {
		var out strings.Builder
		if err := printStatus(&out, s, c.look); err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) > 40 || !strings.HasPrefix(lines[9], c.first) || lines[len(lines)-1] != c.last {
			t.Errorf("%+v: %d lines, first %q, last %q", c.look, len(lines), lines[9], lines[len(lines)-1])
		}
	}
}

// Before the start the status names the clients that are missing.
func TestStatusOfAWaitingRun(t *testing.T) {
	s := shown()
	s.Waiting, s.Clients[3].State = 2, web.Absent
	if text := formatStatusHeadline(s); text != "waiting for 2 clients: 2-3" {
		t.Error(text)
	}
}

// Before the first version no staleness is shown, since there is none.
func TestStatusBeforeTheFirstVersion(t *testing.T) {
	s := shown()
	s.Version, s.Staleness = 0, math.NaN()
	if text := formatStatusHeadline(s); strings.Contains(text, "NaN") || strings.Contains(text, "staleness") {
		t.Error(text)
	}
}

// The screen of weir top fits the terminal, moves through the clients, keeps what it heard last
// when nobody answers, and ends with q.
func TestTopScreen(t *testing.T) {
	screen := &topScreen{ctx: context.Background(), status: shown()}
	press := func(key rune) tea.Cmd {
		_, next := screen.Update(tea.KeyPressMsg{Code: key, Text: string(key)})
		return next
	}
	screen.Update(tea.WindowSizeMsg{Width: 60, Height: 14})
	lines := screen.renderLines()
	if len(lines) != 14 || lines[1] != "["+strings.Repeat("#", 23)+strings.Repeat(" ", 35)+"]" ||
		lines[3] != "! client 1 takes 4.1x longer" || lines[13] != "q quits  clients 1-2 of 4" {
		t.Errorf("%d lines: %q", len(lines), lines)
	}
	for _, line := range lines {
		if len([]rune(line)) > 60 {
			t.Errorf("too long for the screen: %q", line)
		}
	}
	for range 9 {
		press('j')
	}
	if lines = screen.renderLines(); lines[13] != "q quits  clients 3-4 of 4" || !strings.HasPrefix(lines[12], "3 ") {
		t.Errorf("at the end: %q", lines)
	}
	for range 9 {
		press('k')
	}
	if lines = screen.renderLines(); !strings.HasPrefix(lines[11], "0 ") {
		t.Errorf("at the beginning again: %q", lines)
	}

	screen.Update(statusMsg{err: errors.New("no node answers\nbecause")})
	if lines = screen.renderLines(); lines[2] != "no node answers; showing the last known status" ||
		!strings.Contains(lines[0], "version 12") {
		t.Errorf("nobody answers: %q", lines)
	}
	later := shown()
	later.Version = 13
	screen.Update(statusMsg{status: later})
	lines = screen.renderLines()
	if !strings.Contains(lines[2], "node-2 leads, 2 of 3 nodes") || !strings.Contains(lines[0], "version 13") {
		t.Errorf("somebody answers: %q", lines)
	}
	if next := press('q'); next == nil || next() != tea.Quit() {
		t.Error("q does not end it")
	}
	screen.Update(tea.WindowSizeMsg{Width: 0, Height: 0}) // a terminal that is being made smaller
	screen.View()
}
