package launch

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"weir/config"
	"weir/kind"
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
