package config

import (
	_ "embed" // for Quickstart
	"os"
	"path/filepath"
	"regexp"
)

// Quickstart is the text of the built-in example config, which needs no other file.
//
//go:embed quickstart.yaml
var Quickstart string

const quickstartName = "quickstart"

// isQuickstart reports whether path refers to the built-in Quickstart config. A file with that
// name takes precedence.
func isQuickstart(path string) bool {
	if path != quickstartName {
		return false
	}
	there, err := os.Stat(path)
	_, none := os.Stat(path + ".yaml")
	return (err != nil || there.IsDir()) && none != nil
}

var unpackedFolderPattern = regexp.MustCompile(`^configs-[0-9a-f]{12}$`)

// isUnpackedBuiltIn reports whether path is one of the other built-in configs, which the command
// unpacks into a folder that is named by their digest.
func isUnpackedBuiltIn(path string) bool {
	return unpackedFolderPattern.MatchString(filepath.Base(filepath.Dir(path)))
}
