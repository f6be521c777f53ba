package coordinator

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/record"
	"weir/replica"
)

// RestartError ends a node whose run began with other rules or defaults than Config.Run has. The
// node takes part when it is started again with the error's config.
type RestartError struct{ Run config.Config }

func (e *RestartError) Error() string {
	return fmt.Sprintf("the run began under rules %d, or with other defaults: the node starts again with these", e.Run.Rules())
}

// InheritFromFolder returns own with the rules and defaults of the run that the node's folder has a
// record of. It saves the node a restart, and has no authority: the log decides.
func InheritFromFolder(own config.Config, dir string) config.Config {
	dir = filepath.Join(dir, "run")
	text, err := config.ReadFile(filepath.Join(dir, record.ConfigFile))
	if err != nil || !hasVersions(dir) { // a run that never began has chosen nothing
		return own
	}
	inherited, _ := own.Inherit(text, config.RulesOf(text)) //nolint:errcheck // the log shows whether they disagree
	return inherited
}

// hasVersions reports whether the record in dir has a version after the header of versions.csv.
func hasVersions(dir string) bool {
	file, err := os.Open(filepath.Join(dir, "versions.csv"))
	if err != nil {
		return false
	}
	defer file.Close() //nolint:errcheck // it was only read
	lines := bufio.NewScanner(file)
	header := lines.Scan()
	return header && lines.Scan()
}

// reconcileConfig compares the node's config with the one that the user's config inherits from the
// run's genesis. Err is the result of following the genesis. The caller holds the lock.
func (n *node[T]) reconcileConfig(g *replica.Genesis, err error) error {
	if n.cfg.Written == nil || g == nil || err != nil && !errors.Is(err, replica.ErrOtherRun) {
		return err
	}
	next, disagreement := n.cfg.Written.Inherit(g.Config, g.Rules)
	switch {
	case next.Rules() != g.Rules: // this build does not know them
		return err
	case disagreement != nil && err != nil:
		return fmt.Errorf("%w: %w", replica.ErrOtherRun, disagreement)
	case next.Rules() == n.cfg.Run.Rules() && next.Digest() == n.config:
		return err
	}
	restart := &RestartError{next}
	n.restart.Store(restart)
	return restart
}

// prepareRestart returns the error of a node that has ended. Before a restart it corrects the
// config of the node's record.
func (n *node[T]) prepareRestart(ended error) error {
	restart := n.restart.Load()
	if restart == nil {
		return ended
	}
	if n.cfg.Dir != "" {
		if err := atomicfile.WriteBytes(filepath.Join(n.cfg.Dir, "run", record.ConfigFile), restart.Run.Written()); err != nil {
			return err
		}
	}
	return restart
}
