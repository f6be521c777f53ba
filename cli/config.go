package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"weir/cli/console"
	"weir/config"
	"weir/config/reference"
)

type configCmd struct {
	List    configListCmd    `cmd:"" help:"List the keys of a config, with defaults."`
	Explain configExplainCmd `cmd:"" help:"Explain one key: values, default, example."`
	Schema  configSchemaCmd  `cmd:"" help:"Print the JSON Schema of configs, for editors."`
}

type configListCmd struct {
	Section string `arg:"" optional:"" help:"A section, such as aggregate (default: all)."`
	JSON    bool   `name:"json" help:"Print the list as JSON."`
	Page    bool   `name:"markdown" hidden:"" help:"Print docs/config.md."`
}

func (configListCmd) Help() string {
	return `The allowed values of a key are listed below it. If a key applies only to some kinds, its description names them first.

Examples:
  weir config list
  weir config list staleness`
}

// Run prints one line per key.
func (c *configListCmd) Run(term console.Terminal) error {
	if c.Page {
		_, err := io.WriteString(term.Out, reference.Page())
		return err
	}
	keys, err := lookUpKeys(c.Section)
	if err != nil {
		return err
	}
	if c.JSON {
		return console.PrintJSON(term.Out, keys)
	}
	table := tabwriter.NewWriter(term.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "KEY\tDEFAULT\tMEANING")
	for _, k := range keys {
		fmt.Fprintf(table, "%s\t%s\t%s\n", k.Name, k.Default, k.Meaning())
		for _, o := range k.Options {
			if o.Doc != "" {
				fmt.Fprintf(table, "  %s\t\t  %s\n", o.Name, o.Doc)
			}
		}
	}
	return table.Flush()
}

// lookUpKeys returns the named key and all keys nested in it. For an unknown name, the error
// suggests the right key.
func lookUpKeys(name string) ([]reference.Key, error) {
	keys := reference.Below(name)
	if len(keys) == 0 {
		return nil, console.Usagef("%s: %s", name, config.Suggest(name))
	}
	return keys, nil
}

type configExplainCmd struct {
	Key  string `arg:"" help:"A key, such as aggregate.kind."`
	JSON bool   `name:"json" help:"Print the explanation as JSON."`
}

func (configExplainCmd) Help() string {
	return `Examples:
  weir config explain aggregate.kind
  weir config explain local.batch`
}

// Run prints the full description of a key, once for each kind that defines it.
func (c *configExplainCmd) Run(term console.Terminal) error {
	keys, err := lookUpKeys(c.Key)
	if err != nil {
		return err
	}
	var below []string
	keys = slices.DeleteFunc(keys, func(k reference.Key) bool {
		if k.Name != c.Key && !slices.Contains(below, k.Name) { // several kinds may share a key
			below = append(below, k.Name)
		}
		return k.Name != c.Key
	})
	if c.JSON {
		return console.PrintJSON(term.Out, keys)
	}
	for i, k := range keys {
		if i > 0 {
			fmt.Fprintln(term.Out)
		}
		explainKey(term.Out, k)
	}
	if len(below) > 0 {
		fmt.Fprintf(term.Out, "  keys      %s\n", strings.Join(below, "\n            "))
	}
	return nil
}

func explainKey(out io.Writer, k reference.Key) {
	fmt.Fprintf(out, "%s: %s\n\n", k.Name, k.Doc)
	row := func(name, text string) {
		if text != "" {
			fmt.Fprintf(out, "  %-10s%s\n", name, strings.ReplaceAll(text, "\n", "\n            "))
		}
	}
	row("type", k.Type)
	row("unit", k.Unit)
	row("range", k.Range)
	row("default", k.Default)
	if k.Needs != "" {
		row("needs", k.Needs+" "+strings.Join(k.Of, " or "))
	}
	row("excludes", strings.Join(k.Excludes, ", "))
	row("example", k.Example)
	for i, o := range k.Options {
		if i == 0 {
			fmt.Fprintln(out, "\n  values")
		}
		fmt.Fprintf(out, "    %-12s  %s\n", o.Name, o.Doc)
		if len(o.Brings) > 0 {
			fmt.Fprintf(out, "    %-12s  other defaults: %s\n", "", strings.Join(o.Brings, ", "))
		}
	}
}

type configSchemaCmd struct{}

func (configSchemaCmd) Help() string {
	return `Editors with yaml-language-server, such as VS Code with the extension YAML, then complete and check configs that
begin with the line

  # yaml-language-server: $schema=weir.schema.json

Example:
  weir config schema > weir.schema.json`
}

// Run prints the schema.
func (configSchemaCmd) Run(term console.Terminal) error {
	return console.PrintJSON(term.Out, reference.Schema())
}
