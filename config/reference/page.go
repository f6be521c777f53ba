package reference

import (
	"fmt"
	"strings"
)

//go:generate sh -c "go run weir/cmd/weir config schema > ../../configs/weir.schema.json"
//go:generate sh -c "go run weir/cmd/weir config list --markdown > ../../docs/config.md"

const intro = `# Configuration

A run is one YAML file, and every key has a default. The tables have the keys of each section, with the kinds among
which a key chooses. A key that only some kinds have names them first.

` + "`weir config explain KEY`" + ` prints the range, the keys that it excludes and an example. Any key can be changed for one run:
` + "`weir sim CONFIG --set aggregate.kind=fedavg`" + `. Editors with yaml-language-server complete and check configs by
[weir.schema.json](../configs/weir.schema.json).

A YAML file of weir has at most 16 MiB, 100,000 keys and a million values, and no anchors, aliases or tags. Values that
are free, as in ` + "`problem.args`" + `, follow YAML 1.2: ` + "`True`" + ` is true, ` + "`1.0`" + ` a float and ` + "`no`" + ` a text.
Beyond that, ` + "`1e3`" + ` and ` + "`1_000`" + ` are whole numbers.

This page is generated: ` + "`go generate ./config/reference`" + `.
`

// Page is docs/config.md.
func Page() string {
	var page strings.Builder
	page.WriteString(intro)
	row := func(key, standard, meaning string) {
		if standard != "" {
			standard = "`" + standard + "`"
		}
		fmt.Fprintf(&page, "| %s | %s | %s |\n", key, standard, strings.ReplaceAll(meaning, "|", `\|`))
	}
	const head = "\n| key | default | meaning |\n|---|---|---|\n"
	inTable := false
	listed := map[string]string{} // the key whose options were listed, by the options
	for _, k := range Keys() {
		topLevel := !strings.Contains(k.Name, ".")
		switch {
		case topLevel && k.IsSection():
			fmt.Fprintf(&page, "\n## %s\n\n%s%s.\n%s", k.Name, strings.ToUpper(k.Doc[:1]), k.Doc[1:], head)
			inTable = true
			continue
		case !inTable:
			page.WriteString(head)
			inTable = true
		}
		options := fmt.Sprint(k.Options)
		if first := listed[options]; first != "" && len(k.Options) > 0 && k.Options[0].Doc != "" {
			row("`"+k.Name+"`", k.Default, k.Meaning()+", as for `"+first+"`")
			continue
		}
		listed[options] = k.Name
		row("`"+k.Name+"`", k.Default, k.Meaning())
		for _, o := range k.Options {
			if o.Doc != "" {
				row("&emsp;`"+o.Name+"`", "", o.Doc)
			}
		}
	}
	return page.String()
}
