package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/config"
)

// Pool groups the runs of one config, which differ only in their seeds.
type Pool struct {
	Label   string              `json:"label"`             // the name, plus the varied settings that distinguish pools of the same name
	Varied  map[string]string   `json:"varied"`            // by key, the values of the stated settings in which the pools differ
	Runs    []int               `json:"runs"`              // indices into Comparison.Runs
	Methods string              `json:"methods,omitempty"` // the description of the runs
	Figures map[string]Estimate `json:"figures"`
}

// Estimate is the mean of a statistic over the runs of a pool, with its standard error.
type Estimate struct {
	Mean  float64 `json:"mean"`           // NaN if no run has a value
	Error float64 `json:"standard_error"` // standard error of the mean; NaN for fewer than two runs
	N     int     `json:"runs"`           // number of runs that have a value
	Of    int     `json:"of"`             // number of runs in the pool
}

// NewEstimate returns the mean and standard error of the finite values.
func NewEstimate(values []float64) Estimate {
	e := Estimate{Of: len(values)}
	finite := slices.DeleteFunc(slices.Clone(values), func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
	e.N = len(finite)
	sum, squares := 0.0, 0.0
	for _, v := range finite {
		sum += v
	}
	e.Mean = sum / float64(e.N)
	for _, v := range finite {
		squares += (v - e.Mean) * (v - e.Mean)
	}
	e.Error = math.Sqrt(squares / float64(e.N-1) / float64(e.N))
	return e
}

// String formats the mean and its standard error, to two significant digits of the error:
// 0.8555 ± 0.0012. If some runs lack a value, it adds how many have one.
func (e Estimate) String() string {
	if e.N == 0 {
		return missingValueText
	}
	var text string
	varies := e.N > 1 && e.Error > 1e-12*math.Abs(e.Mean)
	if largest := math.Max(math.Abs(e.Mean), e.Error); varies && largest < 1e-4 { // the threshold of format 'g'
		digits := math.Floor(math.Log10(math.Abs(e.Mean))) - math.Floor(math.Log10(e.Error)) + 1
		text = strconv.FormatFloat(e.Mean, 'e', int(max(0, digits)), 64) + " ± " + strconv.FormatFloat(e.Error, 'e', 1, 64)
	} else if varies {
		decimals := int(min(max(0, 1-math.Floor(math.Log10(e.Error))), 9))
		text = strconv.FormatFloat(e.Mean, 'f', decimals, 64) + " ± " + strconv.FormatFloat(e.Error, 'f', decimals, 64)
	} else if text = strconv.FormatFloat(e.Mean, 'g', 4, 64); math.Abs(e.Mean) >= 1e4 {
		text = strconv.FormatFloat(e.Mean, 'f', 0, 64)
	}
	return text + e.describeMissingRuns()
}

// describeMissingRuns says how many runs have a value, unless all do.
func (e Estimate) describeMissingRuns() string {
	if e.N < e.Of {
		return fmt.Sprintf(" (%d of %d)", e.N, e.Of)
	}
	return ""
}

// dividedBy returns the estimate divided by unit.
func (e Estimate) dividedBy(unit float64) Estimate {
	e.Mean, e.Error = e.Mean/unit, e.Error/unit
	return e
}

// groupRunsByConfig groups the runs of one code that differ only in their seeds. A run whose seed is
// already in its group starts a new group, because it is a repetition and not an independent
// sample.
func groupRunsByConfig(runs []loadedRun) []Pool {
	var all []Pool
	var configs []string
	for _, l := range runs {
		configs = append(configs, l.Summary.Kind+fmt.Sprint(comparableSettings(l.Settings)))
	}
	codes := identifyCodes(runs, configs)
	for i, l := range runs {
		at := slices.IndexFunc(all, func(p Pool) bool {
			return configs[p.Runs[0]] == configs[i] && codes[p.Runs[0]] == codes[i] &&
				!slices.ContainsFunc(p.Runs, func(j int) bool { return runs[j].Summary.Seed == l.Summary.Seed })
		})
		if at < 0 {
			at, all = len(all), append(all, Pool{Methods: config.RunDescription{Methods: l.Summary.Methods}.FormatMethods()})
		}
		all[at].Runs = append(all[at].Runs, i)
	}
	return all
}

// comparableSettings normalises settings so that runs of one config compare equal. It sorts the
// keys, and drops the seed and zero values, which a config.yaml has only if they were explicit.
func comparableSettings(all []config.Setting) []config.Setting {
	kept := slices.DeleteFunc(slices.Clone(all), func(s config.Setting) bool {
		isZero := slices.Contains([]string{"0", "0s", "false"}, s.Value)
		return s.Key == "seed" || isZero && !strings.Contains(s.Key, ".args.")
	})
	slices.SortFunc(kept, func(a, b config.Setting) int { return strings.Compare(a.Key, b.Key) })
	return kept
}

// findRunWithSameSeed returns the index of the run in p to compare run i with: the run with the
// same seed, or otherwise the first.
func (c *Comparison) findRunWithSameSeed(p Pool, i int) int {
	for _, j := range p.Runs {
		if c.Runs[j].Seed == c.Runs[i].Seed {
			return j
		}
	}
	return p.Runs[0]
}

// computeGroupStatistics computes Figures for every pool.
func (c *Comparison) computeGroupStatistics() {
	for p := range c.Pools {
		c.Pools[p].Figures = map[string]Estimate{}
		for _, column := range c.columns() {
			var values []float64
			for _, i := range c.Pools[p].Runs {
				values = append(values, column.valueOf(&c.Runs[i], &c.Runs[c.findRunWithSameSeed(c.Pools[0], i)]))
			}
			e := NewEstimate(values)
			// Averaging only the runs that were long enough would bias the pool's mean.
			if e.N < e.Of && (column.key == "last10_mean" || column.key == "last50_mean") {
				e = NewEstimate(nil)
			}
			c.Pools[p].Figures[column.key] = e
		}
	}
}
