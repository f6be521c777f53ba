package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/internal/delivery"
	"weir/record"
	"weir/trainer"
)

// OutputFolder has the files that a prepared script has written, in a fetched run.
const OutputFolder = "output"

// OutputFolders have what the script has written into its working folder, into .. and into ../..
var OutputFolders = []string{OutputFolder, OutputFolder + parentSuffix, OutputFolder + grandparentSuffix}

const scriptLogFile = "script.log"

// FindScriptLog returns the path of what the delivered script has printed, in a fetched run.
func FindScriptLog(dir string) string { return filepath.Join(dir, scriptLogFile) }

// GatherOutput moves a script's fetched files into OutputFolders, and notes that they are the run's result.
func GatherOutput(dir string, s delivery.Script) error {
	if s.Worker == "" {
		return s.Write(dir)
	}
	from, to := filepath.Join(dir, savedFilesFolder, s.Worker), filepath.Join(dir, OutputFolder)
	trainers := filepath.Join(from, trainersFolder)
	own := filepath.Join(trainers, fmt.Sprint(s.Client, trainer.OwnFolderSuffix))
	err := errors.Join(
		mergeFolder(from, to, func(name string) bool { return name == trainersFolder }),
		mergeFolder(trainers, filepath.Join(to, trainersFolder), trainer.IsOwnEntry), // a script may have a folder of that name too
	)
	if _, missing := os.Lstat(filepath.Join(to, trainersAlias)); missing == nil {
		err = errors.Join(err, os.Rename(filepath.Join(to, trainersAlias), filepath.Join(to, trainersFolder)))
	}
	entries, _ := os.ReadDir(own) // a script's own loop writes nothing there
	for _, e := range entries {
		if _, missing := os.Lstat(filepath.Join(to, e.Name())); missing != nil && e.Name() != trainer.ScriptResultFile {
			s.AddedOutput = append(s.AddedOutput, e.Name())
		}
	}
	err = errors.Join(err,
		mergeFolder(own, to, func(name string) bool { return name == trainer.ScriptResultFile }),
		mergeFolder(from+parentSuffix, to+parentSuffix, nil),
		mergeFolder(from+grandparentSuffix, to+grandparentSuffix, nil),
	)
	log := filepath.Join(trainers, fmt.Sprint(s.Client, ".log"))
	if _, missing := os.Stat(log); missing == nil {
		err = errors.Join(err, os.Link(log, FindScriptLog(dir)))
	}
	if err != nil {
		return err
	}
	return s.Write(dir)
}

// GatherJobOutput is GatherOutput for a script for torchrun, whose ranks all must have ended well. It joins the working folders of
// the machines, as a shared file system would. Of files with one name the first machine's counts, and the others stay where they are.
func GatherJobOutput(dir string, scripts []delivery.Script, machines int) error {
	slices.SortFunc(scripts, func(a, b delivery.Script) int { return a.Client - b.Client })
	if len(scripts) < machines || slices.ContainsFunc(scripts, func(s delivery.Script) bool { return !s.HasEndedWell() }) {
		return errors.Join(os.MkdirAll(dir, 0o777), delivery.Script{}.Write(dir))
	}
	err := GatherOutput(dir, scripts[0])
	for _, s := range scripts[1:] {
		from, to := filepath.Join(dir, savedFilesFolder, s.Worker), filepath.Join(dir, OutputFolder)
		err = errors.Join(err, mergeFolder(from, to, func(name string) bool { return name == trainersFolder }),
			mergeFolder(from+parentSuffix, to+parentSuffix, nil), mergeFolder(from+grandparentSuffix, to+grandparentSuffix, nil))
	}
	return err
}

// mergeFolder moves the entries of a folder into another, except those that stay, which may be nil. So does an entry whose name is taken.
func mergeFolder(from, to string, stays func(name string) bool) error {
	if info, missing := os.Lstat(from); missing != nil || !info.IsDir() {
		return nil //nolint:nilerr // a script may have written nothing
	}
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		source, target := filepath.Join(from, e.Name()), filepath.Join(to, e.Name())
		switch info, missing := os.Lstat(target); {
		case err != nil || stays != nil && stays(e.Name()):
		case missing != nil:
			err = errors.Join(os.MkdirAll(to, 0o777), os.Rename(source, target))
		case info.IsDir():
			err = mergeFolder(source, target, nil)
		}
	}
	return err
}

// SettleOutput prepares a run's folder for what another fetch has brought into incoming. The better of two deliveries
// is the result. The files of two scripts are never mixed, and only a whole delivery drops earlier copies.
func SettleOutput(incoming, dir string) (err error) {
	next, isDecided := delivery.Read(incoming)
	earlier, wasDecided := delivery.Read(dir)
	_, isGone := os.Stat(filepath.Join(dir, OutputFolder))
	if next.IsWhole() {
		if err := removeEarlierCopies(dir); err != nil {
			return err
		}
	}
	switch {
	case !wasDecided || isGone != nil:
	case !isDecided || delivery.Compare(earlier, next) < 0:
		err = errors.Join(setOutputAside(incoming, next), earlier.Write(incoming))
	case earlier.Worker != next.Worker:
		err = setOutputAside(dir, earlier)
	}
	for _, name := range append(slices.Clone(OutputFolders), savedFilesFolder) {
		err = errors.Join(err, removeReplacedLinks(filepath.Join(incoming, name), filepath.Join(dir, name)))
	}
	return err
}

// removeEarlierCopies removes what fetches before the end of the run have brought of the scripts' files, since a
// reader could take those older checkpoints for the result. The scripts' logs stay.
func removeEarlierCopies(dir string) (err error) {
	root := filepath.Join(dir, savedFilesFolder)
	_ = walkFolder(root, func(name string, entry fs.DirEntry, missing error) error { // a first fetch has no such folder
		parts := strings.Split(name, "/") // the worker, trainersFolder, an entry of a trainer
		switch {
		case missing != nil || len(parts) == 1 || len(parts) == 2 && parts[1] == trainersFolder:
			return nil
		case len(parts) == 2 || !trainer.IsOwnEntry(parts[2]) || strings.HasSuffix(name, trainer.OwnFolderSuffix):
			err = errors.Join(err, os.RemoveAll(filepath.Join(root, name)))
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return err
}

// setOutputAside moves a delivery back among the files of its worker.
func setOutputAside(dir string, s delivery.Script) error {
	err := os.RemoveAll(FindScriptLog(dir))
	for _, name := range OutputFolders {
		from, to := filepath.Join(dir, name), filepath.Join(dir, savedFilesFolder, s.Worker+name[len(OutputFolder):])
		if err == nil {
			err = mergeFolder(from, to, nil)
		}
		if err == nil {
			err = os.RemoveAll(from) // the rest has arrived twice
		}
	}
	return err
}

// removeReplacedLinks removes each symbolic link below dir in whose place incoming has a folder, since its
// files would be moved through the link.
func removeReplacedLinks(incoming, dir string) error {
	return walkFolder(incoming, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." || !entry.IsDir() {
			return nil //nolint:nilerr // a folder that has not arrived replaces nothing
		}
		if info, missing := os.Lstat(filepath.Join(dir, name)); missing == nil && info.Mode()&fs.ModeSymlink != 0 {
			return os.Remove(filepath.Join(dir, name))
		}
		return nil
	})
}

// ListDeliveredFiles returns the sizes of the files in OutputFolder that the script has written into its working folder.
func ListDeliveredFiles(dir string, s delivery.Script) map[string]int64 {
	sizes := map[string]int64{}
	_ = writtenTree{dir: filepath.Join(dir, OutputFolder)}.visitWritten(nil, func(name string, info fs.FileInfo) error { // it has arrived
		isAdded := slices.ContainsFunc(s.AddedOutput, func(added string) bool {
			return name == added || strings.HasPrefix(name, added+"/")
		})
		if !isAdded && !info.IsDir() {
			sizes[name] = info.Size()
		}
		return nil
	})
	return sizes
}

// ForgetFetchedJob removes from a run's folder how an earlier job for DDP has ended. A later fetch may not replace that.
func ForgetFetchedJob(dir string) error {
	err := record.RemoveSummary(dir)
	for _, s := range ReadFetchedScripts(dir, false) {
		trainer.ForgetExit(filepath.Join(dir, savedFilesFolder, s.Worker, trainersFolder), s.Client)
	}
	return err
}

// ReadFetchedScripts returns the scripts of a fetched run whose back end has brought the files of all workers.
func ReadFetchedScripts(dir string, shareFolder bool) (scripts []delivery.Script) {
	all := map[string]string{}
	entries, _ := os.ReadDir(filepath.Join(dir, savedFilesFolder)) // a private run has no such folder
	for _, e := range entries {
		all[e.Name()] = filepath.Join(dir, savedFilesFolder, e.Name(), trainersFolder)
		scripts = append(scripts, delivery.ReadScripts(map[string]string{e.Name(): all[e.Name()]})...)
	}
	if shareFolder {
		return delivery.ReadScripts(all)
	}
	return scripts
}
