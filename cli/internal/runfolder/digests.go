package runfolder

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/semantics"
	"weir/problem"
	"weir/problem/learn/dataset"
)

// DigestsFile records the digests of a run's input files, so that --resume can detect changes.
const DigestsFile = "data.json"

// FileDigests maps paths to SHA-256 digests. It serves as a cache, so each file is read only once.
type FileDigests map[string]string

// hashInputs returns the digests of the files that the config's problem reads.
func (d FileDigests) hashInputs(cfg config.Config) FileDigests {
	found := FileDigests{}
	reads, is := cfg.Problem.Config.(problem.Reads)
	if !is {
		return found
	}
	for _, path := range reads.Files() {
		if _, known := d[path]; !known {
			d[path] = hashFile(path)
		}
		if d[path] != "" {
			found[path] = d[path]
		}
	}
	return found
}

// hashFile returns the SHA-256 digest of a file, or "" if the file cannot be read. If the run needs
// the file, the run reports that error itself.
func hashFile(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close() //nolint:errcheck // it was only read
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// Save writes the digests of the input files into dir, the folder of a new run. A private run has
// none, since a digest would confirm a guess at the data.
func (d FileDigests) Save(dir string, cfg config.Config) error {
	if cfg.Privacy.Enabled() {
		return nil
	}
	own := d.hashInputs(cfg)
	if len(own) == 0 {
		return nil
	}
	return own.write(dir)
}

func (d FileDigests) write(dir string) error {
	text, err := json.MarshalIndent(d)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, DigestsFile), text)
}

// readDigests returns the digests that the run in dir recorded, or nil if its problem has no files.
func readDigests(dir string) (d FileDigests, err error) {
	text, err := os.ReadFile(filepath.Join(dir, DigestsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, DigestsFile), err)
	}
	return d, nil
}

// FindChangedInputFile returns the path of an input file that has changed or disappeared since the
// run in dir began, or "".
func (d FileDigests) FindChangedInputFile(dir string, cfg config.Config) (string, error) {
	before, err := readDigests(dir)
	if before == nil {
		return "", err
	}
	now := d.hashInputs(cfg)
	all := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))
	slices.Sort(all)
	for _, file := range all {
		if before[file] == "" && isUnreadTestFile(cfg, file, all) {
			continue
		}
		if before[file] != now[file] {
			return file, nil
		}
	}
	return "", nil
}

// isUnreadTestFile reports whether the run's release did not find this test table of one of the files, so that the run does not read it.
func isUnreadTestFile(cfg config.Config, file string, files []string) bool {
	if !semantics.Has(cfg.Rules(), semantics.CheckedTables) {
		return dataset.IsNewTestFile(file, files)
	}
	return !semantics.Has(cfg.Rules(), semantics.TestTablesAfterAcronyms) && dataset.IsTestFileAfterAcronym(file, files)
}
