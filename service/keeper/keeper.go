// Package keeper supervises one detached process for each run on a machine. The processes outlive
// the server or agent that started them.
//
// A run's process has its own session, and holds a lock on the run's log file through its standard
// output. The next Keeper can therefore tell at any moment whether the process is still running. A
// Keeper has no control goroutine: its caller's reconcile loop repeatedly states what should run.
// Package supervise decides whether and when a process is restarted.
package keeper

import (
	"os"
	"path/filepath"
	"strconv"
	"time"
)

const (
	// LogsFolder is the subfolder of a run's folder that holds the logs.
	LogsFolder = "logs"

	stopPollInterval = 100 * time.Millisecond

	runsFolder = "runs"
	pidFile    = ".pid" // created before the start, removed after the exit
)

// Keeper supervises the run processes of a machine. It is not safe for concurrent use.
type Keeper struct {
	Builds []string // the builds that the Keeper can start, the current one first

	dir       string
	logName   string // file name of each run's log
	wake      chan<- struct{}
	processes map[uint64]*Process
}

// Open returns the Keeper for the runs in a member's folder, and adopts the processes that earlier
// Keepers started. It saves a copy of this binary. When a process exits, the Keeper does a
// non-blocking send on wake.
func Open(dir, name string, wake chan<- struct{}) (*Keeper, error) {
	k := &Keeper{dir: dir, logName: name + ".log", wake: wake, processes: map[uint64]*Process{}}
	for _, number := range RunsWithFile(dir, pidFile) {
		k.Process(number)
	}
	return k, k.updateBuilds()
}

// RunFolder returns the folder of a run within the member's folder dir.
func RunFolder(dir string, run uint64) string {
	return filepath.Join(dir, runsFolder, strconv.FormatUint(run, 10))
}

// RunsWithFile lists the runs in a member's folder whose own folder contains the given file.
func RunsWithFile(dir, file string) (runs []uint64) {
	entries, _ := os.ReadDir(filepath.Join(dir, runsFolder)) //nolint:errcheck // a missing folder means no runs
	for _, e := range entries {
		if number, err := strconv.ParseUint(e.Name(), 10, 64); err == nil {
			if _, err := os.Stat(filepath.Join(RunFolder(dir, number), file)); err == nil {
				runs = append(runs, number)
			}
		}
	}
	return runs
}

// MayBeAlive reports whether a Keeper has started a run's process and has not yet seen it end. Any
// goroutine may call it.
func MayBeAlive(dir string, run uint64) bool {
	_, err := os.Stat(filepath.Join(RunFolder(dir, run), pidFile))
	return err == nil
}

// Process returns the process of a run, after polling its state.
func (k *Keeper) Process(run uint64) *Process {
	p := k.processes[run]
	if p == nil {
		p = &Process{Dir: RunFolder(k.dir, run), keeper: k, Alive: true} // assumed alive until polled
		p.restartPolicy.FailureWindow = crashLoopUptimeThreshold
		k.processes[run] = p
	}
	p.poll()
	return p
}

// HasProcess reports whether the Keeper tracks a process for the run, which may still be running.
func (k *Keeper) HasProcess(run uint64) bool { return k.processes[run] != nil }

// CountAlive returns the number of processes that were running when they were last polled.
func (k *Keeper) CountAlive() (n int) {
	for _, p := range k.processes {
		if p.Alive {
			n++
		}
	}
	return n
}

// StopOthers asks the processes of all runs except the wanted ones to stop, and returns the runs
// whose process has exited by now.
func (k *Keeper) StopOthers(wanted map[uint64]bool) (gone []uint64) {
	for run := range k.processes {
		if wanted[run] {
			continue
		}
		if p := k.Process(run); p.Stop() {
			os.Remove(filepath.Join(p.Dir, pidFile)) //nolint:errcheck // a leftover file only makes the next Keeper poll again
			delete(k.processes, run)
			gone = append(gone, run)
		}
	}
	return gone
}

// StopAll stops all processes, and waits until they have exited.
func (k *Keeper) StopAll() {
	for k.StopOthers(nil); len(k.processes) > 0; k.StopOthers(nil) {
		time.Sleep(stopPollInterval)
	}
}
