package launch

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"weir/cli/internal/delivery"
	"weir/service/bundle"
	"weir/trainer"
)

// The functions of this file run on a machine, in its folder of a launch. They send all that a prepared script has
// written there, since that folder is removed after the run.

// A script works in project/files. So its .. and ../.. are within the launch's folder, and arrive with these suffixes.
const (
	parentSuffix      = ".parent"
	grandparentSuffix = ".parent.parent"
)

// trainersFolder has the logs and the own folders of a worker's scripts.
const trainersFolder = "trainers"

// trainersAlias is the name in a transfer of a script's own file that is called like trainersFolder.
const trainersAlias = "trainers.weir-alias"

// ownNamePatterns match what weir itself puts into a launch's folder and into its project, beside the indexed files.
var ownNamePatterns = map[string]*regexp.Regexp{
	grandparentSuffix: regexp.MustCompile(`^(project|state|keys|alone|\.copies|nohup\.out|` +
		`(weir|site-packages|cluster\.yaml|keys\.tar)(\.new)?|` +
		`(node|worker)-\d+\.(pid|run|log|stopping))$`),
	parentSuffix: regexp.MustCompile(`^(files|\.(index|shared)\.json|\.unpacked|\.incoming)$`),
}

// ReadScripts returns the scripts in a machine's folder of a launch. Machines that share their home have one for all.
func ReadScripts(launchDir string) []delivery.Script {
	logs := map[string]string{}
	entries, _ := os.ReadDir(filepath.Join(launchDir, StateFolder)) // a machine may never have started
	for _, e := range entries {
		logs[e.Name()] = filepath.Join(launchDir, StateFolder, e.Name(), trainersFolder)
	}
	return delivery.ReadScripts(logs)
}

// writtenTree is a folder into which a script may have written.
type writtenTree struct {
	dir       string // on the machine
	fetched   string // in the transfer
	delivered string // in the run's folder
	indexed   string // its name in the project's index, if it is a part of the project
	ownNames  *regexp.Regexp
}

// listWrittenTrees returns the inner folders before those that contain them.
func listWrittenTrees(launchDir, worker string, clients []int) (trees []writtenTree) {
	fetched, project := path.Join(savedFilesFolder, worker), filepath.Join(launchDir, ProjectFolder)
	for _, client := range clients {
		own := path.Join(trainersFolder, fmt.Sprint(client, trainer.OwnFolderSuffix))
		dir := filepath.Join(launchDir, StateFolder, worker, own)
		trees = append(trees, writtenTree{dir: dir, fetched: path.Join(fetched, own), delivered: OutputFolder})
	}
	return append(trees,
		writtenTree{filepath.Join(project, bundle.FilesFolder), fetched, OutputFolder, bundle.FilesFolder, nil},
		writtenTree{project, fetched + parentSuffix, OutputFolder + parentSuffix, ".", ownNamePatterns[parentSuffix]},
		writtenTree{launchDir, fetched + grandparentSuffix, OutputFolder + grandparentSuffix, "", ownNamePatterns[grandparentSuffix]},
	)
}

// visitWritten calls visit for each file and link that the script has made or changed, and for each empty folder.
func (t writtenTree) visitWritten(index projectIndex, visit func(name string, info fs.FileInfo) error) error {
	return filepath.WalkDir(t.dir, func(file string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		name := filepath.ToSlash(strings.TrimPrefix(file, t.dir+string(filepath.Separator)))
		switch {
		case errors.Is(err, fs.ErrNotExist): // a running script may remove its files
			return nil
		case err != nil || file == t.dir:
			return err
		case entry.Name() == "__pycache__" || strings.HasPrefix(name, trainer.LockFilePrefix) ||
			t.ownNames != nil && t.ownNames.MatchString(name):
			if entry.IsDir() {
				return fs.SkipDir
			}
			return nil
		case t.indexed != "" && index[formatIndexKey(t.indexed, name)].Stamp == stampFile(info):
			return nil
		case info.Mode().IsRegular() || info.Mode()&fs.ModeSymlink != 0 || info.IsDir() && isEmptyFolder(file):
			return visit(name, info)
		}
		return nil
	})
}

func isEmptyFolder(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) == 0
}

// WriteScriptFiles archives what a worker's scripts have written, with the own folders of the given clients.
func WriteScriptFiles(w io.Writer, launchDir, worker string, clients []int) error {
	launchDir, err := filepath.Abs(launchDir)
	if err != nil {
		return err
	}
	trees, index := listWrittenTrees(launchDir, worker, clients), readIndex(filepath.Join(launchDir, ProjectFolder))
	if index != nil && worker != (Plan{}).NameWorker(0) { // on a shared file system, the first has that list too
		maps.Copy(index, readSharedIndex(filepath.Join(launchDir, ProjectFolder)))
	}
	files, links := map[string]string{}, newLinkList()
	for _, t := range trees {
		err = errors.Join(err, t.visitWritten(index, func(name string, info fs.FileInfo) (err error) {
			file, fetched := filepath.Join(t.dir, name), path.Join(t.fetched, name)
			if name == trainersFolder && t.indexed == bundle.FilesFolder {
				fetched = path.Join(t.fetched, trainersAlias)
			}
			for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) { // a checkpoint may be a folder, and be chosen by its time
				files[path.Join(t.fetched, dir)] = filepath.Join(t.dir, dir)
			}
			if info.Mode()&fs.ModeSymlink != 0 {
				var target string
				target, err = readDeliveredLink(trees, file, path.Join(t.delivered, name))
				links.addSymbolic(fetched, target)
			} else if info.IsDir() || !links.addIfKnown(fetched, info) {
				files[fetched] = file
			}
			return err
		}))
	}
	if err != nil {
		return err
	}
	s := newSender(w)
	if err := links.send(s, worker); err != nil {
		return err
	}
	return s.finish(files, true)
}

// readDeliveredLink returns the target that a link needs when it has the name delivered. A target outside of the launch's folder stays.
func readDeliveredLink(trees []writtenTree, link, delivered string) (string, error) {
	written, err := os.Readlink(link)
	target := written
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(link), target)
	}
	for _, t := range trees {
		resolved, _ := filepath.EvalSymlinks(t.dir) // a script knows its folder without the links of its home
		for _, dir := range []string{t.dir, resolved} {
			if name, outside := filepath.Rel(dir, target); err == nil && outside == nil && filepath.IsLocal(name) {
				return filepath.Rel(path.Dir(delivered), filepath.Join(t.delivered, name))
			}
		}
	}
	return target, err
}

// ListWrittenFiles returns the sizes of the files that a script has written into the working folder of a project.
func ListWrittenFiles(projectDir string) (map[string]int64, error) {
	sizes := map[string]int64{}
	tree := writtenTree{dir: filepath.Join(projectDir, bundle.FilesFolder), indexed: bundle.FilesFolder}
	return sizes, tree.visitWritten(readIndex(projectDir), func(name string, info fs.FileInfo) error {
		if !info.IsDir() {
			sizes[name] = info.Size()
		}
		return nil
	})
}
