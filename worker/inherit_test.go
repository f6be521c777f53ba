package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/ledger"
	"weir/protocol"
)

// The worker begins with the newest rules and its own defaults, and learns the run's from the leader.
func TestAWorkerFindsTheRulesAndDefaultsOfItsRun(t *testing.T) {
	load := func(sets ...string) config.Config {
		c, err := config.New(sets...)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	run := load("problem.model={kind: logistic, intercept: false}", "local.lr=0.1")
	all := []ledger.Rules{ledger.NewestRules, ledger.FirstRules}
	errData := errors.New("its problem is not the run's")
	for _, c := range []struct {
		name      string
		own       config.Config
		readsData func(ledger.Rules) bool
		attempts  []ledger.Rules
		refusal   string
	}{
		{"the same data under all rules", load("problem.model.kind=logistic"), func(ledger.Rules) bool { return true }, all, ""},
		{"only the first reader", load("problem.model.kind=logistic"), func(r ledger.Rules) bool { return r == 0 }, all, ""},
		{"other data", load("problem.model.kind=logistic"), func(ledger.Rules) bool { return false }, all, "its problem"},
		{"a written key", load("problem.model.kind=logistic", "local.lr=0.2"), nil, all[:1], "its config"},
	} {
		var attempts []ledger.Rules
		err := joinRun(Config{Dir: t.TempDir(), Run: c.own}, true, func(cfg Config) error {
			attempts = append(attempts, cfg.Run.Rules())
			switch {
			case cfg.Run.Digest() != run.Digest():
				return wrapRefusal(errors.New("its config is not the run's"), &protocol.Sync{Config: string(run.Shared())})
			case !c.readsData(cfg.Run.Rules()):
				return &mismatchError{err: errData, rules: all[1:]}
			}
			return cfg.checkRules(ledger.FirstRules)
		})
		if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) || !slices.Equal(attempts, c.attempts) {
			t.Errorf("%s: tried the rules %v and got %v; want %v and %q", c.name, attempts, err, c.attempts, c.refusal)
		}
	}
}

func TestOnlyADamagedFileMayBeRemoved(t *testing.T) {
	for cause, removable := range map[error]bool{errCorrupt: true, errOtherRun: false, errors.New("it has 3 coordinates"): false} {
		if err := addStateAdvice("client-0.state", cause); strings.Contains(err.Error(), "remove") != removable {
			t.Errorf("%v", err)
		}
	}
}

func TestAnExtendedRunKeepsTheDefaultsOfItsSavedState(t *testing.T) {
	own, ownErr := config.New("stop.versions=60")
	saved, savedErr := config.New("stop.versions=30", "local.lr=0.125")
	if err := errors.Join(ownErr, savedErr); err != nil {
		t.Fatal(err)
	}
	err := joinRun(Config{Dir: t.TempDir(), Run: own}, true, func(cfg Config) error {
		if differs := config.DifferencesExceptStop(saved.Shared(), cfg.Run.Shared()); len(differs) > 0 {
			return &mismatchError{err: errors.New(differs[0]), config: saved.Shared()}
		}
		if cfg.Run.Stop != own.Stop {
			return errors.New("the worker has taken the earlier end")
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
