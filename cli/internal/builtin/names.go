// Package builtin resolves the names of the shipped configs and experiments, such as pipeline, to
// paths. It unpacks the embedded files into the user's cache folder, because they refer to each
// other by relative paths, and because run folders, workers and bundles need the paths of real files.
package builtin

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/cli/internal/flower"
	"weir/config"
	"weir/configs"
)

const (
	extension         = ".yaml"
	configsFolder     = "."
	experimentsFolder = "experiments"
	// Package config knows this name itself, so it works without a writable folder.
	quickstartName = "quickstart"
)

// namePattern matches a word that may be a name: it has no folder and no extension.
var namePattern = regexp.MustCompile(`^\w[\w-]*$`)

// IsConfigName reports whether a config of that name is built in.
func IsConfigName(name string) bool { return slices.Contains(listNames(configsFolder), name) }

// DescribeConfigs returns a sentence that lists the names of the configs.
func DescribeConfigs() string {
	return "The built-in configs are " + strings.Join(listNames(configsFolder), ", ")
}

// ResolveConfig returns the path of the config that a command's argument names. An argument that is
// a path is returned unchanged.
func ResolveConfig(arg string) (string, error) {
	switch {
	case isPath(arg) || arg == quickstartName:
		return arg, nil
	case IsConfigName(arg):
		return resolveName(configsFolder, arg)
	case isExperimentName(arg):
		return "", newMissingFileError(arg, "; the built-in experiment of that name runs with: weir sweep "+arg)
	}
	return "", newUnknownNameError(arg, DescribeConfigs())
}

// ResolveSweep is ResolveConfig for the argument of a sweep, which may also name an experiment. A
// name of both means the experiment, unless the command has a grid of its own.
func ResolveSweep(arg string, hasGrid bool) (string, error) {
	switch {
	case isPath(arg):
		return arg, nil
	case isExperimentName(arg) && (!hasGrid || !IsConfigName(arg)):
		return resolveName(experimentsFolder, arg)
	case IsConfigName(arg):
		file, err := resolveName(configsFolder, arg)
		if _, statErr := os.Stat(arg + extension); err != nil && arg == quickstartName && statErr != nil {
			return arg, nil
		}
		return file, err
	}
	experiments := strings.Join(listNames(experimentsFolder), ", ")
	return "", newUnknownNameError(arg, "The built-in experiments are "+experiments+"\n"+DescribeConfigs())
}

// Abbreviate returns the name of the config at a path that ResolveConfig has returned. Any other
// path is returned unchanged.
func Abbreviate(file string) string {
	if filepath.Base(filepath.Dir(file)) != computeFolderName() {
		return file
	}
	return strings.TrimSuffix(filepath.Base(file), extension)
}

// FindRoot returns the folder that has a file and all that the file may refer to: its own folder,
// or for a built-in experiment the folder of the configs.
func FindRoot(file string) string {
	dir := filepath.Dir(file)
	if parent := filepath.Dir(dir); filepath.Base(parent) == computeFolderName() {
		return parent
	}
	return dir
}

func isExperimentName(name string) bool { return slices.Contains(listNames(experimentsFolder), name) }

// isPath reports whether an argument cannot be a name, or is that of a file or a Flower app, which
// wins. Any other folder, such as that of --out, hides no built-in name.
func isPath(arg string) bool {
	if info, err := os.Stat(arg); err == nil && info.IsDir() && (IsConfigName(arg) || isExperimentName(arg)) {
		_, isApp := flower.FindAppFolder(arg)
		_, err := os.Stat(filepath.Join(arg, "weir.yaml"))
		return isApp || err == nil
	}
	_, err := os.Lstat(arg)
	return err == nil || !namePattern.MatchString(arg)
}

func listNames(folder string) []string {
	names, _ := fs.Glob(configs.Files, path.Join(folder, "*"+extension)) // the pattern is valid
	for i, file := range names {
		names[i] = strings.TrimSuffix(path.Base(file), extension)
	}
	slices.Sort(names)
	return names
}

// resolveName returns the path of a built-in file. It refuses a name that may also mean an edited
// copy, in the working directory or in a clone of the repository.
func resolveName(folder, name string) (string, error) {
	file := path.Join(folder, name+extension)
	builtIn, err := configs.Files.ReadFile(file)
	if err != nil {
		return "", err
	}
	for _, candidate := range []string{name + extension, filepath.Join("configs", file)} {
		if own, err := os.ReadFile(candidate); err == nil && !bytes.Equal(own, builtIn) {
			return "", newMissingFileError(name, " (did you mean "+candidate+"?)")
		}
	}
	dir, err := unpackFiles()
	if err != nil {
		return "", fmt.Errorf("unpacking the built-in %s: %w; set HOME or TMPDIR to a writable folder", name, err)
	}
	return filepath.Join(dir, file), nil
}

// newUnknownNameError suggests the file that the user probably meant, or else lists the names.
func newUnknownNameError(name, knownNames string) error {
	for _, candidate := range []string{name + extension, filepath.Join("configs", name), filepath.Join("configs", name+extension)} {
		if _, err := os.Stat(candidate); err == nil {
			return newMissingFileError(name, " (did you mean "+candidate+"?)")
		}
	}
	return newMissingFileError(name, "\n"+knownNames)
}

func newMissingFileError(name, hint string) error {
	return &config.Error{File: name, Err: fmt.Errorf("no such file or directory%s", hint)}
}
