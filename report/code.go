package report

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"weir/config"
	"weir/internal/words"
	"weir/report/chart"
)

// codeKey is a pseudo-key for the identity of a run's code.
const codeKey = "code"

// identifyCodes returns for each run a text that is equal for runs whose code lets them be pooled.
// configs has the text of each run's config.
func identifyCodes(runs []loadedRun, configs []string) []string {
	codes, byConfig := make([]string, len(runs)), map[string][]int{}
	for i, text := range configs {
		byConfig[text] = append(byConfig[text], i)
	}
	for _, members := range byConfig {
		// A run that has recorded more files comes first, and stands for those whose files it includes.
		slices.SortStableFunc(members, func(a, b int) int {
			return len(runs[b].Code.Newest().Sources) - len(runs[a].Code.Newest().Sources)
		})
		byCode := map[string][]int{}
		for _, i := range members {
			first := members[slices.IndexFunc(members, func(other int) bool { return runs[other].Code.Includes(runs[i].Code) })]
			code := runs[first].Code.Identity()
			byCode[code] = append(byCode[code], i)
		}
		mergeCodesOfOneFolder(runs, byCode)
		if len(byCode) == 2 && byCode[""] != nil { // seeds were added to the runs of an earlier release
			continue
		}
		for code, same := range byCode {
			seeds := map[uint64]bool{}
			for _, i := range same {
				seeds[runs[i].Summary.Seed] = true
			}
			followsSeed := len(seeds) == len(same) // as in a loop over seeds, whose variables may also choose a device
			for _, i := range same {
				if codes[i] = code; !followsSeed {
					codes[i] += runs[i].Code.Newest().Values
				}
			}
		}
		differing := listDifferingInputs(runs, members)
		for _, i := range members {
			for _, name := range differing {
				codes[i] += runs[i].Code.Newest().Inputs[name]
			}
		}
	}
	return codes
}

// listDifferingInputs returns the sorted names of the files that some of the given runs have read with different contents.
func listDifferingInputs(runs []loadedRun, members []int) []string {
	digests, differs := map[string]string{}, map[string]bool{}
	for _, i := range members {
		for name, digest := range runs[i].Code.Newest().Inputs {
			if digests[name] = cmp.Or(digests[name], digest); digests[name] != digest {
				differs[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(differs))
}

// mergeCodesOfOneFolder merges the runs whose seeds have loaded different modules of one folder, such as the folds of
// a data set. If a seed repeats, something else has chosen the modules, and the runs stay apart.
func mergeCodesOfOneFolder(runs []loadedRun, byCode map[string][]int) {
	codes := slices.Sorted(maps.Keys(byCode))
	for i, code := range codes {
		for _, earlier := range codes[:i] {
			if canPool(runs, byCode[earlier], byCode[code]) {
				byCode[earlier] = append(byCode[earlier], byCode[code]...)
				delete(byCode, code)
			}
		}
	}
}

func canPool(runs []loadedRun, first, second []int) bool {
	for _, i := range first {
		for _, k := range second {
			a, b := &runs[i], &runs[k]
			if a.Summary.Seed == b.Summary.Seed || !a.Code.CouldLoad(b.Code) && !b.Code.CouldLoad(a.Code) {
				return false
			}
		}
	}
	return len(first) > 0 && len(second) > 0
}

// abbreviateCode returns a short name for a run's code, or "" if the code is unknown.
func (l loadedRun) abbreviateCode() string {
	if newest := l.Code.Newest(); len(l.Code.Revisions) > 1 || newest.Values != "" || len(newest.Inputs) > 0 {
		return fmt.Sprintf("%.4x", sha256.Sum256([]byte(l.Code.Identity()+newest.Values+newest.Inputs.Sum())))
	}
	return fmt.Sprintf("%.8s", l.Code.Identity())
}

// describeCodeDifferences returns the notes of a table about its runs' code.
func (c *Comparison) describeCodeDifferences(runs []loadedRun) (notes []string) {
	digests, changed := map[string]string{}, map[string]bool{}
	for _, p := range c.Pools {
		code := runs[p.Runs[0]].Code
		for name, digest := range code.Newest().Sources {
			if digests[name] = cmp.Or(digests[name], digest); digests[name] != digest {
				changed[name] = true
			}
		}
		if slices.ContainsFunc(p.Runs, func(i int) bool { return runs[i].Code.Newest().Values != code.Newest().Values }) {
			notes = append(notes, "The functions of "+p.Label+" read a variable that differs between its seeds: "+
				"unless that is the seed, the row mixes different methods.")
		}
		for _, change := range code.DescribeChanges() {
			notes = append(notes, "In "+p.Label+", "+change+".")
		}
	}
	names := slices.Sorted(maps.Keys(changed))
	if len(names) > 0 {
		notes = append(notes, "The rows differ in the code of "+words.ShortList(names)+".")
	}
	var firsts []int
	for _, p := range c.Pools {
		firsts = append(firsts, p.Runs[0])
	}
	if inputs := listDifferingInputs(runs, firsts); len(inputs) > 0 {
		notes = append(notes, "The rows have read different contents of "+words.ShortList(inputs)+".")
	}
	if slices.ContainsFunc(runs, func(l loadedRun) bool { return l.Code.Newest().IsPresumed(names) }) {
		notes = append(notes, "That code counts because the trainer may load it unseen: if it does not, set problem.loaded_code_only: true.")
	}
	if a, b := findUnequalRepetition(runs); a != "" {
		notes = append(notes, a+" and "+b+" have the same config and seed, but different models: something that the record lacks has changed.")
	}
	return notes
}

// findUnequalRepetition returns the folders of two simulations that should have made one model, but did not.
func findUnequalRepetition(runs []loadedRun) (a, b string) {
	firsts := map[string]loadedRun{}
	for _, l := range runs {
		s := &l.Summary
		if s.Kind != "sim" || s.Privacy != nil || !config.IsStopCondition(s.StoppedBy) {
			continue
		}
		key := fmt.Sprint(s.Seed, l.Rules, comparableSettings(l.Settings), l.abbreviateCode())
		if first, isRepeated := firsts[key]; isRepeated && first.Summary.ModelDigest != s.ModelDigest {
			return first.Dir, l.Dir
		}
		firsts[key] = l
	}
	return "", ""
}

// codePanel lists the revisions of a run's code.
func codePanel(l loadedRun) panel {
	p := panel{Title: "Code", Wide: true}
	for _, r := range l.Code.Revisions {
		note := words.ShortList(slices.Sorted(maps.Keys(r.Sources)))
		if r.Commit != "" {
			note += "; git commit " + r.Commit
		}
		p.Rows = append(p.Rows, labelledValue{"from version " + chart.Count(r.AfterVersion), fmt.Sprintf("%.8s", r.Digest), note})
	}
	return p
}
