package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/local"
	"weir/config"
	"weir/record"
	"weir/service/bundle"
)

// The functions of this file run where a process has its files: in its pod, on its machine, or on a shared file system.

// WriteResults archives the results in the folder of a node or a worker, without its raft log or
// pending updates. With projectDir, it adds the files that the trainer has written there.
func WriteResults(w io.Writer, id, dir, projectDir string, isPrivate bool) error {
	return writeResults(w, id, dir, projectDir, isPrivate, nil, ".kept/")
}

// WriteResultsWithoutFiles is WriteResults for a worker whose scripts have written the same files as another's.
func WriteResultsWithoutFiles(w io.Writer, id, dir string) error {
	return writeResults(w, id, dir, "", false, nil, ".kept/", ".files/")
}

// WriteResultsWithoutModels is WriteResults for a node whose models are those of another.
func WriteResultsWithoutModels(w io.Writer, id, dir string) error {
	return writeResults(w, id, dir, "", true, func(name string, _ fs.FileInfo) bool { return path.Ext(name) != ".safetensors" })
}

// writeResults leaves out the trainers' folders with the given suffixes. isWanted selects among the other files, as in addTree.
func writeResults(
	w io.Writer, id, dir, projectDir string, isPrivate bool, isWanted func(string, fs.FileInfo) bool, leftOut ...string,
) error {
	files, folders := map[string]string{}, []string{"run", "interim", record.ExportFolder}
	var err error
	if hasPublicLedger(dir) {
		folders = append(folders, local.LedgerFolder)
	}
	if !isPrivate {
		folders = append(folders, "clients", "models")
		err = addTree(files, path.Join(savedFilesFolder, id, "trainers"), filepath.Join(dir, "trainers"),
			func(name string, _ fs.FileInfo) bool {
				return !slices.ContainsFunc(leftOut, func(suffix string) bool { return strings.Contains(name, suffix) })
			})
	}
	if projectDir != "" {
		err = errors.Join(err, addSavedFiles(files, id, projectDir, isPrivate))
	}
	for _, name := range folders {
		err = errors.Join(err, addTree(files, path.Join(local.FetchedFolder, id, name), filepath.Join(dir, name), isWanted))
	}
	findings := filepath.Join(dir, record.WorkerFindingsFile)
	if _, missing := os.Stat(findings); missing == nil {
		files[path.Join(local.FetchedFolder, id, record.WorkerFindingsFile)] = findings
	}
	s := newSender(w)
	if err == nil && !isPrivate {
		err = sendUnfinishedStates(s, id, dir)
	}
	if err != nil {
		return err
	}
	return s.finish(files, true)
}

// hasPublicLedger reports whether a node has recorded a log that may leave it. With privacy.kind client, the log
// holds the keys of the noise.
func hasPublicLedger(dir string) bool {
	text, err := config.ReadFile(filepath.Join(dir, "run", record.ConfigFile))
	return err == nil && !strings.Contains(string(text), "kind: client")
}

// WriteFolder archives a folder.
func WriteFolder(w io.Writer, dir string) error {
	files := map[string]string{}
	if err := addTree(files, "", dir, nil); err != nil {
		return err
	}
	return newSender(w).finish(files, false)
}

// hasFinishedRecord reports whether the node of a folder has written its whole record.
func hasFinishedRecord(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "run", record.ReportFile))
	return err == nil
}

// AwaitRecord gives the node of a folder some time to write its record: the workers end first.
func AwaitRecord(ctx context.Context, dir string, timeout time.Duration) {
	for deadline := time.Now().Add(timeout); !hasFinishedRecord(dir) && time.Now().Before(deadline); {
		if AwaitDelay(ctx, SignalPollInterval) != nil {
			return
		}
	}
}

// HandOverClients archives the files of clients for their next worker: state, pending updates and privacy
// account. The files stay, so that an interrupted move can be repeated.
func HandOverClients(w io.Writer, dir string, clients config.ClientIDs) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a worker that never started has nothing
		return err
	}
	files := map[string]string{}
	for _, e := range entries {
		var id uint32
		if _, err := fmt.Sscanf(e.Name(), "client-%d.", &id); err == nil && clients.Has(id) {
			files[e.Name()] = filepath.Join(dir, e.Name())
		}
	}
	for id := range clients.All() { // what a script keeps besides client.state
		for _, name := range []string{fmt.Sprintf("trainers/%d.kept", id), fmt.Sprintf("trainers/%d.files", id)} {
			if err := addTree(files, name, filepath.Join(dir, name), nil); err != nil {
				return err
			}
		}
	}
	return newSender(w).finish(files, false)
}

// WriteOrigin notes where the processes have the project, so that the fetched config refers to the
// files on this machine.
func (l *Launch) WriteOrigin(dir, owner, projectDir string) error {
	if l.StartModel != "" {
		if err := WritePathOrigin(dir, owner+"-model", path.Join(projectDir, bundle.StartModelFile), l.StartModel); err != nil {
			return err
		}
	}
	return WritePathOrigin(dir, owner, path.Join(projectDir, bundle.FilesFolder), l.Source)
}

// WritePathOrigin notes, under a name, that the path there on the cluster is a copy of the path here.
func WritePathOrigin(dir, name, there, here string) error {
	if err := os.MkdirAll(filepath.Join(dir, local.FetchedFolder), 0o777); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, local.FetchedFolder, name+".origin"), []byte(there+"\n"+here+"\n"), 0o666)
}

// RecordTimeouts say how long a node may take for its record, after the workers have ended.
var RecordTimeouts = map[Stage]time.Duration{Failed: 3 * time.Second, Finished: 5 * time.Minute}

// WriteSavedFiles archives the files that trainers have written into a project which they share.
func WriteSavedFiles(w io.Writer, projectDir string, isPrivate bool) error {
	saved := map[string]string{}
	if err := addSavedFiles(saved, ProjectFolder, projectDir, isPrivate); err != nil {
		return err
	}
	return newSender(w).finish(saved, true)
}
