package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/config"
	"weir/problem"
	"weir/problem/learn"
	"weir/problem/learn/dataset"
)

type dataShowCmd struct {
	File string   `arg:"" help:"A table or another data set, a config (.yaml), or a name that weir data list shows."`
	Set  []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key, such as problem.label=sick. May be repeated."`
	dataFlag
}

func (dataShowCmd) Help() string {
	return `Prints the summary of the data that a run prints at its start. For a table it also shows how each column is used, and the
first rows.

Examples:
  weir data show patients.csv
  weir data show patients.csv --set problem.label=diagnosis --set problem.missing=mean`
}

// maxShownColumns limits how many of a table's columns are printed.
const maxShownColumns = 50

// Run prints what a run would read.
func (c *dataShowCmd) Run(term console.Terminal) error {
	cfg, err := c.loadConfig()
	if err != nil {
		return err
	}
	own, learns := cfg.Problem.Config.(learn.Config)
	if !learns {
		return console.Usagef("%s: this problem.kind reads no data set; weir data show needs problem.kind learn", c.File)
	}
	set, err := own.Read(problem.Run{Seed: cfg.Seed, Machine: problem.Machine{Data: c.Data}})
	if err != nil && c.isConfig() {
		return cfg.Fault("problem.dataset", "%w", err)
	} else if err != nil {
		path, _ := filepath.Abs(c.File) // parse errors begin with the absolute path
		return console.Usagef("%s: %v", c.File, strings.TrimPrefix(err.Error(), path+": "))
	}
	fmt.Fprintln(term.Out, learn.Summary(set, nil))
	printNotes(term, set.Name, set.TestWarnings)
	if len(set.Columns) == 0 {
		return nil
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nCOLUMN\tUSED AS\tFIRST ROWS")
	for i, column := range set.Columns {
		if i == maxShownColumns {
			fmt.Fprintf(table, "and %d more\n", len(set.Columns)-i)
			break
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", collapseWhitespace(column.Name), collapseWhitespace(column.Use), collapseWhitespace(strings.Join(column.First, " | ")))
	}
	return table.Flush()
}

// collapseWhitespace replaces tabs and newlines in s, which would break the table.
func collapseWhitespace(s string) string { return strings.Join(strings.Fields(s), " ") }

// formatsByExtension maps file extensions to data set formats. Any other file is read as a table.
var formatsByExtension = map[string]string{".npz": "npz:", ".libsvm": "libsvm:", ".svm": "libsvm:"}

// isConfig reports whether the argument is a config. A name of a config and of a data set, such as
// a9a, means the data set.
func (c *dataShowCmd) isConfig() bool {
	if _, missing := os.Stat(c.File); missing != nil && builtin.IsConfigName(c.File) {
		return !slices.ContainsFunc(dataSets, func(d dataSet) bool { return d.name == c.File })
	}
	suffix := strings.ToLower(filepath.Ext(c.File))
	return suffix == ".yaml" || suffix == ".yml"
}

// loadConfig loads the argument if it is a config, or else builds a config that reads it as data.
func (c *dataShowCmd) loadConfig() (config.Config, error) {
	if c.isConfig() {
		path, err := builtin.ResolveConfig(c.File)
		if err != nil {
			return config.Config{}, err
		}
		return config.Load(path, c.Set)
	}
	suffix := strings.ToLower(filepath.Ext(strings.TrimSuffix(c.File, ".gz")))
	name := c.File
	if _, missing := os.Stat(name); missing == nil || !strings.Contains(name, ":") && strings.ContainsAny(name, "./*") {
		name = cmp.Or(formatsByExtension[suffix], dataset.DetectTableFormat(name)+":") + name
	}
	return config.New(append([]string{"problem.dataset='" + strings.ReplaceAll(name, "'", "''") + "'"}, c.Set...)...)
}
