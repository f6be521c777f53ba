package trainer

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyARepeatedErrorWithoutProgressIsStuck(t *testing.T) {
	fail := func(text string, hasTrained bool) scriptProgress {
		return scriptProgress{failure: &response{reportedError: reportedError{Error: text}}, hasTrained: hasTrained}
	}
	const mistake, outage = "train.py:33: NameError: x", "train.py:40: OSError: stale file handle"
	for name, c := range map[string]struct {
		first, second scriptProgress
		after         time.Duration
		want          bool
	}{
		"a mistake":             {fail(mistake, true), fail(mistake+"2", false), time.Second, true},
		"a round in between":    {fail(mistake, true), fail(mistake, true), time.Hour, false},
		"another line":          {fail(mistake, true), fail("train.py:34: NameError: x", false), time.Hour, false},
		"kills":                 {scriptProgress{}, scriptProgress{}, time.Hour, false},
		"a short outage":        {fail(outage, true), fail(outage, false), 50 * time.Second, false},
		"an outage that stayed": {fail(outage, true), fail(outage, false), 70 * time.Second, true},
	} {
		var r repeatedError
		began := time.Now()
		if r.recordExit(c.first, began) || r.recordExit(c.second, began.Add(c.after)) != c.want {
			t.Error(name)
		}
	}
}

func TestARoundOrANewWorkerEndsBeingStuck(t *testing.T) {
	p := &pool{config: Config{Logs: t.TempDir(), BacksOff: true}, run: RunInfo{IsPrepared: true}}
	for _, clear := range []func(){func() { p.noteStuck(3, nil) }, p.forgetStuckScripts} {
		p.noteStuck(3, &response{reportedError: reportedError{Error: "train.py:33: NameError: x\nmore"}})
		file := filepath.Join(p.config.Logs, "3"+StuckSuffix)
		if text, err := os.ReadFile(file); string(text) != "train.py:33: NameError: x\n" {
			t.Fatalf("%q, %v", text, err)
		}
		clear()
		if _, err := os.Stat(file); err == nil {
			t.Error("the file stays")
		}
	}
}

func TestANewWorkerMarksWhereItsOutputBegins(t *testing.T) {
	p := &pool{config: Config{Logs: t.TempDir(), BacksOff: true}, run: RunInfo{IsPrepared: true}}
	if err := os.WriteFile(filepath.Join(p.config.Logs, "3.log"), []byte("old\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	p.markLogBeginnings()
	if text, err := os.ReadFile(filepath.Join(p.config.Logs, "3"+BeginSuffix)); string(text) != "4\n" {
		t.Errorf("%q, %v", text, err)
	}
}
