package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"weir/config"
)

// The clients of a script that calls weir.prepare have no data of their own. So each slot of a machine is one client,
// which comes and goes with its machine. All scripts write the same files, of which a launch delivers one copy.

// OutputFolder has the files that a prepared script has written, in a fetched run.
const OutputFolder = "output"

// scriptResultFile is in the folder of a client whose script has come to the end of its training.
const scriptResultFile = "weir-script.json"

// CountSlots returns the number of clients that a prepared script has on the machines.
func CountSlots(machines []Machine) (count int) {
	for _, m := range machines {
		count += max(1, m.Slots)
	}
	return count
}

// AssignSlots returns the named workers with a client for each slot. Worker N runs on machine N.
func (p Plan) AssignSlots(machines []Machine, names []string) (workers []config.Worker) {
	for i := range machines {
		var own []uint32
		for id := CountSlots(machines[:i]); id < CountSlots(machines[:i+1]); id++ {
			own = append(own, uint32(id))
		}
		if slices.Contains(names, p.NameWorker(i)) {
			workers = append(workers, config.Worker{ID: p.NameWorker(i), Clients: config.NewClientIDs(own)})
		}
	}
	return workers
}

// Delivery names the script whose files a launch delivers.
type Delivery struct {
	Worker string
	Client int
	// IsComplete says that the script has seen every validation, and has kept what it knew of them.
	IsComplete bool
}

var scriptResultPattern = regexp.MustCompile(`(?m)^trainers/(\d+)\.files/.*"complete": (true|false)`)

// ChooseDelivery returns the first script that is complete, or else the first that has ended.
func (l *Launch) ChooseDelivery(ctx context.Context, b Backend) (chosen Delivery, isFound bool) {
	for _, w := range l.Plan.Workers {
		var out limitedBuffer
		const script = "grep -H complete trainers/*.files/" + scriptResultFile + " 2>/dev/null; true"
		_ = b.RunInWorkerFolder(ctx, w.ID, &out, script) // another may answer
		for _, found := range scriptResultPattern.FindAllStringSubmatch(string(out), -1) {
			client, _ := strconv.Atoi(found[1]) // an overflow names no client
			d := Delivery{w.ID, client, found[2] == "true"}
			if d.IsComplete {
				return d, true
			} else if !isFound {
				chosen, isFound = d, true
			}
		}
	}
	return chosen, isFound
}

// limitedBuffer keeps the beginning of what another machine prints.
type limitedBuffer []byte

func (b *limitedBuffer) Write(p []byte) (int, error) {
	const maxBytes = 1 << 20
	*b = append(*b, p[:min(len(p), maxBytes-len(*b))]...)
	return len(p), nil
}

// GatherOutput moves the script's fetched files into OutputFolder: those of its working folder, and its checkpoints.
func (d Delivery) GatherOutput(dir string) error {
	from, to := filepath.Join(dir, savedFilesFolder, d.Worker), filepath.Join(dir, OutputFolder)
	trainers := filepath.Join(from, "trainers")
	own := filepath.Join(trainers, fmt.Sprint(d.Client, ".files"))
	result := filepath.Join(own, scriptResultFile)
	if err := errors.Join(os.RemoveAll(result), mergeFolder(own, to, ""), mergeFolder(from, to, "trainers")); err != nil {
		return err
	}
	log := filepath.Join(trainers, fmt.Sprint(d.Client, ".log"))
	if _, missing := os.Stat(log); missing != nil {
		return nil //nolint:nilerr // a script may print nothing
	}
	return os.Link(log, FindScriptLog(dir))
}

// FindScriptLog returns the path of what the delivered script has printed, in a fetched run.
func FindScriptLog(dir string) string { return filepath.Join(dir, "script.log") }

// mergeFolder moves the entries of a folder into another, except one. An entry whose name is taken stays where it is.
func mergeFolder(from, to, except string) error {
	entries, _ := os.ReadDir(from) // a script may have written nothing
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		var err error
		switch info, missing := os.Lstat(target); {
		case e.Name() == except:
		case missing != nil:
			err = errors.Join(os.MkdirAll(to, 0o777), os.Rename(source, target))
		case info.IsDir() && e.IsDir():
			err = mergeFolder(source, target, "")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AloneCommand is a script that runs without weir.
type AloneCommand struct {
	Words, Env []string
	ResultFile string // the variable that names the file in which the script notes its result
}

// AloneRunner is a Backend that can run a script without weir, on a worker's machine and in a fresh copy of the project.
type AloneRunner interface {
	NameMachine(worker string) string
	// RunAlone returns the script's result file.
	RunAlone(ctx context.Context, worker string, c AloneCommand, output io.Writer) ([]byte, error)
}
