package main

import (
	"maps"
	"strings"
	"testing"
	"testing/fstest"
)

func TestATestDiffersWithAnyFileThatItNames(t *testing.T) {
	files := map[string]string{
		"python/tests/test_a.py":           `from sites import run; run(f"ranks_{kind}.py", "examples/hospitals", "configs/small.yaml")`,
		"python/tests/conftest.py":         "import host",
		"python/tests/host.py":             "",
		"python/tests/sites.py":            `"""Unlike other.py."""` + "\nimport task",
		"python/tests/test_b.py":           `for config in (ROOT / "configs").glob("*.yaml"): pass`,
		"python/tests/trainers/task.py":    "",
		"python/tests/trainers/ranks_x.py": "",
		"python/tests/trainers/other.py":   "",
		"python/weir/run.py":               "",
		"examples/hospitals/train.py":      "",
		"examples/hospitals/test_it.py":    "import weir",
		"configs/small.yaml":               "",
		"configs/large.yaml":               "",
		"cli/testdata/old.txtar":           "exec weir sim $CONFIGS/large.yaml $RELEASED/run",
		"cli/testdata/released/run/log":    "",
	}
	hashAfterEdit := func(test, edited string) string {
		source := fstest.MapFS{}
		for name, text := range files {
			if name == edited {
				text += " # edited"
			}
			source[name] = &fstest.MapFile{Data: []byte(text)}
		}
		return hashTest(source, test)
	}
	for test, inputs := range map[string]string{
		"python/tests/test_a.py":        "conftest.py host.py sites.py task.py ranks_x.py train.py test_it.py small.yaml",
		"python/tests/test_b.py":        "conftest.py host.py small.yaml large.yaml",
		"examples/hospitals/test_it.py": "train.py",
		"cli/testdata/old.txtar":        "large.yaml log",
	} {
		for edited := range maps.Keys(files) {
			want := edited == test || strings.Contains(" "+inputs+" ", " "+edited[strings.LastIndex(edited, "/")+1:]+" ")
			if got := hashAfterEdit(test, edited) != hashAfterEdit(test, ""); got != want {
				t.Errorf("an edit of %s changes %s: %v, want %v", edited, test, got, want)
			}
		}
	}
}

func TestTheNewestCopyOfATestRuns(t *testing.T) {
	var out strings.Builder
	var names []string
	for _, c := range dropDuplicates([]check{
		{name: "1/same", digest: "a"},
		{name: "1/edited", digest: "b"},
		{name: "1/resume"},
		{name: "2/same", digest: "a"},
		{name: "2/edited", digest: "c"},
		{name: "2/resume"},
		{name: "2/today", digest: "d"},
	}, map[string]bool{"d": true}, &out) {
		names = append(names, c.name)
	}
	if got := strings.Join(names, " "); got != "1/edited 1/resume 2/same 2/edited 2/resume" {
		t.Errorf("kept %s", got)
	}
	if want := "skipped, as the same as 2/same: 1/same\nskipped, as the same as today's own tests: 2/today\n"; out.String() != want {
		t.Errorf("printed %q", &out)
	}
}
