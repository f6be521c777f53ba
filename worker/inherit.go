package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
)

// A run keeps the rules and defaults that it began with, and a worker needs them before it opens
// its problem: they say how the data are read. So the worker starts with its best guess, and starts
// again when its folder or the leader shows that the run began otherwise. Leaders and folders of
// 0.1.0 and 0.2.0 do not always name the rules; the worker then tries those of both releases.

// releasedRules are the rules of runs whose leader or folder may not name them, the newest first.
var releasedRules = []ledger.Rules{ledger.RulesV3, ledger.FirstRules}

// mismatchError wraps an error that other rules or defaults may cure.
type mismatchError struct {
	err    error
	config []byte         // of the run, if it was learned
	rules  []ledger.Rules // that the run may have; nil if nothing was learned

	onlyRules bool // the leader has accepted the worker's config and problem
}

func (e *mismatchError) Error() string { return e.err.Error() }

func (e *mismatchError) Unwrap() error { return e.err }

// possibleRules returns the rules that the run of a leader's heartbeat may have.
func possibleRules(b *protocol.Beat) []ledger.Rules {
	if b.RunRules == nil {
		return releasedRules
	}
	return []ledger.Rules{*b.RunRules}
}

// wrapRefusal returns the error of a worker that the leader has refused.
func wrapRefusal(err error, s *protocol.Sync) error {
	if s.Config == "" && s.Problem == nil {
		return err
	}
	return &mismatchError{err: err, config: []byte(s.Config), rules: possibleRules(&s.Beat)}
}

// checkRules returns an error if the worker follows other rules than the run.
func (c *Config) checkRules(run ledger.Rules) error {
	if run == c.Run.Rules() {
		return nil
	}
	why := fmt.Sprintf("the run has rules %d, which this build cannot follow: use the build of its nodes", run)
	return &mismatchError{err: &RefusedError{c.Name, why}, rules: []ledger.Rules{run}, onlyRules: true}
}

// runSearch chooses the configs with which a worker tries to take part in its run.
type runSearch struct {
	own     config.Config // as the user wrote it
	inherit bool          // unwritten keys take the run's values
	config  []byte        // of the run; nil while unknown
	rules   []ledger.Rules
	tried   []string
}

// nextConfig returns a config that has not been tried, and false if none is left.
func (s *runSearch) nextConfig() (next config.Config, found bool) {
	for _, rules := range s.rules {
		next = s.own.UnderRules(rules)
		if s.inherit && len(s.config) > 0 {
			var err error
			if next, err = s.own.Inherit(s.config, rules); err != nil {
				continue
			}
		}
		if key := fmt.Sprint(next.Rules(), next.Digest()); !slices.Contains(s.tried, key) {
			s.tried = append(s.tried, key)
			return next, true
		}
	}
	return next, false
}

// maxAttempts bounds the configs that a worker tries: two sets of rules, each with the worker's
// config, its folder's and the leader's, and the newest rules.
const maxAttempts = 7

// joinRun calls work with the rules and, if inherit is set, the defaults of the worker's run.
func joinRun(cfg Config, inherit bool, work func(Config) error) error {
	folder := readFolder(cfg.Dir)
	search := runSearch{own: cfg.Run, inherit: inherit, rules: folder.possibleRules(cfg.Run.Rules())}
	cfg.Run, _ = search.nextConfig()
	var reported error
	for attempt := 1; ; attempt++ {
		err := work(cfg)
		var mismatch *mismatchError
		if !errors.As(err, &mismatch) {
			return err
		}
		// An error under rules that were only a second guess says less than the one before.
		if reported == nil || cfg.Run.Rules() == search.rules[0] && !mismatch.onlyRules {
			reported = err
		}
		if mismatch.rules != nil {
			search.rules = mismatch.rules
		}
		if len(mismatch.config) > 0 {
			search.config = mismatch.config
		}
		next, found := search.nextConfig()
		if !found || attempt == maxAttempts {
			return reported
		}
		if cfg.Log != nil {
			cfg.Log.Info("starting again with the rules and defaults of the run", zap.Uint8("rules", uint8(next.Rules())),
				zap.Strings("inherited", config.Differences(next.Shared(), search.own.UnderRules(next.Rules()).Shared())))
		}
		cfg.Run = next
	}
}

// heartbeatWait is how long a worker that cannot open its problem listens for a leader.
const heartbeatWait = 6 * protocol.BeatEvery

// wrapOpenError returns the error of a problem that did not open. It may open under the rules of an
// earlier release, if a leader has such a run.
func wrapOpenError(ctx context.Context, cfg *Config, err error) error {
	if ctx.Err() != nil || cfg.Conn == nil {
		return err
	}
	if cfg.Run.Rules() != ledger.NewestRules {
		return &mismatchError{err: err}
	}
	beats := make(chan protocol.Beat, 1)
	subscription, deaf := cfg.Conn.Subscribe(cfg.Subjects.By(cfg.Name).Beat(), "", func(m transport.Message) {
		var b protocol.Beat
		if protocol.Decode(m.Data, &b) == nil {
			select {
			case beats <- b:
			default: // one is enough
			}
		}
	})
	if deaf != nil {
		return err
	}
	defer subscription.Close()
	select {
	case b := <-beats:
		return &mismatchError{err: err, rules: possibleRules(&b)}
	case <-time.After(heartbeatWait):
	case <-ctx.Done():
	}
	return &mismatchError{err: err}
}
