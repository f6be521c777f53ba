package record

import (
	"os"
	"strings"
	"testing"

	"weir/problem"
)

// docs/record.md describes every column and metric.
func TestColumnsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/record.md")
	must(t, err)
	for file, columns := range map[string][]column{versionsFile: versionColumns, updatesFile: updateColumns} {
		_, section, found := strings.Cut(string(page), "\n## "+file+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		all := columnNames(columns)
		if file == versionsFile {
			all = append(all, problem.Headlines()...)
		}
		for _, name := range all {
			if !found || !strings.Contains(section, "`"+name+"`") {
				t.Errorf("docs/record.md lacks the column %s of %s", name, file)
			}
		}
	}
}
