package launch

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"weir/config"
	"weir/kind"
	"weir/record"
	"weir/service/bundle"
)

// A command that is repeated must find its launch unchanged, also after an upgrade. So the digest of a run's
// project covers what the user wrote: the files, and the keys that are set. Defaults and comments are weir's own.

// digestWritten returns the digest of a run's project. With isShared it omits the copy of a start model, which
// a job may replace.
func digestWritten(b bundle.Bundle, isShared bool) (string, error) {
	settings, err := formatWrittenSettings(b.Config())
	if isShared {
		b.Files = slices.DeleteFunc(slices.Clone(b.Files), func(f bundle.File) bool { return f.Name == "../"+bundle.StartModelFile })
	}
	digest, hashErr := hashBundle(b.WithConfig([]byte(settings)))
	return digest, cmp.Or(err, hashErr)
}

// formatWrittenSettings returns a line for each key of a stored config that the user has set.
func formatWrittenSettings(text []byte) (string, error) {
	cfg, _ := config.ParseStored(text) // which keys are set does not depend on whether they are valid
	settings, err := config.Flatten(text)
	var lines []string
	keys := config.Describe()
	for _, s := range settings { // a key that weir does not declare is below one such as problem.args
		if cfg.IsSet(s.Key) || !slices.ContainsFunc(keys, func(d kind.Described) bool { return d.Name == s.Key }) {
			lines = append(lines, fmt.Sprintf("%q %q", s.Key, s.Value))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), err
}

func hashBundle(b bundle.Bundle) (string, error) {
	b.Order.Nonce = ""
	b.Files = slices.DeleteFunc(slices.Clone(b.Files), func(f bundle.File) bool { return f.Link }) // they come and go with results
	digest := sha256.New()
	err := b.Write(digest)
	return fmt.Sprintf("%x", digest.Sum(nil)), err
}

// hasOldDigest reports whether b is the project of a launch of format 1 or 2. That digest covers the whole text
// of the config, so the launch's own text takes the place of b's.
func hasOldDigest(old *Launch, b bundle.Bundle) bool {
	stored, err := old.readProjectConfig()
	before, beforeErr := formatWrittenSettings(stored)
	now, nowErr := formatWrittenSettings(b.Config())
	if cmp.Or(err, beforeErr, nowErr) != nil || before != now {
		return false
	}
	digest, err := hashBundle(b.WithConfig(stored))
	return err == nil && digest == old.Project
}

// readProjectConfig returns the text of the config that the launch's processes get.
func (l *Launch) readProjectConfig() ([]byte, error) {
	f, err := os.Open(l.JoinPath(ProjectFile))
	if err != nil {
		return config.ReadFile(l.JoinPath(ProjectFolder, record.ConfigFile))
	}
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	for archive := tar.NewReader(unzipped); ; {
		if h, err := archive.Next(); err != nil {
			return nil, err
		} else if h.Name == record.ConfigFile {
			return io.ReadAll(archive)
		}
	}
}
