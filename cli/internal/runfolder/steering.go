package runfolder

import (
	"fmt"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/config"
	"weir/internal/ending"
	"weir/problem/program"
	"weir/record"
	"weir/schedule"
)

const rateKey = "local.lr"

// Steering is the --set flags of a command that continues a run.
//
// A new local.lr becomes an entry of local.lr_changes. A round's rate thus stays a function of the config and of
// the round's base version, whichever process trains it, and however often.
type Steering []string

func isStopOverride(set string) bool {
	return strings.HasPrefix(set, "stop.") || strings.HasPrefix(set, "stop=")
}

func isRateOverride(set string) bool { return strings.HasPrefix(set, rateKey+"=") }

// ChangesStop reports whether a flag sets a stop condition.
func (s Steering) ChangesStop() bool { return slices.ContainsFunc(s, isStopOverride) }

// CheckKeys names the first key that a run cannot change.
func (s Steering) CheckKeys() error {
	for _, set := range s {
		if key, _, _ := strings.Cut(set, "="); !isStopOverride(set) && key != rateKey {
			return console.Usagef("--set %s: would make it another run: %s cannot change, only local.lr, stop.versions, stop.time, "+
				"stop.target and stop.patience, or stop.rounds and stop.steps; give a new run the model as problem.start", set, key)
		}
	}
	return nil
}

// LoadConfig returns the config in path as the run continues with it, and a sentence about a new rate, if any. dir has
// the run's record so far.
func (s Steering) LoadConfig(path, dir string) (cfg config.Config, notice string, err error) {
	return s.LoadConfigFrom(path, dir, 0)
}

// LoadConfigFrom is LoadConfig for a run that may be ahead of its record: a new rate begins at minVersion or later.
func (s Steering) LoadConfigFrom(path, dir string, minVersion uint64) (cfg config.Config, notice string, err error) {
	asked, err := config.LoadRun(path, s)
	if err != nil || !slices.ContainsFunc(s, isRateOverride) {
		return asked, "", err
	}
	sets := slices.DeleteFunc(slices.Clone(s), isRateOverride)
	if cfg, err = config.LoadRun(path, sets); err != nil {
		return cfg, "", err
	}
	by, err := record.StoppedBy(dir)
	switch {
	case err != nil:
		return cfg, "", err
	case config.IsStopCondition(by) && !s.ChangesStop():
		return cfg, "", console.Usagef("--set local.lr: the run is over, and another rate for its past rounds would make it another run: "+
			"to train further with that rate, also set a later stop.%s", by)
	}
	change := schedule.Change{Rate: asked.Local.LR}
	if change.Version, err = findNewestVersion(dir); err != nil {
		return cfg, "", err
	}
	if !ending.Reason(by).EndsAtCommit() || cfg.Local.Pipeline > 0 { // rounds from the newest version may be trained already
		change.Version++
	}
	change.Version = max(change.Version, minVersion)
	changes := cfg.Local.ListRateChanges().ReplaceFrom(cfg.Local.LR, change)
	if slices.Equal(changes, cfg.Local.ListRateChanges()) {
		return cfg, fmt.Sprintf("local.lr is %g already", change.Rate), nil
	}
	cfg, err = config.LoadRun(path, append(sets, fmt.Sprintf("%s=%q", config.RateChangesKey, changes)))
	return cfg, describeRateChange(cfg, change), err
}

func describeRateChange(cfg config.Config, c schedule.Change) string {
	text := fmt.Sprintf("local.lr is %g for the rounds that start from version %d or later", c.Rate, c.Version)
	if cfg.Local.Schedule.Changes() {
		text += ", multiplied by local.schedule"
	}
	if _, isProgram := cfg.Problem.Config.(program.Config); isProgram {
		text += fmt.Sprintf("; in a script that calls weir.join, the optimiser's own rates are multiplied by %.3g, "+
			"since the run began with local.lr %g", c.Rate/cfg.Local.LR, cfg.Local.LR)
	}
	return text
}

// findNewestVersion returns the newest version that a run's record knows of.
func findNewestVersion(dir string) (version uint64, err error) {
	l, err := record.Open(dir)
	if err != nil {
		return 0, nil //nolint:nilerr // a run that was stopped very early has no rows
	}
	version = l.Summary.Versions
	// A version's row may still wait for its evaluation, but those of its updates do not.
	err = record.EachUpdate(l, func(u record.UpdateRow) { version = max(version, u.Version) })
	return version, err
}

// AdviseLaterStop returns what to set if a run has already met one of these stop conditions, and otherwise "".
func AdviseLaterStop(stop config.Stop, s record.Summary) string {
	switch {
	case stop.Versions > 0 && uint64(stop.Versions) <= s.Versions:
		return fmt.Sprintf("go on to a later one, such as --set stop.versions=%d", 2*s.Versions)
	case stop.Rounds > 0 && uint64(stop.Rounds)*uint64(s.Clients) <= s.Updates.Committed:
		return fmt.Sprintf("go on for longer, such as --set stop.rounds=%d", 2*int(s.Updates.Committed)/max(1, s.Clients))
	case stop.Steps > 0 && uint64(stop.Steps) <= s.Steps:
		return fmt.Sprintf("go on for longer, such as --set stop.steps=%d", 2*s.Steps)
	case stop.Time > 0 && stop.Time.Seconds() <= s.VirtualSeconds:
		return fmt.Sprintf("go on to a later time, such as --set stop.time=%v", 2*stop.Time)
	}
	return ""
}
