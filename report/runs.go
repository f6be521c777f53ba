package report

import (
	"io"
	"slices"
	"strings"

	"weir/config"
	"weir/record"
	"weir/report/causes"
)

// RunSet is a set of runs to compare. It keeps only what a comparison shows of each run, so that a
// thousand runs fit into 200 MB.
type RunSet struct {
	runs     []loadedRun
	analyses []criticalPathAnalysis
}

// criticalPathAnalysis holds the results of a run's critical-path analysis.
type criticalPathAnalysis struct {
	timeShares *causes.Shares
	littlesLaw *causes.LittlesLaw
	workers    []causes.WorkerShare
	findings   []causes.Finding
}

func analyseCriticalPath(l *record.Loaded) criticalPathAnalysis {
	c := causes.Analyse(l)
	shares := c.Shares()
	workers, findings := c.Diagnose(shares)
	return criticalPathAnalysis{timeShares: shares, littlesLaw: c.LittlesLaw(), workers: workers, findings: findings}
}

// Limits on the evaluations kept in memory. Up to a hundred runs keep all that record.Loaded has.
// More runs keep fewer each, since their curves overlap anyway.
const (
	maxTotalEvaluations  = 200_000 // summed over all runs
	minEvaluationsPerRun = 200
)

// ReadRuns loads the runs in the given folders, one at a time.
func ReadRuns(dirs []string) (*RunSet, error) {
	r := &RunSet{}
	maxPerRun := max(minEvaluationsPerRun, maxTotalEvaluations/max(1, len(dirs)))
	interned := map[string]string{}
	for _, dir := range dirs {
		l, err := record.Open(dir)
		if err != nil {
			return nil, err
		}
		r.runs, r.analyses = append(r.runs, loadedRun{trimForComparison(l, maxPerRun, interned)}),
			append(r.analyses, analyseCriticalPath(l))
	}
	return r, nil
}

// trimForComparison returns a copy of l with only what a comparison needs. It interns the keys and
// values of settings in the map interned, because most runs share them.
func trimForComparison(l *record.Loaded, maxEvaluations int, interned map[string]string) *record.Loaded {
	intern := func(text string) string {
		if known, found := interned[text]; found {
			return known
		}
		text = strings.Clone(text)
		interned[text] = text
		return text
	}
	short := *l
	short.Updates, short.Commits, short.Reasons = nil, nil, nil
	short.Summary.Bias.Share, short.Summary.Bias.Target = nil, nil
	short.Summary.Cycles, short.Summary.Unfinished, short.Summary.Theta, short.Summary.Clipping = nil, nil, nil, nil
	short.Summary.Workers, short.Summary.Events = nil, nil
	short.Settings = make([]config.Setting, len(l.Settings))
	for i, s := range l.Settings {
		short.Settings[i] = config.Setting{Key: intern(s.Key), Value: intern(s.Value)}
	}
	short.Versions = slices.Clone(l.Versions[max(0, len(l.Versions)-2):]) // enough for hasProgressAlong
	evaluated := record.Thinned[record.VersionRow]{Max: maxEvaluations}
	for _, v := range l.Evaluated {
		evaluated.Add(v)
	}
	short.Evaluated = slices.Clone(evaluated.Rows())
	return &short
}

// Compare compares the runs, as the function Compare does.
func (r *RunSet) Compare(target *Target) (Comparison, error) {
	return compareRuns(r.runs, r.analyses, target)
}

// WriteFile writes the page of a comparison of several runs to a file, atomically.
func (r *RunSet) WriteFile(path string, c Comparison) error {
	return writeFile(path, func(w io.Writer) error { return comparisonPage(r.runs, c).write(w) })
}
