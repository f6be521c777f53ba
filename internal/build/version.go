// Package build identifies the running build of weir.
package build

import "runtime/debug"

// Number is the version of this source tree, in a form that Python accepts too. A test in docs
// compares it with the Python package, the changelog and docs/compatibility.md.
const Number = "0.10.0.dev0"

// Version returns the version number, and the commit if the binary was built in a repository.
func Version() string {
	text := "weir " + Number
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return text
	}
	settings := make(map[string]string)
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if commit := settings["vcs.revision"]; commit != "" {
		text += " commit " + commit
		if settings["vcs.modified"] == "true" {
			text += " with changes"
		}
	}
	return text
}
