package ending

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestReasons(t *testing.T) {
	for want, reasons := range map[string][]Reason{
		"final complete condition resumable": {"versions", "rounds", "steps", "time", "target", "patience"},
		"final complete resumable":           {"finished"},
		"final complete":                     {"evaluation", "budget", "clients"},
		"final":                              {"rescue", "by hand", "weir stop", Reason(QuoteOperator("interrupt"))},
		"final failed":                       {"diverged"},
		"final failed resumable":             {"error"},
		"resumable":                          {"", "interrupt", "killed"},
	} {
		for _, r := range reasons {
			for word, got := range map[string]bool{
				"final": r.IsFinal(), "complete": r.IsComplete(), "condition": r.IsStopCondition(),
				"failed": r.HasFailed(), "resumable": r.CanResume(),
			} {
				if got != strings.Contains(want, word) {
					t.Errorf("%q: %s is %v", r, word, got)
				}
			}
		}
	}
	if got := QuoteOperator("good enough"); got != "good enough" {
		t.Errorf("an operator's text has become %q", got)
	}
}

func TestManualListsEveryReason(t *testing.T) {
	page, err := os.ReadFile("../../docs/record.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| `stopped_by` | the run ended because |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	listed := []Reason{""}
	for row := range strings.Lines(table) {
		for _, name := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(strings.Split(row, "|")[1], -1) {
			listed = append(listed, Reason(name[1]))
		}
	}
	slices.Sort(listed)
	if want := slices.Sorted(maps.Keys(traitsByReason)); !slices.Equal(listed, want) {
		t.Errorf("the manual lists %q, want %q", listed, want)
	}
}
