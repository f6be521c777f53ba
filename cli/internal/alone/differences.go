package alone

import (
	"fmt"
	"math"
	"regexp"
	"strings"

	"weir/cli/internal/display"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/problem"
	"weir/record"
)

// A script may have a habit that weir cannot see, such as a counter of its own. It then shows in what the script does.

// listDifferences returns a sentence for each way in which the script has behaved otherwise in the run than alone.
func listDifferences(l *record.Loaded, baseline, run Outcome) (lines []string) {
	lines = listFileDifferences(baseline.Written, run.Written)
	own, other := len(baseline.Evaluations), len(run.Evaluations)
	lacksOnlyStart := baseline.validatesAtStart && own == other+1 // a run records no metric of its initial model
	hasLostSome := other < own && finding.Set(l.Summary.Findings).Has(finding.UnrecordedValidation)
	if own != other && !lacksOnlyStart && !hasLostSome && len(l.Evaluated) < maxCountedValidations {
		lines = append(lines, fmt.Sprintf("validations: %d alone, and %d in the run", own, other))
	}
	if line := describeRateDifference(l, baseline); line != "" {
		lines = append(lines, line)
	}
	return lines
}

// maxCountedValidations is the number up to which a loaded record certainly has all evaluations.
const maxCountedValidations = 1000

// maxSizeRatio allows for numbers with more digits, and for other paths within a file.
const maxSizeRatio = 1.5

func listFileDifferences(own, other map[string]int64) (lines []string) {
	if own == nil || other == nil {
		return []string{"files: not compared, since they could not be listed"}
	}
	own, other = maskTimes(own), maskTimes(other)
	var onlyAlone, onlyInRun, resized []string
	for _, name := range ListNames(own) {
		size, isShared := other[name]
		switch {
		case isIncidental(name):
		case !isShared:
			onlyAlone = append(onlyAlone, name)
		case float64(max(size, own[name])) > maxSizeRatio*float64(min(size, own[name])):
			resized = append(resized, fmt.Sprintf("%s (%d bytes alone, %d in the run)", name, own[name], size))
		}
	}
	for _, name := range ListNames(other) {
		if _, isShared := own[name]; !isShared && !isIncidental(name) {
			onlyInRun = append(onlyInRun, name)
		}
	}
	for i, names := range [][]string{onlyAlone, onlyInRun, resized} {
		if what := []string{"written only alone", "written only in the run", "of another size"}[i]; len(names) > 0 {
			lines = append(lines, display.ReplaceUnprintable("files "+what+": "+words.ShortList(names)))
		}
	}
	return lines
}

// timePattern matches a date or a time in a file's name, such as 2027-01-05/09-37-08, 0105_093708, 09h_37m_08s or 09:37:08.
var timePattern = regexp.MustCompile(`\d{4}-\d\d-\d\d([T_ /-]\d\d([-:_]\d\d){1,2})?|\d{4,8}[_-][0-2]\d[0-5]\d[0-5]\d|` +
	`[0-2]\d(h[_-]?|[:-])[0-5]\d(m[_-]?|[:-])[0-5]\d`)

// maskTimes returns the files under names without times, which differ between any two starts of a script.
func maskTimes(sizes map[string]int64) map[string]int64 {
	masked := map[string]int64{}
	for name, size := range sizes {
		name = timePattern.ReplaceAllString(name, "TIME")
		masked[name] = max(masked[name], size)
	}
	return masked
}

// isIncidental reports whether a file is TensorBoard's, whose name has the time and the process.
func isIncidental(name string) bool {
	return strings.Contains(name, "events.out.tfevents.")
}

// rateInterval has the lowest and the highest learning rate of the script alone, from a step until the next interval.
type rateInterval struct {
	Step float64 `json:"step"`
	Min  float64 `json:"min"`
	Max  float64 `json:"max"`
}

const (
	// positionMargin is the share of the timeline by which a step's place may differ, as after a skipped step.
	positionMargin = 0.03
	// A rate differs if it is off by more than rateTolerance, and by more than peakTolerance of the highest rate.
	rateTolerance = 0.05
	peakTolerance = 0.01
	rateMetric    = "lr"
)

// describeRateDifference names the first round whose learning rate the script alone does not have at about that step, or returns "".
func describeRateDifference(l *record.Loaded, baseline Outcome) string {
	ends := l.LocateVersions()
	if len(baseline.rates) == 0 || len(ends) == 0 {
		return ""
	}
	length := baseline.optimizerSteps // of the run, in steps of the script alone: either side may have stopped early
	if own := baseline.CountSteps(l); own > 0 {
		length *= float64(l.Summary.Steps) / own
	}
	_, peak := findRateRange(baseline.rates, 0, math.Inf(1))
	margin := positionMargin*length + 1
	convert := func(step uint64) float64 { return float64(step) / float64(max(1, l.Summary.Steps)) * length }
	for _, u := range l.Updates {
		rate, isReported := readMetric(u, rateMetric)
		if !isReported || u.Version == 0 || u.Version >= l.Summary.Versions { // the last rate follows the last step
			continue
		}
		if end, _ := readMetric(u, problem.EndMetric); uint64(end) < ends[u.Version] { // a late update has an earlier round's rate
			continue
		}
		from, to := convert(ends[u.Version-1]), convert(ends[u.Version])
		if to >= baseline.optimizerSteps {
			break
		}
		low, high := findRateRange(baseline.rates, from-margin, to+margin)
		if nearest := max(low, min(high, rate)); math.Abs(rate-nearest) > max(rateTolerance*nearest, peakTolerance*peak) {
			_, own := findRateRange(baseline.rates, to, to)
			return fmt.Sprintf("learning rate near step %.0f of %.0f: %.3g alone, and %.3g in the run", to, baseline.optimizerSteps, own, rate)
		}
	}
	return ""
}

func findRateRange(rates []rateInterval, from, to float64) (low, high float64) {
	low, high = math.Inf(1), math.Inf(-1)
	for i, r := range rates {
		if r.Step <= to && (i+1 == len(rates) || rates[i+1].Step > from) {
			low, high = min(low, r.Min), max(high, r.Max)
		}
	}
	return low, high
}
