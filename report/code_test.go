package report

import (
	"fmt"
	"testing"

	"weir/internal/sourcecode"
	"weir/record"
)

func TestSeedsThatLoadOtherModulesOfOneFolderArePooled(t *testing.T) {
	folder := sourcecode.Digests{"a.py": "1", "b.py": "2", "c.py": "3"}
	newRun := func(seed uint64, module, digest string) *record.Loaded {
		r := record.Revision{Sources: sourcecode.Digests{"train.py": "0", module: digest}, Unloaded: sourcecode.Digests{}}
		for name := range folder {
			if name != module {
				r.Unloaded[name] = folder[name]
			}
		}
		r.Digest = r.Sources.Sum()
		l := scripted(t, "run", 1, 0, 0.5)
		l.Summary.Seed, l.Code = seed, record.Code{Revisions: []record.Revision{r}}
		return l
	}
	for name, c := range map[string]struct {
		runs []*record.Loaded
		want string
	}{
		"a fold for each seed":  {[]*record.Loaded{newRun(1, "a.py", "1"), newRun(2, "b.py", "2"), newRun(3, "c.py", "3")}, "[3]"},
		"two modules, one seed": {[]*record.Loaded{newRun(1, "a.py", "1"), newRun(1, "b.py", "2")}, "[1 1]"},
		"an edit between seeds": {[]*record.Loaded{newRun(1, "a.py", "1"), newRun(2, "a.py", "edited")}, "[1 1]"},
		"edits of both modules": {[]*record.Loaded{newRun(1, "a.py", "edited"), newRun(2, "b.py", "edited")}, "[1 1]"},
	} {
		comparison, err := Compare(c.runs, nil)
		must(t, err)
		var sizes []int
		for _, pool := range comparison.Pools {
			sizes = append(sizes, len(pool.Runs))
		}
		if got := fmt.Sprint(sizes); got != c.want {
			t.Errorf("%s: rows of %s runs, want %s", name, got, c.want)
		}
	}
}
