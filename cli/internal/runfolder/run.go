package runfolder

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/finding"
	"weir/record"
)

// Run is a run in a folder on this machine: new, resumed, or finished and being summarised.
type Run struct {
	Config       config.Config
	Dir          string
	RerunCommand string          // the command line that runs the config again
	DataFlag     string          // the --data flag for follow-up commands, or ""
	folderLock   *dirlock.Folder // this process's lock on dir
	Record       *record.Run
	resumed      bool
	storedStop   config.Stop    // of the folder's config, before a resume has changed it
	rateNotice   string         // describes the learning rate with which the run resumes, if that was set
	InSweep      bool           // the run is part of a sweep
	FlowerServer *flower.Server // the live ServerApp of a Flower app, or nil
	CallerCode   CallerCode
	Shown        finding.Shown // the findings that the terminal has shown during the run
}

// LoadFinished returns the Run for the record of a finished run.
func LoadFinished(l *record.Loaded) (*Run, error) {
	command, path := "up", filepath.Join(l.Dir, record.ConfigFile)
	if l.Summary.Kind == "sim" {
		command = "sim"
	}
	cfg, err := config.Load(path, nil)
	return &Run{Config: cfg, Dir: l.Dir, RerunCommand: display.FormatCommand(command, path, nil)}, err
}

// Create creates and locks the folder of a new run: out, or else the next of NAME-1,
// NAME-2, ... in parent. Runs that start at the same time get different folders.
func Create(out, parent, name string) (*dirlock.Folder, error) {
	if out != "" {
		folder, err := dirlock.Lock(out)
		if errors.Is(err, dirlock.ErrLocked) || errors.Is(err, syscall.ENOTDIR) {
			return nil, console.Usagef("--out %v: choose another", err)
		}
		return folder, err
	}
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, err
	}
	for {
		dir, err := NextRunFolder(parent, name)
		if err != nil {
			return nil, err
		}
		if err := os.Mkdir(dir, 0o777); errors.Is(err, os.ErrExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		folder, err := dirlock.Lock(dir)
		if !errors.Is(err, dirlock.ErrLocked) { // a run with --out of the same name may have locked it first
			return folder, err
		}
	}
}

// DefaultParent holds the folders of runs without --out.
const DefaultParent = "runs"

// ConvertName returns a run's name as its folder spells it.
func ConvertName(name string) string { return strings.NewReplacer("/", "_", `\`, "_").Replace(name) }

// NextRunFolder returns parent/name-N, where N is one more than the highest number in use.
func NextRunFolder(parent, name string) (string, error) {
	entries, err := os.ReadDir(parent)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	last := 0
	for _, e := range entries {
		if n, ok := parseFolderNumber(e.Name(), name); ok {
			last = max(last, n)
		}
	}
	return filepath.Join(parent, ConvertName(name)+"-"+strconv.Itoa(last+1)), nil
}

// parseFolderNumber returns the N of a folder called name-N.
func parseFolderNumber(folder, name string) (int, bool) {
	if name = ConvertName(name); len(folder) <= len(name)+1 || folder[:len(name)+1] != name+"-" {
		return 0, false
	}
	n, err := strconv.Atoi(folder[len(name)+1:])
	return n, err == nil && n > 0
}

// ListEarlierRuns lists the sibling folders of dir with the same name and a lower number, in order.
func ListEarlierRuns(dir, name string) []string {
	parent := filepath.Dir(dir)
	own, ok := parseFolderNumber(filepath.Base(dir), name)
	entries, err := os.ReadDir(parent)
	if !ok || err != nil {
		return nil
	}
	var numbers []int
	for _, e := range entries {
		if n, ok := parseFolderNumber(e.Name(), name); ok && n < own {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	folders := make([]string, len(numbers))
	for i, n := range numbers {
		folders[i] = filepath.Join(parent, name+"-"+strconv.Itoa(n))
	}
	return folders
}

// Begin creates the record of a new run in its folder.
func Begin(cfg config.Config, folder *dirlock.Folder) (*Run, error) {
	rec, err := record.Create(folder.Dir, cfg.WrittenForSimulation())
	if errors.Is(err, record.ErrHoldsRun) {
		err = console.Usagef("%v", err)
	}
	if err != nil {
		return nil, errors.Join(err, folder.Remove())
	}
	if err := (FileDigests{}).Save(folder.Dir, cfg); err != nil {
		return nil, errors.Join(err, rec.Abandon(), folder.Remove())
	}
	return &Run{Config: cfg, Dir: folder.Dir, folderLock: folder, Record: rec}, nil
}

// Resume reopens the record of a simulation.
func Resume(dir string, sets Steering) (*Run, error) {
	path := filepath.Join(dir, "config.yaml")
	cfg, notice, err := sets.LoadConfig(path, dir)
	if err != nil {
		return nil, err
	}
	if cfg.Problem.IsDDP() {
		return nil, console.Usagef("--resume %s: a script for torchrun resumes from its own checkpoint: repeat weir run", dir)
	}
	if record.OnCluster(dir) {
		return nil, console.Usagef("--resume %s: this is the run of a cluster: weir up --resume %s", dir, dir)
	}
	folder, err := LockForResume(dir, cfg, sets)
	if err != nil {
		return nil, err
	}
	stored, _ := config.ReadFile(path)     // it was just loaded
	storedStop, _ := config.StopOf(stored) //nolint:errcheck // as above
	rec, err := record.Reopen(dir)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	if len(sets) > 0 {
		rec.Config = cfg.WrittenForSimulation()
	}
	return &Run{Config: cfg, Dir: dir, folderLock: folder, Record: rec, resumed: true, storedStop: storedStop, rateNotice: notice}, nil
}
