package launch

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"weir/internal/atomicfile"
	"weir/service/bundle"
	"weir/trainer"
)

const (
	// PartPrefix begins the names of the files into which a project is split.
	PartPrefix = "part-"
	// UnpackedMarker exists in a project's folder once that is complete. It has the archive's digest.
	UnpackedMarker = ".unpacked"
	// savedFilesFolder is the part of a fetched run folder that has each worker's own files.
	savedFilesFolder = "files"
	// withheldSuffix ends an empty file in savedFilesFolder that stands for the files of a private run.
	withheldSuffix = ".withheld"
)

// UnpackProject extracts the project whose parts lie in partsDir, unless dir has it already.
func UnpackProject(partsDir, dir string) error {
	parts, err := filepath.Glob(filepath.Join(partsDir, PartPrefix+"*"))
	var packed []byte
	for _, part := range parts {
		b, readErr := os.ReadFile(part)
		packed, err = append(packed, b...), errors.Join(err, readErr)
	}
	if err != nil {
		return err
	}
	old, _ := os.ReadFile(filepath.Join(dir, UnpackedMarker)) // the marker is missing at the first start
	if bytes.Equal(old, fmt.Appendf(nil, "%x", sha256.Sum256(packed))) {
		return nil
	}
	return ReceiveProject(bytes.NewReader(packed), dir)
}

// ReceiveProject extracts a compressed project into dir.
func ReceiveProject(packed io.Reader, dir string) error {
	digest := sha256.New()
	r, err := gzip.NewReader(io.TeeReader(packed, digest))
	if err == nil {
		err = installFiles(r, dir, false)
	}
	if err != nil {
		return fmt.Errorf("unpacking the project into %s: %w", dir, err)
	}
	return atomicfile.WriteBytes(filepath.Join(dir, UnpackedMarker), fmt.Appendf(nil, "%x", digest.Sum(nil)))
}

// AwaitProject returns when another process has received the project into dir. An empty digest matches any project.
func AwaitProject(ctx context.Context, dir, digest string) error {
	return PollUntil(ctx, func() (bool, error) {
		marker, err := os.ReadFile(filepath.Join(dir, UnpackedMarker))
		return err == nil && strings.HasPrefix(string(marker), digest), nil
	})
}

// addSavedFiles adds the files that trainers have written or changed in their project. A launch of
// release 0.5.0 has no index, so all its files count.
func addSavedFiles(files map[string]string, owner, projectDir string, isPrivate bool) error {
	index := readIndex(projectDir)
	prefix := path.Join(savedFilesFolder, owner)
	return addTree(files, prefix, filepath.Join(projectDir, bundle.FilesFolder), func(name string, info fs.FileInfo) bool {
		isSaved := index[formatIndexKey(bundle.FilesFolder, name)].Stamp != stampFile(info) && !strings.Contains(name, "__pycache__") &&
			!strings.HasPrefix(name, trainer.LockFilePrefix)
		if isSaved && isPrivate && index != nil {
			files[prefix+withheldSuffix] = os.DevNull
		}
		return isSaved && !isPrivate
	})
}

// HasWithheldFiles reports whether the trainers of a fetched private run have left files on the cluster.
func HasWithheldFiles(runDir string) bool {
	markers, _ := fs.Glob(os.DirFS(runDir), savedFilesFolder+"/*"+withheldSuffix) // the pattern is valid
	return len(markers) > 0
}
