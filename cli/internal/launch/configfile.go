package launch

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"weir/config"
)

// ConfigFile is the user's config file as it was when the launch was made.
type ConfigFile struct {
	Path   string
	Values map[string]string // by key
}

// readConfigFile returns the zero value for a config without a file of its own, such as a pipe or a Flower app.
func readConfigFile(path string) ConfigFile {
	path, err := filepath.Abs(path)
	if info, statErr := os.Stat(path); err != nil || statErr != nil || !info.Mode().IsRegular() {
		return ConfigFile{}
	}
	text, err := config.ReadFile(path)
	if err != nil {
		return ConfigFile{}
	}
	return ConfigFile{path, parseValues(text)}
}

func parseValues(text []byte) map[string]string {
	settings, _ := config.Flatten(text) //nolint:errcheck // a file that is no YAML any more states no key
	values := map[string]string{}
	for _, s := range settings {
		values[s.Key] = s.Value
	}
	return values
}

// ListIgnoredEdits returns the keys that have changed in the file, to values that the run's config lacks.
func (f ConfigFile) ListIgnoredEdits(run config.Config) []string {
	now := readConfigFile(f.Path).Values
	if len(now) == 0 {
		return nil
	}
	run.Local.LR = run.Local.ListRateChanges().FindRate(run.Local.LR, math.MaxUint64)
	used, both := parseValues(run.YAML()), maps.Clone(now)
	maps.Copy(both, f.Values)
	return slices.DeleteFunc(ListSortedKeys(both), func(key string) bool { return now[key] == f.Values[key] || now[key] == used[key] })
}
