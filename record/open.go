package record

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"weir/config"
	"weir/internal/ending"
	"weir/ledger"
)

// Limits on how much of a run Open keeps in memory.
const (
	maxLoadedVersions   = 2000   // versions are downsampled evenly to this number
	KeptUpdates         = 20_000 // only this many of the first updates are loaded
	maxRejectionReasons = 50     // distinct reasons for not admitting an update
)

// Loaded is a run read from its folder, in bounded memory.
type Loaded struct {
	Dir    string
	Config []byte // config.yaml
	// Summary is summary.json. For a killed run, which has none, it is computed from the rows, and
	// StoppedBy is "killed".
	Summary Summary
	// Versions are the committed versions, and Evaluated those with an evaluation. Each list is
	// downsampled evenly to at most 2000 rows, and always includes the first and the last.
	Versions, Evaluated []VersionRow
	// Updates are the first KeptUpdates updates, and Commits all versions up to the last of theirs.
	Updates []UpdateRow
	Commits []VersionRow
	// Reasons counts, by reason, the updates that were not admitted.
	Reasons map[string]int

	// Settings are the flattened keys of config.yaml, plus the keys that were added to weir after
	// the release that wrote the file.
	Settings []config.Setting
	Rules    ledger.Rules // the semantics version that the run started with
	Code     Code

	csvDir string // the folder that holds the CSV files
}

// Open reads the run in dir. It ignores an incomplete last line, which a killed process may leave.
// Any other damage is an error that names the file and line. Beyond the first KeptUpdates updates,
// only the columns needed for the summary are checked.
func Open(dir string) (*Loaded, error) {
	l, err := loadRun(dir)
	if err != nil {
		return nil, fmt.Errorf("reading the run in %s: %w", dir, err)
	}
	return l, nil
}

func loadRun(dir string) (*Loaded, error) {
	l := &Loaded{Dir: dir, Reasons: map[string]int{}, csvDir: findCSVDir(dir)}
	var err error
	l.Config, err = os.ReadFile(filepath.Join(dir, ConfigFile))
	if errors.Is(err, fs.ErrNotExist) {
		for _, inner := range []string{"run", clusterNodesFolder + "/*/run"} { // layouts of scripts/lab and of a cluster's nodes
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
	var rebuilt summaryBuilder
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
		l.Summary = rebuilt.buildSummary(l)
	}
	l.Summary.addDescription(l.Config)
	if l.Code, err = ReadCode(dir); l.Code.Revisions == nil && l.Summary.CodeDigest != "" {
		l.Code.Revisions = []Revision{{Digest: l.Summary.CodeDigest}}
	}
	return l, err
}

// OnCluster reports whether the run in dir was started by weir up.
func OnCluster(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, ClusterFile))
	return err == nil
}

// FixedRounds reports whether clients.speed fixed the duration of a round, regardless of its work.
func (l *Loaded) FixedRounds() bool {
	return l.Emulated() && l.Setting("clients.speed.kind") != "" && l.Setting("clients.speed.samples") == ""
}

// clusterNodesFolder holds a folder for each node of a cluster, each with a copy of the record,
// until the run has finished.
const clusterNodesFolder = "nodes"

// findCSVDir returns the folder with the CSV files of the run in dir. While weir up is running,
// that is the folder of the node with the most rows.
func findCSVDir(dir string) string {
	if _, err := os.Stat(filepath.Join(dir, versionsFile)); err == nil {
		return dir
	}
	nodes, _ := os.ReadDir(filepath.Join(dir, clusterNodesFolder)) // an unreadable folder counts as empty
	furthest, longest := dir, int64(-1)
	for _, n := range nodes {
		rows := filepath.Join(dir, clusterNodesFolder, n.Name(), "run")
		if info, err := os.Stat(filepath.Join(rows, versionsFile)); err == nil && info.Size() > longest {
			furthest, longest = rows, info.Size()
		}
	}
	return furthest
}

func (l *Loaded) readVersions(t *summaryBuilder) error {
	kept, last := newHistory(maxLoadedVersions), uint64(0)
	for _, u := range l.Updates {
		last = max(last, u.Version)
	}
	err := forEachVersionRow(l.csvDir, func(v VersionRow) {
		kept.Add(v)
		if v.Version <= last {
			l.Commits = append(l.Commits, v)
		}
		t.addVersion(v)
	})
	l.Versions, l.Evaluated = kept.Rows()
	return err
}

func (l *Loaded) readUpdates(t *summaryBuilder) error {
	err := forEachCSVRow(l.csvDir, updatesFile, csvColumnsOf[UpdateRow](), KeptUpdates,
		func(u UpdateRow) { l.Updates = append(l.Updates, u) })
	if err != nil {
		return err
	}
	return forEachCSVRow(l.csvDir, updatesFile, updateOutcomeColumns, math.MaxInt, func(u updateOutcomeRow) {
		if _, seen := l.Reasons[u.Reason]; u.Reason != "" && (seen || len(l.Reasons) < maxRejectionReasons) {
			l.Reasons[u.Reason]++
		}
		t.addUpdate(u)
	})
}

// StoppedBy is the final stop reason of the run in dir, from its summary; empty if the run is in
// progress, was interrupted or killed, or failed.
func StoppedBy(dir string) (string, error) {
	s, found, err := ReadSummary(dir)
	if !found || s.StoppedBy == ending.Interrupt || s.StoppedBy == ending.Error {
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

// ReadSummary returns the summary of the run in dir; found is false if the run has not ended.
func ReadSummary(dir string) (s Summary, found bool, err error) {
	found, err = readSummary(filepath.Join(dir, summaryFile), &s)
	return s, found, err
}

// Setting returns the value of a config key, or "" if the key is not set.
func (l *Loaded) Setting(key string) string {
	for _, s := range l.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

// TrainsDuringTransfers reports whether the run had local.pipeline, or has used local.overlap.
func (l *Loaded) TrainsDuringTransfers() bool {
	isOn := func(key string) bool { return l.Setting(key) != "" && l.Setting(key) != "0" }
	if l.Setting("local.overlap") == "auto" {
		return l.Summary.OverlappedSteps > 0
	}
	return isOn("local.pipeline") || isOn("local.overlap")
}

// HasStepsBySpeed reports whether slow clients took fewer steps in a round.
func (l *Loaded) HasStepsBySpeed() bool {
	steps := l.Setting("local.steps_by_speed")
	return steps != "" && steps != "0" || l.Setting("local.shorten_slow_rounds") == "true"
}
