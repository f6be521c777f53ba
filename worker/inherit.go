package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/build"
	"weir/ledger"
	"weir/protocol"
)

// A run keeps the semantics version (ledger.Rules) and the defaults that it started with. A worker
// needs both before it opens its problem, because they determine how the data are read. So the
// worker starts with its best guess, and restarts if its folder or the leader shows that the guess
// was wrong. Folders of 0.1.0 and 0.2.0 do not state the semantics version; the worker then tries
// the versions of both releases.

// releasedRules are the semantics versions to try if a folder does not state its own, newest first.
var releasedRules = []ledger.Rules{ledger.RulesV3, ledger.FirstRules}

// mismatchError wraps an error that another semantics version or other defaults may resolve.
type mismatchError struct {
	err    error
	config []byte         // the run's config, if known
	rules  []ledger.Rules // the semantics versions that the run may have; nil if unknown

	onlyRulesDiffer bool // the leader has accepted the worker's config and problem
	problemDiffers  bool // the leader has refused the worker's problem
}

func (e *mismatchError) Error() string { return e.err.Error() }

func (e *mismatchError) Unwrap() error { return e.err }

// wrapRefusal turns a refusal into a mismatchError if the leader sent its config or problem.
func wrapRefusal(err error, s *protocol.Sync) error {
	if s.Config == "" && s.Problem == nil {
		return err
	}
	return &mismatchError{err: err, config: []byte(s.Config), rules: []ledger.Rules{s.RunRules}, problemDiffers: s.Problem != nil}
}

// checkRelease returns an error if the sender of a heartbeat is of another release.
func (c *Config) checkRelease(b *protocol.Beat) error {
	if err := build.CheckRelease("the node "+b.Node, b.Release); err != nil {
		return &RefusedError{c.Name, err.Error()}
	}
	return nil
}

// checkRules returns an error if the worker's semantics version differs from the run's.
func (c *Config) checkRules(run ledger.Rules) error {
	if run == c.Run.Rules() {
		return nil
	}
	why := fmt.Sprintf("the run uses semantics version %d, which this build does not support; use the same build as its nodes", run)
	return &mismatchError{err: &RefusedError{c.Name, why}, rules: []ledger.Rules{run}, onlyRulesDiffer: true}
}

// runSearch enumerates the candidate configs with which a worker tries to join its run.
type runSearch struct {
	userConfig       config.Config // the config as the user wrote it
	inheritUnsetKeys bool          // keys that the user did not set take the run's values
	runConfig        []byte        // the run's config; nil while unknown
	candidateRules   []ledger.Rules
	tried            []string
}

// nextConfig returns a config that has not been tried, and false if none is left.
func (s *runSearch) nextConfig() (next config.Config, found bool) {
	for _, rules := range s.candidateRules {
		next = s.userConfig.UnderRules(rules)
		if s.inheritUnsetKeys && len(s.runConfig) > 0 {
			var err error
			// A client's saved state has the earlier end of a run that is being extended.
			if next, err = s.userConfig.Inherit(s.runConfig, rules); err != nil && !config.IsSteerable(err.Error()) {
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

// maxJoinAttempts bounds the configs that a worker tries: two semantics versions, each with the
// worker's config, its folder's and the leader's, plus the newest semantics version.
const maxJoinAttempts = 7

// joinRun calls work with candidate configs until one matches the run's semantics version and, if
// inherit is set, the run's defaults.
func joinRun(cfg Config, inherit bool, work func(Config) error) error {
	folder := readFolderInfo(cfg.Dir)
	search := runSearch{userConfig: cfg.Run, inheritUnsetKeys: inherit, candidateRules: folder.possibleRules(cfg.Run.Rules())}
	cfg.Run, _ = search.nextConfig()
	var reported error
	for attempt := 1; ; attempt++ {
		err := work(cfg)
		var mismatch *mismatchError
		if !errors.As(err, &mismatch) {
			return err
		}
		// An error under a fallback semantics version is less informative than the previous error.
		if reported == nil || cfg.Run.Rules() == search.candidateRules[0] && !mismatch.onlyRulesDiffer {
			reported = err
		}
		if mismatch.rules != nil {
			search.candidateRules = mismatch.rules
		}
		if len(mismatch.config) > 0 {
			search.runConfig = mismatch.config
		}
		next, found := search.nextConfig()
		if !found || attempt == maxJoinAttempts {
			return reported
		}
		if cfg.Log != nil {
			cfg.Log.Info("restarting with the run's semantics version and defaults", zap.Uint8("rules", uint8(next.Rules())),
				zap.Strings("inherited", config.Differences(next.Shared(), search.userConfig.UnderRules(next.Rules()).Shared())))
		}
		cfg.Run = next
	}
}

// leaderDiscoveryTimeout is how long a worker that cannot open its problem listens for a leader.
const leaderDiscoveryTimeout = 6 * protocol.BeatEvery

// wrapOpenError wraps the error of a problem that failed to open. If a leader's run has the
// semantics version of an earlier release, the problem may open under that version.
func wrapOpenError(ctx context.Context, cfg *Config, err error) error {
	if ctx.Err() != nil || cfg.Conn == nil {
		return err
	}
	if cfg.Run.Rules() != ledger.NewestRules {
		return &mismatchError{err: err}
	}
	beats, subscription, subscribeErr := subscribeToLeaderHeartbeats(cfg.Conn, cfg.Subjects.WithSender(cfg.Name))
	if subscribeErr != nil {
		return err
	}
	defer subscription.Close()
	select {
	case b := <-beats:
		return &mismatchError{err: err, rules: []ledger.Rules{b.RunRules}}
	case <-time.After(leaderDiscoveryTimeout):
	case <-ctx.Done():
	}
	return &mismatchError{err: err}
}
