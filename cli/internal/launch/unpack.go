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
	"weir/internal/json"
	"weir/service/bundle"
)

const (
	// unpackedMarker exists in a project's folder once that is complete. It has the archive's digest.
	unpackedMarker = ".unpacked"
	// indexFile has the size and time of each file as it was unpacked. All others are the trainer's own.
	indexFile = ".index.json"
	// savedFilesFolder is the part of a fetched run folder that has each worker's own files.
	savedFilesFolder = "files"
	// withheldSuffix ends an empty file in savedFilesFolder that stands for the files of a private run.
	withheldSuffix = ".withheld"
)

// UnpackProject extracts the project whose parts lie in partsDir, unless dir has it already.
func UnpackProject(partsDir, dir string) error {
	parts, err := filepath.Glob(filepath.Join(partsDir, partPrefix+"*"))
	var packed []byte
	for _, part := range parts {
		b, readErr := os.ReadFile(part)
		packed, err = append(packed, b...), errors.Join(err, readErr)
	}
	if err != nil {
		return err
	}
	old, _ := os.ReadFile(filepath.Join(dir, unpackedMarker)) // the marker is missing at the first start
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
		err = errors.Join(os.MkdirAll(dir, 0o700), ExtractArchive(r, dir), writeIndex(dir))
	}
	if err != nil {
		return fmt.Errorf("unpacking the project into %s: %w", dir, err)
	}
	return atomicfile.WriteBytes(filepath.Join(dir, unpackedMarker), fmt.Appendf(nil, "%x", digest.Sum(nil)))
}

// AwaitProject returns when another process has received the project into dir.
func AwaitProject(ctx context.Context, dir string) error {
	return pollUntil(ctx, func() (bool, error) {
		_, err := os.Stat(filepath.Join(dir, unpackedMarker))
		return err == nil, nil
	})
}

func describeFile(info fs.FileInfo) string { return fmt.Sprint(info.Size(), info.ModTime().UnixNano()) }

func writeIndex(projectDir string) error {
	index := map[string]string{}
	err := addTree(nil, "", filepath.Join(projectDir, bundle.FilesFolder), func(name string, info fs.FileInfo) bool {
		index[strings.ToValidUTF8(name, "?")] = describeFile(info)
		return false
	})
	text, jsonErr := json.Marshal(index)
	if err = errors.Join(err, jsonErr); err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(projectDir, indexFile), text)
}

// addSavedFiles adds the files that trainers have written or changed in their project. A launch of
// release 0.5.0 has no index, so all its files count.
func addSavedFiles(files map[string]string, owner, projectDir string, isPrivate bool) error {
	var index map[string]string
	if text, err := os.ReadFile(filepath.Join(projectDir, indexFile)); err != nil || json.Unmarshal(text, &index) != nil {
		index = nil
	}
	prefix := path.Join(savedFilesFolder, owner)
	return addTree(files, prefix, filepath.Join(projectDir, bundle.FilesFolder), func(name string, info fs.FileInfo) bool {
		isSaved := index[name] != describeFile(info) && !strings.Contains(name, "__pycache__")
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
