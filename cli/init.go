package cli

import (
	_ "embed" // for the first trainer
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/config"
)

// The trainer that weir init writes, and its config.
var (
	//go:embed start/train.py
	firstTrainer string
	//go:embed start/train.yaml
	firstConfig string
)

type initCmd struct {
	Dir string `arg:"" optional:"" default:"." name:"folder" help:"Folder for the files; the present one by default."`
}

func (initCmd) Help() string {
	return `Writes a config that runs at once, and a model of your own in PyTorch with its config. Files that are there stay as they are.

Example:

  weir init digits`
}

// Run writes the files, all or none.
func (c *initCmd) Run(term terminal) error {
	in := func(name string) string { return filepath.Join(c.Dir, name) }
	self, _ := os.Executable() //nolint:errcheck // without it, the commands are those on PATH
	trainConfig := strings.Replace(firstConfig, "[python,", "["+pythonCommand(self)+",", 1)
	files := map[string]string{"quickstart.yaml": config.Quickstart, "train.py": firstTrainer, "train.yaml": trainConfig}
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		if _, err := os.Lstat(in(name)); !errors.Is(err, fs.ErrNotExist) {
			return usage("%s is there already, and stays as it is: weir init FOLDER writes into another folder", in(name))
		}
	}
	if err := os.MkdirAll(c.Dir, 0o777); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.WriteFile(in(name), []byte(files[name]), 0o666); err != nil {
			return err
		}
	}
	_, err := fmt.Fprintf(term.out, `wrote %s, %s and %s
next: %[4]s sim %[1]s    a built-in model
      %[4]s sim %[2]s         your own, in PyTorch: change %[3]s
`, in("quickstart.yaml"), in("train.yaml"), in("train.py"), weirCommand(self))
	return err
}

// pythonCommand returns, as a YAML value, the Python that has the package weir. pip installs the
// program self beside that interpreter, which is not on PATH unless its environment is activated.
// A plain name is preferred where it works, since the config then serves other machines too.
func pythonCommand(self string) string {
	names := []string{"python", "python3"}
	if target, err := filepath.EvalSymlinks(self); err == nil { // pipx links to the program
		for _, name := range names {
			beside, err := exec.LookPath(filepath.Join(filepath.Dir(target), name))
			if err != nil {
				continue
			}
			// Folders are compared: the interpreters of all environments link to the same file.
			if found, err := exec.LookPath(name); err == nil && isSameFile(filepath.Dir(found), filepath.Dir(beside)) {
				return name
			}
			return strconv.Quote(beside)
		}
	}
	for _, name := range names {
		if _, err := exec.LookPath(name); err == nil {
			return name
		}
	}
	return names[0]
}

// weirCommand returns the word that starts the program self in a shell.
func weirCommand(self string) string {
	if found, err := exec.LookPath("weir"); self == "" || err == nil && isSameFile(found, self) {
		return "weir"
	}
	return quoted(self)
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
