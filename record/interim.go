package record

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"weir/internal/atomicfile"
	"weir/internal/build"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/internal/json"
)

// An interim result is the model and the summary of a run that has not finished. A node saves it as
// interim/VERSION/ in its folder, so that the model survives a run that can never finish. It stays
// outside the record, where a summary means that the run is over.
const interimResultFolder = "interim"

// ResultFiles are the files of a final or an interim result: the model, and then the summary.
var ResultFiles = [2]string{modelFile, summaryFile}

// Interim is an interim result that is ready to be saved.
type Interim struct {
	model   Model
	version uint64
	digest  string
	summary []byte
}

// NewInterim encodes the summary at once, so that the run may change it. The model's parameters
// must stay unchanged until Save has returned.
func NewInterim(s Summary, m Model) (*Interim, error) {
	s.Build, s.StoppedBy = build.Version(), ending.Interrupt
	s.AddFindings(finding.New(finding.InterimModel, finding.Evidence{"version": s.Versions}))
	text, err := json.MarshalIndent(s)
	return &Interim{model: m, version: s.Versions, digest: s.ModelDigest, summary: text}, err
}

// Save replaces the interim result in a node's folder. Model and summary appear together, by one
// rename, and the previous result is removed only afterwards.
func (r *Interim) Save(nodeDir string) error {
	parent, name := filepath.Join(nodeDir, interimResultFolder), strconv.FormatUint(r.version, 10)
	partial := filepath.Join(parent, ".partial")
	err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o777))
	if err == nil {
		err = r.model.writeFinalModel(filepath.Join(partial, modelFile), r.digest)
	}
	if err == nil {
		err = atomicfile.WriteBytes(filepath.Join(partial, summaryFile), r.summary)
	}
	if err == nil {
		err = os.Rename(partial, filepath.Join(parent, name))
	}
	if err == nil {
		err = atomicfile.SyncDir(parent)
	}
	if err != nil {
		return fmt.Errorf("saving the model of version %d: %w", r.version, errors.Join(err, os.RemoveAll(partial)))
	}
	entries, err := os.ReadDir(parent)
	for _, e := range entries {
		if e.Name() != name {
			err = errors.Join(err, os.RemoveAll(filepath.Join(parent, e.Name())))
		}
	}
	return err
}

// FindInterim returns the folder and the version of the newest interim result in the folders of
// nodes. The version is 0 if there is none.
func FindInterim(nodeDirs ...string) (dir string, version uint64) {
	for _, nodeDir := range nodeDirs {
		entries, _ := os.ReadDir(filepath.Join(nodeDir, interimResultFolder)) // an unreadable folder counts as empty
		for _, e := range entries {
			if v, err := strconv.ParseUint(e.Name(), 10, 64); err == nil && v > version {
				dir, version = filepath.Join(nodeDir, interimResultFolder, e.Name()), v
			}
		}
	}
	return dir, version
}

// RemoveInterim removes a node's interim result, once the final result is on disk.
func RemoveInterim(nodeDir string) error {
	return os.RemoveAll(filepath.Join(nodeDir, interimResultFolder))
}

// NodeFolders lists the folders of the nodes of an unfinished run of weir up.
func NodeFolders(dir string) (folders []string) {
	nodes, _ := os.ReadDir(filepath.Join(dir, clusterNodesFolder)) // an unreadable folder counts as empty
	for _, n := range nodes {
		folders = append(folders, filepath.Join(dir, clusterNodesFolder, n.Name()))
	}
	return folders
}

// PublishInterim makes the newest interim model of the nodes of weir up the model of the run in dir,
// if there is one. The summary stays with the node, since it would mean that the run is over.
func PublishInterim(dir string) error {
	interim, version := FindInterim(NodeFolders(dir)...)
	if version == 0 {
		return nil
	}
	from, partial := filepath.Join(interim, modelFile), filepath.Join(dir, "."+modelFile)
	err := os.RemoveAll(partial)
	if err == nil && os.Link(from, partial) != nil { // the file system has no hard links
		err = atomicfile.Copy(from, partial, 0o777)
	}
	if err == nil {
		// Renaming onto a link to the same file leaves both.
		err = errors.Join(os.Rename(partial, filepath.Join(dir, modelFile)), os.RemoveAll(partial))
	}
	if err == nil && hasModelConfig(interim) {
		err = ExtractModelConfig(dir)
	}
	if err != nil {
		return fmt.Errorf("the model of version %d stays in %s: %w", version, interim, err)
	}
	return nil
}
