package coordinator

import (
	"bufio"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/protocol"
	"weir/record"
	"weir/replica"
)

// RestartError is returned by Run if the run started with a semantics version (ledger.Rules) or
// defaults that differ from Config.Run. The caller should restart the node with the error's config.
type RestartError struct{ Run config.Config }

func (e *RestartError) Error() string {
	return fmt.Sprintf("the run started with rules version %d or different defaults: restarting the node with the run's settings", e.Run.Rules())
}

// InheritFromFolder returns own with the semantics version and defaults of the run recorded in the
// node's folder. This only avoids a restart; the log remains authoritative.
func InheritFromFolder(own config.Config, dir string) config.Config {
	dir = filepath.Join(dir, "run")
	text, err := config.ReadFile(filepath.Join(dir, record.ConfigFile))
	if err != nil || !hasRecordedVersions(dir) { // a run without versions has not fixed its settings yet
		return own
	}
	inherited, _ := own.Inherit(text, config.RulesOf(text)) //nolint:errcheck // a mismatch is detected later, against the log
	return inherited
}

// hasRecordedVersions reports whether the record in dir has a version after the header of
// versions.csv.
func hasRecordedVersions(dir string) bool {
	file, err := os.Open(filepath.Join(dir, "versions.csv"))
	if err != nil {
		return false
	}
	defer file.Close() //nolint:errcheck // it was only read
	lines := bufio.NewScanner(file)
	header := lines.Scan()
	return header && lines.Scan()
}

// reconcileConfigLocked merges the user's config with the run's genesis entry, and returns a
// *RestartError if the result differs from the node's config. The argument err is the result of
// applying the genesis entry.
func (n *node[T]) reconcileConfigLocked(g *replica.Genesis, err error) error {
	if n.cfg.Written == nil || g == nil || err != nil && !errors.Is(err, replica.ErrOtherRun) {
		return err
	}
	next, disagreement := n.cfg.Written.Inherit(g.Config, g.Rules)
	isCurrent := next.Rules() == n.cfg.Run.Rules() && next.Digest() == n.joinPolicy.configDigest
	isResumable := disagreement == nil || n.cfg.Resume && !isCurrent && config.IsSteerable(disagreement.Error())
	switch {
	case next.Rules() != g.Rules: // this build does not support the run's semantics version
		return err
	case !isResumable && err != nil:
		return fmt.Errorf("%w: %w", replica.ErrOtherRun, disagreement)
	case isCurrent:
		return err
	}
	restart := &RestartError{next}
	n.restartErr.Store(restart)
	return restart
}

// prepareRestart returns the error that Run should return. If a restart is needed, it first writes
// the corrected config to the node's record.
func (n *node[T]) prepareRestart(exitErr error) error {
	restart := n.restartErr.Load()
	if restart == nil {
		return exitErr
	}
	if n.cfg.Dir != "" {
		if err := atomicfile.WriteBytes(filepath.Join(n.cfg.Dir, "run", record.ConfigFile), restart.Run.Written()); err != nil {
			return err
		}
	}
	return restart
}

// isUnstartedOtherRun reports whether a log belongs to a run with another config than the written one, and no
// client has registered in it. Such a run has nothing to lose.
func (c *Config) isUnstartedOtherRun(log iter.Seq[*raft.Log]) bool {
	if c.Written == nil || c.Resume {
		return false
	}
	var genesis *replica.Genesis
	errIsKept := errors.New("the run has begun, or has this config")
	for batch := range log {
		if forEachBatchEntry(batch, false, func(entry replica.Logged) error {
			kind, body, err := replica.OpenEntry(entry.Bytes)
			switch {
			case kind == replica.CommandEntry:
				return errIsKept
			case kind != replica.GenesisEntry || genesis != nil:
				return err
			}
			if genesis = new(replica.Genesis); protocol.Decode(body, genesis) != nil || !genesis.Rules.IsSupported() {
				return errIsKept
			}
			if _, disagreement := c.Written.Inherit(genesis.Config, genesis.Rules); disagreement == nil {
				return errIsKept
			}
			return nil
		}) != nil {
			return false
		}
	}
	return genesis != nil
}
