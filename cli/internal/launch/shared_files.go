package launch

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/service/bundle"
)

// Under torchrun, the ranks usually share a file system, and all resume from the checkpoint of rank 0. So before a new job,
// every machine gets the files that the script has written on the first. These functions run in a machine's folder of a launch.

// sharedIndexFile lists the files that a machine has got in that way, which are not its own.
const sharedIndexFile = ".shared.json"

// GiveFiles archives the files that the script has written into its working folder. A link to a file becomes a copy.
func GiveFiles(w io.Writer) error {
	written, err := ListWrittenFiles(ProjectFolder)
	files := map[string]string{}
	for name := range written {
		file := filepath.Join(ProjectFolder, bundle.FilesFolder, name)
		if info, missing := os.Stat(file); missing == nil && info.Mode().IsRegular() {
			files[path.Join(savedFilesFolder, name)] = file // the files of this folder keep their times
		}
	}
	if err != nil {
		return err
	}
	return newSender(w).finish(files, false)
}

// TakeFiles extracts the archive of GiveFiles.
func TakeFiles(r io.Reader) error {
	staging := filepath.Join(ProjectFolder, stagingFolder)
	if err := errors.Join(os.RemoveAll(staging), ExtractArchive(r, staging)); err != nil {
		return err
	}
	defer os.RemoveAll(staging) //nolint:errcheck // the next use removes it first
	received, index := filepath.Join(staging, savedFilesFolder), readSharedIndex(ProjectFolder)
	if _, missing := os.Stat(received); missing != nil {
		return nil //nolint:nilerr // the script has written nothing yet
	}
	err := writtenTree{dir: received}.visitWritten(nil, func(name string, info fs.FileInfo) error {
		index[formatIndexKey(bundle.FilesFolder, name)] = indexEntry{Stamp: stampFile(info)}
		return nil
	})
	text, jsonErr := json.Marshal(index)
	return errors.Join(err, jsonErr, moveEntries(received, filepath.Join(ProjectFolder, bundle.FilesFolder)),
		atomicfile.WriteBytes(filepath.Join(ProjectFolder, sharedIndexFile), text))
}

func readSharedIndex(projectDir string) projectIndex {
	index := projectIndex{}
	if text, err := os.ReadFile(filepath.Join(projectDir, sharedIndexFile)); err == nil {
		_ = json.Unmarshal(text, &index) // without it, copies are fetched needlessly
	}
	return index
}
