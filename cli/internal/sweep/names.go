package sweep

import (
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/semantics"
)

// Releases up to 0.5.0 parsed the name of a row a second time, as YAML.

// parseNameAgain returns what those releases made of a name, or "" if they refused it.
func parseNameAgain(name string) string {
	if cfg, err := config.New("name=" + name); err == nil {
		return cfg.Name
	}
	return ""
}

// formatNameOverride returns the override that gives a run this name. A second pair of quotes, where
// those releases needed one, is still no part of the name.
func formatNameOverride(name string) string {
	if strings.ContainsAny(name[:1], `"'`) {
		if inner := parseNameAgain(name); inner != "" && parseNameAgain(inner) != inner {
			name = inner
		}
	}
	return "name=" + strconv.Quote(strings.TrimSpace(name))
}

// findStoredName returns the name under which the folder has a row's runs.
func (f *sweepFolder) findStoredName(name string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.rules <= semantics.Release050 && !f.hasName[name] {
		if former := parseNameAgain(name); f.hasName[former] {
			return former
		}
	}
	return name
}
