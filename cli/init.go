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

// The starter scripts that keep their own loop or trainer, and their config without its methods.
var (
	//go:embed start/script.py
	starterScriptSource string
	//go:embed start/script_transformers.py
	starterTransformersSource string
	//go:embed start/prepared.py
	starterPreparedSource string
	//go:embed start/script.yaml
	starterScriptYAML string
)

type initCmd struct {
	Dir string `arg:"" optional:"" default:"." name:"folder" help:"Folder for the files (default: ., the current folder)."`

	Prepare      bool `help:"Write only train.py: a training script with the two lines for weir run."`
	Script       bool `help:"Write a training script with its own loop, and its config for four sites."`
	Transformers bool `help:"Like --script, but the script uses transformers.Trainer."`
}

func (initCmd) Help() string {
	return `Writes a ready-to-run config, and a PyTorch trainer for you to edit, with two configs: train.yaml has the default policy, and
train-thin-links.yaml the five methods for thin links. Existing files are never overwritten.
In the folder of a Flower app, it writes only weir.yaml.

With --prepare it writes a script for weir run, which needs no config.

With --script or --transformers it writes only train.py and train.yaml: an ordinary script with AdamW, warm-up and cosine decay,
which also runs alone, and a config with one budget of steps and the methods of shared-data.yaml. Beside your own train.py it
writes only the config.

Examples:

  weir init digits
  weir init --prepare tuning
  weir init --script tuning`
}

// Run writes the starter files. It writes nothing if any of them exists.
func (c *initCmd) Run(term console.Terminal) error {
	if c.Prepare {
		return c.writePreparedScript(term)
	}
	if c.Script || c.Transformers {
		return c.writeScript(term)
	}
	if dir, found := flower.FindAppFolder(c.Dir); found && flower.IsProject(dir) {
		return flower.WriteStarterConfig(term, dir)
	}
	in := func(name string) string { return filepath.Join(c.Dir, name) }
	self, _ := os.Executable() //nolint:errcheck // on failure, the commands on PATH are used
	trainConfig := withOwnPython(starterConfigYAML, self)
	files := map[string]string{"quickstart.yaml": config.Quickstart, "train.py": starterTrainerSource, "train.yaml": trainConfig}
	if err := writeNewFiles(c.Dir, files); err != nil {
		return err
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

// writePreparedScript writes a script for weir run, which needs no config.
func (c *initCmd) writePreparedScript(term console.Terminal) error {
	if c.Script || c.Transformers {
		return console.Usagef("--prepare writes another script than --script and --transformers: choose one")
	}
	if err := writeNewFiles(c.Dir, map[string]string{"train.py": starterPreparedSource}); err != nil {
		return err
	}
	self, _ := os.Executable() //nolint:errcheck // on failure, the commands on PATH are used
	_, err := fmt.Fprintf(term.Out, `wrote %[1]s
next: %[3]s %[1]s    alone
      %[2]s run --simulate 1,1,1,1 --compare -- %[3]s %[1]s    on four simulated machines
`, filepath.Join(c.Dir, "train.py"), flower.WeirCommand(self), flower.PythonCommand(self))
	return err
}

// writeScript writes a script that joins a run, and its config.
func (c *initCmd) writeScript(term console.Terminal) error {
	methods, err := readMethodSections("shared-data.yaml")
	if err != nil {
		return err
	}
	self, _ := os.Executable() //nolint:errcheck // on failure, the commands on PATH are used
	files := map[string]string{"train.py": starterScriptSource, "train.yaml": withOwnPython(starterScriptYAML, self) + methods}
	if c.Transformers {
		files["train.py"] = starterTransformersSource
	}
	written := filepath.Join(c.Dir, "train.py") + " and " + filepath.Join(c.Dir, "train.yaml")
	if _, err := os.Lstat(filepath.Join(c.Dir, "train.py")); err == nil {
		delete(files, "train.py")
		written = filepath.Join(c.Dir, "train.yaml") + " for your train.py, which must call weir.join"
	}
	if err := writeNewFiles(c.Dir, files); err != nil {
		return err
	}
	_, err = fmt.Fprintf(term.Out, `wrote %[5]s
next: %[4]s %[1]s    alone
      %[3]s sim %[2]s    at four simulated sites
      %[3]s up %[2]s     on a cluster of processes
`, filepath.Join(c.Dir, "train.py"), filepath.Join(c.Dir, "train.yaml"), flower.WeirCommand(self), flower.PythonCommand(self), written)
	return err
}

// withOwnPython returns a config whose command names the Python that belongs to the executable self.
func withOwnPython(configYAML, self string) string {
	return strings.Replace(configYAML, "[python,", "["+flower.PythonCommand(self)+",", 1)
}

// writeNewFiles writes texts by name into dir. It writes nothing if any of the files exists.
func writeNewFiles(dir string, files map[string]string) error {
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return console.Usagef("%s is there already, and stays as it is: weir init FOLDER writes into another folder", filepath.Join(dir, name))
		}
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(files[name]), 0o666); err != nil {
			return err
		}
	}
	return nil
}

// readMethodSections returns the end of a built-in config, which suits every model.
func readMethodSections(name string) (string, error) {
	const methodsComment = "\n# The sections from here on"
	builtIn, err := configs.Files.ReadFile(name)
	_, methods, _ := strings.Cut(string(builtIn), methodsComment)
	return methodsComment + methods, err
}

// writeThinLinksConfig writes the trainer's config with the method sections of the built-in thin-links.
func writeThinLinksConfig(path, trainConfig string) error {
	methods, err := readMethodSections("thin-links.yaml")
	if err != nil {
		return err
	}
	own := slices.DeleteFunc(slices.Collect(strings.Lines(trainConfig)), func(line string) bool {
		return strings.HasPrefix(line, "#") // it is about the default policy
	})
	const linkComment = "# Links are unlimited. To simulate thin ones: --set 'clients.link={up: 2Mbit, down: 2Mbit, latency: 20ms}'\n"
	return os.WriteFile(path, []byte(linkComment+strings.Join(own, "")+methods), 0o666)
}
