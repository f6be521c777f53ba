//go:build unix

package trainer

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/problem"
)

// openPool runs this test binary as a trainer that behaves in some way.
func openPool(t testing.TB, c Config, how string, args ...string) (*Pool[float32], error) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c.Command = append([]string{self, how}, args...)
	p, err := Open[float32](context.Background(), c, RunInfo{Name: "test", Kind: "sim", Seed: 1 << 63, Clients: 3})
	if err == nil {
		t.Cleanup(func() { p.Close() })
	}
	return p, err
}

func mustOpenPool(t testing.TB, c Config, how string, args ...string) *Pool[float32] {
	t.Helper()
	p, err := openPool(t, c, how, args...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func runRound(t testing.TB, p *Pool[float32], client int) (problem.Report, []float32, error) {
	t.Helper()
	delta := make([]float32, 5)
	r, err := p.Work(context.Background(), problem.Round{Client: client, Number: 7, State: []byte{42}}, []float32{1, 2, 3, 4, 5}, delta)
	return r, delta, err
}

func TestRounds(t *testing.T) {
	for _, how := range []string{"shared", "stream"} {
		t.Run(how, func(t *testing.T) {
			p := mustOpenPool(t, Config{Processes: 2}, how)
			x := make([]float32, 5)
			if err := p.Start(x); err != nil || !slices.Equal(x, []float32{0, 1, 2, 3, 4}) {
				t.Fatal(x, err)
			}
			if m, err := p.Evaluate(context.Background(), x, nil); err != nil ||
				!slices.Equal(m, problem.Metrics{{Name: "accuracy", Value: 0.5}, {Name: "loss", Value: 10}}) {
				t.Error(m, err)
			}
			var all sync.WaitGroup
			for i := range 100 {
				all.Go(func() {
					client := i % 3
					r, delta, err := runRound(t, p, client)
					c := float32(client + 1)
					if err != nil || !slices.Equal(delta, []float32{c, c, c, c, c}) {
						t.Error(client, delta, err)
					}
					if r.Loss != 2.5 || r.RMS != 3 || r.Samples != 10 || r.Steps != 4 || !slices.Equal(r.State, []byte{42, byte(client)}) {
						t.Error(r)
					}
				})
			}
			all.Wait()
		})
	}
}

// A round whose process ends is repeated by another one.
func TestRoundsAreRepeated(t *testing.T) {
	for _, how := range []string{"exits", "hangs", "leaves a child"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			mark := filepath.Join(t.TempDir(), "mark")
			logs := t.TempDir()
			warnings := make(chan error, 10)
			c := Config{Processes: 1, Retries: 3, Logs: logs, Warn: func(err error) { warnings <- err }}
			if how == "hangs" {
				c.Timeout = time.Hour
			}
			p := mustOpenPool(t, c, how, mark)
			if how == "hangs" {
				go expireWatchdog(t, p, mark)
			}
			if _, delta, err := runRound(t, p, 1); err != nil || delta[0] != 2 {
				t.Error(delta, err)
			}
			if err := <-warnings; !strings.HasPrefix(err.Error(), "retrying round 7 of client 1, because the program ") {
				t.Error(err)
			}
			if how == "leaves a child" {
				id, _ := os.ReadFile(mark)
				if child, err := strconv.Atoi(string(id)); err != nil || syscall.Kill(child, syscall.SIGKILL) != nil {
					t.Errorf("the child %q is not running: nothing was tested", id)
				}
			}
			log, _ := os.ReadFile(filepath.Join(logs, "0.log"))
			if how == "hangs" && !strings.Contains(string(log), "here are my stacks") {
				t.Errorf("the log is %q", log)
			}
		})
	}
}

// An isolated client has a process that continues from round to round, and begins anew after a crash.
func TestIsolate(t *testing.T) {
	p := mustOpenPool(t, Config{Isolate: true, Retries: 1}, "counts", filepath.Join(t.TempDir(), "mark"))
	if n := len(p.sessions); n != 1 || p.Rounds != 3 {
		t.Errorf("%d processes before the first round, and room for %d rounds", n, p.Rounds)
	}
	var all sync.WaitGroup
	for client, want := range [][]int{{1, 2, 3, 4, 5}, {1, 2, 1, 2, 3}, {1, 2, 3, 4, 5}} {
		all.Go(func() {
			for i, want := range want {
				if r, _, err := runRound(t, p, client); err != nil || r.Steps != want {
					t.Errorf("client %d, round %d: %d rounds in the process: must be %d; %v", client, i+1, r.Steps, want, err)
				}
				if _, err := p.Evaluate(t.Context(), make([]float32, 5), nil); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

func TestErrorsOfRounds(t *testing.T) {
	for how, want := range map[string]string{
		"dies":        "after 3 attempts: the program was killed (signal 9): out of memory?; its log: LOG/0.log\n  last words",
		"hangs up":    "after 3 attempts: the program has closed its connection, but is still running",
		"fails":       "the program failed: ValueError: no luck\n  Traceback:\n    line 3",
		"unsupported": "the program failed: stem.weight has changed",
		"past":        "the program wrote past its slot: a vector has 20 bytes there",
		"wrong slot":  `the program sent "done" for slot 9, which has no pending request`,
		"garbage":     "the program sent a message that cannot be decoded",
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			logs := t.TempDir()
			p := mustOpenPool(t, Config{Processes: 1, Retries: 2, Logs: logs}, how)
			_, _, err := runRound(t, p, 1)
			if err == nil || !strings.HasPrefix(strings.ReplaceAll(err.Error(), logs, "LOG"), want) {
				t.Errorf("got\n%v\nwant\n%s", err, want)
			}
			if got := errors.Is(err, ErrUnsupported); got != (how == "unsupported") {
				t.Errorf("matches ErrUnsupported: %v", got)
			}
		})
	}
}

func TestErrorsAtTheStart(t *testing.T) {
	for how, want := range map[string]string{
		"silent":   "the program ended with status 3: no trainer at all; its log: LOG/0.log\n  no trainer at all",
		"killed":   "the program was killed (signal 9): out of memory?; its log: LOG/0.log",
		"old":      "the program uses protocol version 7, but this weir uses version 1: install the same version of both",
		"huge":     "the program sent a message of ",
		"overlaps": "the program sent an invalid model description: tensor mean (shape [], offset 0) overlaps another tensor or lies outside the 5 parameters",
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			logs := t.TempDir()
			_, err := openPool(t, Config{Processes: 2, Retries: 2, Logs: logs}, how)
			if err == nil || !strings.HasPrefix(strings.ReplaceAll(err.Error(), logs, "LOG"), want) {
				t.Errorf("got\n%v\nwant\n%s", err, want)
			}
		})
	}
}

func TestProgramThatDoesNotRun(t *testing.T) {
	script := filepath.Join(t.TempDir(), "train.py")
	if err := os.WriteFile(script, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		script:              "the program could not be run: cannot start " + script + ": permission denied",
		"no-such-trainer x": "the program could not be run: cannot start no-such-trainer x: executable file not found in $PATH",
		"./no/such":         "the program could not be run: cannot start ./no/such: no such file or directory",
	} {
		_, err := Open[float32](context.Background(), Config{Command: strings.Fields(command)}, RunInfo{Clients: 3})
		if err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// A process that describes another model than the one before ends the run.
func TestAnotherModel(t *testing.T) {
	p := mustOpenPool(t, Config{Processes: 1, Retries: 3}, "changes", filepath.Join(t.TempDir(), "mark"))
	_, _, err := runRound(t, p, 1)
	want := "the program describes a different problem than its previous process: tensor 1 is weight [4 1], and weight [4] in the run"
	if err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Error(err)
	}
}

// Rounds that are cancelled at any moment, also before they are sent, leave the process running.
func TestCancellingKeepsTheProcess(t *testing.T) {
	p := mustOpenPool(t, Config{Processes: 1}, "plain")
	for i := range 300 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i%30)*time.Microsecond)
		_, err := p.Work(ctx, problem.Round{Client: 1}, make([]float32, 5), make([]float32, 5))
		cancel()
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
	}
	if _, delta, err := runRound(t, p, 0); err != nil || delta[0] != 1 {
		t.Error(delta, err)
	}
}

func TestLargeState(t *testing.T) {
	for _, how := range []string{"shared", "stream"} {
		p := mustOpenPool(t, Config{Processes: 1}, how)
		state := make([]byte, 2<<20)
		for i := range state {
			state[i] = byte(i >> 8)
		}
		r, err := p.Work(context.Background(), problem.Round{State: state}, make([]float32, 5), make([]float32, 5))
		if err != nil || !slices.Equal(r.State, append(state, 0)) {
			t.Error(len(r.State), err)
		}
	}
}

// As in other problems, a round that diverged is not an error: its loss is not a number.
func TestNotANumber(t *testing.T) {
	for _, how := range []string{"nan", "null"} {
		p := mustOpenPool(t, Config{Processes: 1}, how)
		if r, _, err := runRound(t, p, 1); err != nil || !math.IsNaN(r.Loss) {
			t.Error(how, r, err)
		}
		if m, err := p.Evaluate(context.Background(), make([]float32, 5), nil); err != nil || how == "null" != math.IsNaN(m[1].Value) {
			t.Error(how, m, err)
		}
	}
	p := mustOpenPool(t, Config{Processes: 1}, "starts with nan")
	err := p.Start(make([]float32, 5))
	if want := "the program starts with a value that is not a number: tensor weight, element 3"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestARestartedProcessBeginsOnANewLine(t *testing.T) {
	folder := t.TempDir()
	for _, c := range []struct{ output, want string }{
		{"killed in the midd", "killed in the midd"},
		{"complete\n", "killed in the midd\ncomplete\n"},
		{"last", "killed in the midd\ncomplete\nlast"},
	} {
		l, err := openLog(folder, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer l.file.Close()
		if _, err := l.file.WriteString(c.output); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(l.path); err != nil || string(got) != c.want || l.tail() != strings.TrimSpace(c.output) {
			t.Errorf("the log is %q, %v, with the tail %q; want %q", got, err, l.tail(), c.want)
		}
	}
}

// A log keeps its beginning and its end.
func TestLongLog(t *testing.T) {
	defer func(most, part int64) { maxLogBytes, logBytesKeptOnTruncation = most, part }(maxLogBytes, logBytesKeptOnTruncation)
	maxLogBytes, logBytesKeptOnTruncation = 100, 10
	l, err := openLog(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer l.file.Close()
	for _, c := range []struct{ says, want string }{
		{"0123456789" + strings.Repeat("-", 90), "0123456789" + strings.Repeat("-", 90)},
		{"the end", "0123456789\n[weir has removed 87 bytes here]\n---the end"},
		{" is not it", "0123456789\n[weir has removed 87 bytes here]\n---the end is not it"},
	} {
		if _, err := l.file.WriteString(c.says); err != nil {
			t.Fatal(err)
		}
		if err := l.truncateMiddle(); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(l.path); err != nil || string(got) != c.want {
			t.Errorf("%q, %v, want %q", got, err, c.want)
		}
	}
	if got := l.tail(); !strings.HasSuffix(got, "the end is not it") {
		t.Errorf("the tail is %q", got)
	}
}
