package worker

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
)

// folder identifies the owner of a worker's folder.
type folder struct {
	Run string // the run's id, once the worker has joined
	// Rules are those of the run. The folders of 0.1.0 and 0.2.0 lack them.
	Rules *ledger.Rules `json:",omitzero"`
	// Processes are the processes that have worked in the folder, the newest first. The folder is
	// locked, so they ran one after another. They let a leader tell a restarted worker from another
	// worker of the same name.
	Processes []string
}

// mostProcesses is the number of restarts without contact to a leader after which a worker must
// wait for a lease.
const mostProcesses = 16

func folderPath(dir string) string { return filepath.Join(dir, "worker.json") }

// readFolder reads the file of a worker's folder. An unreadable file is ignored.
func readFolder(dir string) (f folder) {
	if b, err := os.ReadFile(folderPath(dir)); err != nil || json.Unmarshal(b, &f) != nil {
		return folder{}
	}
	return f
}

// possibleRules returns the rules that the folder's run may have; of a new folder, the given ones.
func (f *folder) possibleRules(fresh ledger.Rules) []ledger.Rules {
	switch {
	case f.Rules != nil:
		return []ledger.Rules{*f.Rules}
	case f.Run != "":
		return releasedRules
	}
	return []ledger.Rules{fresh}
}

// recordRun records the run that the worker has joined.
func (f *folder) recordRun(dir, run string, rules ledger.Rules) error {
	if f.Run == run && f.Rules != nil {
		return nil
	}
	f.Run, f.Rules = run, &rules
	return f.write(dir)
}

// openFolder adds this process to the worker's folder.
func openFolder(dir, process string) (folder, error) {
	f := readFolder(dir)
	f.Processes = append([]string{process}, f.Processes[:min(len(f.Processes), mostProcesses)]...)
	return f, f.write(dir)
}

func (f *folder) write(dir string) error {
	return atomicfile.SwapBytes(folderPath(dir), protocol.Encode(f))
}

// newProcess returns a unique name for this process: machine and process id for people, whom
// protocol.Place shows them, and a random number.
func newProcess() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	random := make([]byte, 6)
	rand.Read(random) //nolint:errcheck // never fails
	return fmt.Sprintf("%s-%d-%s", transport.Token(host), os.Getpid(), hex.EncodeToString(random))
}
