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

// folderInfo is the content of worker.json, which ties a worker's folder to a run.
type folderInfo struct {
	Run string // the run's id, once the worker has joined
	// Rules is the run's semantics version. The folders of 0.1.0 and 0.2.0 lack it.
	Rules *ledger.Rules `json:",omitzero"`
	// Processes lists the processes that have used the folder, newest first. The folder is locked,
	// so they ran one after another. The list lets a leader tell a restarted worker from another
	// worker with the same name.
	Processes []string
	// Config is the run's config, and Stopped says why the run has ended, once the worker has done all
	// its work for it. Folders of 0.4.0 and earlier lack both.
	Config  string `json:",omitempty"`
	Stopped string `json:",omitempty"`
}

// maxRememberedProcessIDs limits folderInfo.Processes. A worker that restarts more often without
// reaching a leader must wait for its old lease to expire.
const maxRememberedProcessIDs = 16

func folderInfoPath(dir string) string { return filepath.Join(dir, "worker.json") }

// readFolderInfo reads worker.json. An unreadable file counts as empty.
func readFolderInfo(dir string) (f folderInfo) {
	if b, err := os.ReadFile(folderInfoPath(dir)); err != nil || json.Unmarshal(b, &f) != nil {
		return folderInfo{}
	}
	return f
}

// possibleRules returns the semantics versions that the folder's run may have; fresh if it is new.
func (f *folderInfo) possibleRules(fresh ledger.Rules) []ledger.Rules {
	switch {
	case f.Rules != nil:
		return []ledger.Rules{*f.Rules}
	case f.Run != "":
		return releasedRules
	}
	return []ledger.Rules{fresh}
}

// recordRun records the run that the worker has joined.
func (f *folderInfo) recordRun(dir, run string, rules ledger.Rules, configYAML string) error {
	if f.Run == run && f.Rules != nil && *f.Rules == rules && f.Config == configYAML && f.Stopped == "" {
		return nil
	}
	if f.Config != configYAML {
		if err := f.forgetFinishedScripts(dir); err != nil {
			return err
		}
	}
	f.Run, f.Rules, f.Config, f.Stopped = run, &rules, configYAML, ""
	return f.write(dir)
}

// recordEnd records why the run has ended.
func (f *folderInfo) recordEnd(dir, stopped string) error {
	f.Stopped = stopped
	return f.write(dir)
}

// registerProcess records this process in worker.json, and returns the file's content.
func registerProcess(dir, process string) (folderInfo, error) {
	f := readFolderInfo(dir)
	f.Processes = append([]string{process}, f.Processes[:min(len(f.Processes), maxRememberedProcessIDs)]...)
	return f, f.write(dir)
}

func (f *folderInfo) write(dir string) error {
	return atomicfile.WriteBytesNoSync(folderInfoPath(dir), protocol.Encode(f))
}

// newProcessID returns a unique ID for this process: host name, process ID and a random number.
// protocol.Place shows the first two to users.
func newProcessID() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	random := make([]byte, 6)
	rand.Read(random) //nolint:errcheck // never fails
	return fmt.Sprintf("%s-%d-%s", transport.Token(host), os.Getpid(), hex.EncodeToString(random))
}
