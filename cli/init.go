package cli

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/flower"
	"weir/config"
	"weir/configs"
)

// The starter trainer that weir init writes, and its config.
var (
	//go:embed start/train.py
	starterTrainerSource string
	//go:embed start/train.yaml
	starterConfigYAML string
)

type initCmd struct {
	Dir string `arg:"" optional:"" default:"." name:"folder" help:"Folder for the files (default: ., the current folder)."`
}

func (initCmd) Help() string {
	return `Writes a ready-to-run config, and a PyTorch trainer for you to edit, with two configs: train.yaml has the default policy, and
train-thin-links.yaml the five methods for thin links. Existing files are never overwritten.
In the folder of a Flower app, it writes only weir.yaml.

Example:

  weir init digits`
}

// Run writes the starter files. It writes nothing if any of them exists.
func (c *initCmd) Run(term console.Terminal) error {
	if dir, found := flower.FindAppFolder(c.Dir); found && flower.IsProject(dir) {
		return flower.WriteStarterConfig(term, dir)
	}
	in := func(name string) string { return filepath.Join(c.Dir, name) }
	self, _ := os.Executable() //nolint:errcheck // on failure, the commands on PATH are used
	trainConfig := strings.Replace(starterConfigYAML, "[python,", "["+flower.PythonCommand(self)+",", 1)
	files := map[string]string{"quickstart.yaml": config.Quickstart, "train.py": starterTrainerSource, "train.yaml": trainConfig}
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		if _, err := os.Lstat(in(name)); !errors.Is(err, fs.ErrNotExist) {
			return console.Usagef("%s is there already, and stays as it is: weir init FOLDER writes into another folder", in(name))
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
	_, err := fmt.Fprintf(term.Out, `wrote %s, %s and %s
next: %[4]s sim %[1]s    a built-in model
      %[4]s sim %[2]s         your own, in PyTorch: change %[3]s
`, in("quickstart.yaml"), in("train.yaml"), in("train.py"), flower.WeirCommand(self))
	thinLinks := in("train-thin-links.yaml")
	if _, statErr := os.Lstat(thinLinks); err != nil || statErr == nil { // earlier releases accept a folder with this file
		return err
	}
	if err := writeThinLinksConfig(thinLinks, trainConfig); err != nil {
		return err
	}
	_, err = fmt.Fprintf(term.Out, "      %s sim %s    also written: your own, with the five methods for thin links\n",
		flower.WeirCommand(self), thinLinks)
	return err
}

// writeThinLinksConfig writes the trainer's config with the method sections of the built-in thin-links.
func writeThinLinksConfig(path, trainConfig string) error {
	const methodsComment = "\n# The sections from here on"
	builtIn, err := configs.Files.ReadFile("thin-links.yaml")
	if err != nil {
		return err
	}
	_, methods, _ := strings.Cut(string(builtIn), methodsComment)
	own := slices.DeleteFunc(slices.Collect(strings.Lines(trainConfig)), func(line string) bool {
		return strings.HasPrefix(line, "#") // it is about the default policy
	})
	const linkComment = "# Links are unlimited. To simulate thin ones: --set 'clients.link={up: 2Mbit, down: 2Mbit, latency: 20ms}'\n"
	return os.WriteFile(path, []byte(linkComment+strings.Join(own, "")+methodsComment+methods), 0o666)
}
