// Package alone runs a prepared script without weir, and compares it with a run: weir run --compare.
package alone

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/internal/display"
	"weir/internal/json"
	"weir/problem"
	"weir/record"
	"weir/trainer"
)

// LogFile is the output of the script alone, in the run's folder.
const LogFile = "alone.log"

// Outcome is what a script has come to, alone or in a run.
type Outcome struct {
	Name            string
	TotalSeconds    float64 // from the command to its results; 0 if that was not measured
	TrainingSeconds float64
	Evaluations     []map[string]float64
	Final           map[string]float64 // what the script has measured after its training
	Written         map[string]int64   // the sizes of the files that it has written into its folder; nil if unknown

	position, optimizerSteps float64 // of the script alone: see PROTOCOL.md
	rates                    []rateInterval
	validatesAtStart         bool
	log                      string // the path of the script's output; empty if the script has not run
}

// Runner runs a script with the given variables, and returns the file whose path it has put into the variable resultFile.
// It also returns Outcome.Written.
type Runner func(env []string, resultFile string, output io.Writer) ([]byte, map[string]int64, error)

// Run runs a script alone, with its log in dir. It has the run's seed, so that it splits its data alike.
func Run(dir string, seed uint64, run Runner) (Outcome, error) {
	o := Outcome{log: filepath.Join(dir, LogFile)}
	output, err := os.Create(o.log)
	if err != nil {
		return o, err
	}
	began := time.Now()
	env := []string{fmt.Sprint("WEIR_SHARED_SEED=", seed), "PYTHONHASHSEED=0", "PYTHONUNBUFFERED=1", trainer.TrialVariable}
	text, written, err := run(env, "WEIR_ALONE_FILE", output)
	o.TotalSeconds = time.Since(began).Seconds()
	var result struct {
		Seconds     float64              `json:"seconds"`
		Evaluations []map[string]float64 `json:"evaluations"`
		Final       map[string]float64   `json:"final"`
		Position    float64              `json:"position"`
		Steps       float64              `json:"steps"`
		Rates       []rateInterval       `json:"rates"`

		ValidatesAtStart bool `json:"validates_at_start"`
	}
	if err = errors.Join(err, output.Close()); err == nil {
		err = json.Unmarshal(text, &result)
	}
	if err != nil {
		lines := strings.Join(readLastLines(o.log, shownErrorLines), "\n  ")
		return o, fmt.Errorf("the script alone has failed: %w. Its last lines:\n  %s", err, lines)
	}
	o.TrainingSeconds, o.Evaluations, o.Final, o.Written = result.Seconds, result.Evaluations, result.Final, written
	o.position, o.optimizerSteps, o.rates, o.validatesAtStart = result.Position, result.Steps, result.Rates, result.ValidatesAtStart
	return o, nil
}

// CountSteps returns how far the script alone has come, in the steps of a run's timeline. It is 0 if the script has not said.
func (o Outcome) CountSteps(l *record.Loaded) float64 {
	for _, u := range l.Updates {
		if batches, isReported := readMetric(u, problem.BatchesPerStepMetric); isReported && batches > 0 {
			return o.position / batches
		}
	}
	return o.position
}

// CopyLog copies the script's output into a run's folder, if the script has run.
func (o Outcome) CopyLog(dir string) error {
	if o.log == "" {
		return nil
	}
	text, err := os.ReadFile(o.log)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, LogFile), text, 0o666)
}

// NewOutcome returns the outcome of a run, without its total time. log and result are those of the delivered script.
func NewOutcome(l *record.Loaded, name, log string, result trainer.ScriptResult) Outcome {
	o := Outcome{Name: name, TrainingSeconds: l.Summary.VirtualSeconds, Final: result.Final, log: log}
	for _, row := range l.Evaluated {
		metrics := map[string]float64{}
		for _, m := range row.Metrics {
			metrics[m.Name] = m.Value
		}
		if len(metrics) > 0 { // a boundary may have only a checkpoint
			o.Evaluations = append(o.Evaluations, metrics)
		}
	}
	return o
}

// Machine is a client of a run, with its median time for a step.
type Machine struct {
	Client      int
	StepSeconds float64
}

// FindExchange returns the shortest time that a script has spent on a round besides its steps. A stall only adds to that time.
func FindExchange(l *record.Loaded) (shortest time.Duration) {
	for _, u := range l.Updates {
		if seconds, _ := readMetric(u, problem.ExchangeSecondsMetric); seconds > 0 {
			own := time.Duration(seconds * float64(time.Second))
			shortest = min(cmp.Or(shortest, own), own)
		}
	}
	return shortest
}

// FindFastest returns the fastest of the clients that stayed until the end of a run.
func FindFastest(l *record.Loaded) (fastest Machine, isKnown bool) {
	times := map[int][]float64{}
	for _, u := range l.Updates {
		if seconds, isReported := readMetric(u, problem.StepSecondsMetric); isReported {
			times[u.Client] = append(times[u.Client], seconds)
		}
	}
	fastest.StepSeconds = math.Inf(1)
	for _, client := range slices.Sorted(maps.Keys(times)) {
		own := times[client]
		own = own[min(1, len(own)-1):] // the first step of a process is slow
		if seconds := findMedian(own); seconds < fastest.StepSeconds && !slices.Contains(l.Summary.DepartedClients, client) {
			fastest, isKnown = Machine{client, seconds}, true
		}
	}
	return fastest, isKnown
}

// SumValidations returns the seconds that a client has spent at all boundaries but the last, which no round reports.
func SumValidations(l *record.Loaded, client int) (seconds float64) {
	for _, u := range l.Updates {
		if took, isReported := readMetric(u, problem.ValidationSecondsMetric); isReported && u.Client == client {
			seconds += took
		}
	}
	return seconds
}

func readMetric(u record.UpdateRow, name string) (float64, bool) {
	if u.Reported == nil {
		return 0, false
	}
	return u.Reported.Get(name)
}

func findMedian(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// readLastLines returns the end of a script's output, without weir's own warnings and without progress bars.
func readLastLines(path string, count int) (lines []string) {
	const maxBytes = 16 << 10
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()                      //nolint:errcheck // it was only read
	_, _ = file.Seek(-maxBytes, io.SeekEnd) // a shorter file is read from its start
	text, _ := io.ReadAll(io.LimitReader(file, maxBytes))
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		line = line[strings.LastIndex(line, "\r")+1:]
		if line != "" && !strings.HasPrefix(line, "warning: ") && !strings.HasPrefix(line, "weir: ") {
			lines = append(lines, display.ReplaceUnprintable(line))
		}
	}
	return lines[max(0, len(lines)-count):]
}
