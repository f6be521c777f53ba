package record

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"weir/config"
	"weir/ledger"
)

// Limits of the parts of a run that are kept in memory.
const (
	keptVersions = 2000   // at most, evenly thinned
	KeptUpdates  = 20_000 // the first
	keptReasons  = 50     // different ones
)

// Loaded is a run read from its folder, in bounded memory.
type Loaded struct {
	Dir    string
	Config []byte // config.yaml
	// Summary is summary.json. For a killed run, which has none, it is computed from the rows, and
	// StoppedBy is "killed".
	Summary Summary
	// Versions are the committed versions, and Evaluated those with an evaluation: at most 2000 of
	// each, evenly thinned, always with the first and the last.
	Versions, Evaluated []VersionRow
	// Updates are the first updates, and Commits the versions that they are in, not thinned.
	Updates []UpdateRow
	Commits []VersionRow
	// Reasons counts the updates that were not admitted by reason.
	Reasons map[string]int

	// Settings are those of config.yaml, flat, and those that the release which wrote it lacked.
	Settings []config.Setting
	Rules    ledger.Rules // that the run began with

	rows string // the folder that the rows are in
}

// Open reads the run in dir. It ignores an incomplete last line, which a killed process may leave.
// Other damage is an error that names file and line, but numbers of updates that are not kept are
// not checked.
func Open(dir string) (*Loaded, error) {
	l, err := open(dir)
	if err != nil {
		return nil, fmt.Errorf("reading the run in %s: %w", dir, err)
	}
	return l, nil
}

func open(dir string) (*Loaded, error) {
	l := &Loaded{Dir: dir, Reasons: map[string]int{}, rows: rowsOf(dir)}
	var err error
	l.Config, err = os.ReadFile(filepath.Join(dir, ConfigFile))
	if errors.Is(err, fs.ErrNotExist) {
		for _, inner := range []string{"run", nodesFolder + "/*/run"} { // of scripts/lab, and of nodes
			if found, _ := filepath.Glob(filepath.Join(dir, inner, ConfigFile)); found != nil {
				return nil, fmt.Errorf("the record is in %s: name that folder", filepath.Dir(found[0]))
			}
		}
		return nil, fmt.Errorf("no %s there: this is not a run's folder", ConfigFile)
	} else if err != nil {
		return nil, err
	}
	l.Rules = config.RulesOf(l.Config)
	if l.Settings, err = config.SettingsOfRun(l.Config); err != nil {
		return nil, fmt.Errorf("%s: %w", ConfigFile, err)
	}
	var rebuilt tally
	if err := l.readUpdates(&rebuilt); err != nil {
		return nil, err
	}
	if err := l.readVersions(&rebuilt); err != nil {
		return nil, err
	}
	found, err := readSummary(filepath.Join(dir, summaryFile), &l.Summary)
	if err != nil {
		return nil, err
	}
	if !found {
		l.Summary = rebuilt.summary(l)
	}
	return l, nil
}

// Emulated reports whether rounds took as long as the config says, as in simulations and under weir
// up.
func (l *Loaded) Emulated() bool {
	return l.Summary.Kind == "sim" || OnCluster(l.Dir)
}

// OnCluster reports whether the run in dir is one of weir up.
func OnCluster(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, ClusterFile))
	return err == nil
}

// FixedRounds reports whether a round took the time that clients.speed says, whatever its work was.
func (l *Loaded) FixedRounds() bool {
	return l.Emulated() && l.Setting("clients.speed.kind") != "" && l.Setting("clients.speed.samples") == ""
}

// nodesFolder has the folders of a cluster's nodes, each with a copy of the record, until the run
// is over.
const nodesFolder = "nodes"

// rowsOf is the folder with the rows of the run in dir. During a run of weir up that is the folder
// of the most advanced node.
func rowsOf(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, versionsFile)); err == nil {
		return dir
	}
	nodes, _ := os.ReadDir(filepath.Join(dir, nodesFolder)) // else there are none
	furthest, longest := dir, int64(-1)
	for _, n := range nodes {
		rows := filepath.Join(dir, nodesFolder, n.Name(), "run")
		if info, err := os.Stat(filepath.Join(rows, versionsFile)); err == nil && info.Size() > longest {
			furthest, longest = rows, info.Size()
		}
	}
	return furthest
}

func (l *Loaded) readVersions(t *tally) error {
	kept, last := newHistory(keptVersions), uint64(0)
	for _, u := range l.Updates {
		last = max(last, u.Version)
	}
	err := eachVersion(l.rows, func(v VersionRow) {
		kept.Add(v)
		if v.Version <= last {
			l.Commits = append(l.Commits, v)
		}
		t.version(v)
	})
	l.Versions, l.Evaluated = kept.Rows()
	return err
}

func (l *Loaded) readUpdates(t *tally) error {
	err := eachRow(l.rows, updatesFile, updateColumns, KeptUpdates, func(u UpdateRow) { l.Updates = append(l.Updates, u) })
	if err != nil {
		return err
	}
	return eachRow(l.rows, updatesFile, outcomeColumns, math.MaxInt, func(u outcome) {
		if _, seen := l.Reasons[u.Reason]; u.Reason != "" && (seen || len(l.Reasons) < keptReasons) {
			l.Reasons[u.Reason]++
		}
		t.update(u)
	})
}

// StoppedBy is the final stop reason of the run in dir, from its summary; empty if the run is in
// progress, was interrupted or killed, or failed.
func StoppedBy(dir string) (string, error) {
	s, found, err := ReadSummary(dir)
	if !found || s.StoppedBy == "interrupt" || s.StoppedBy == "error" {
		return "", err
	}
	return s.StoppedBy, nil
}

func readSummary(path string, s *Summary) (found bool, err error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	if err := s.UnmarshalJSON(b); err != nil {
		return false, fmt.Errorf("%s %w", path, err)
	}
	return true, nil
}

// ReadSummary returns the summary of the run in dir, and false if the run has not ended.
func ReadSummary(dir string) (s Summary, found bool, err error) {
	found, err = readSummary(filepath.Join(dir, summaryFile), &s)
	return s, found, err
}

// Setting is the value of a config key, empty if it is not set.
func (l *Loaded) Setting(key string) string {
	for _, s := range l.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}
