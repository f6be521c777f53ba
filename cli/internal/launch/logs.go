package launch

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/internal/finding"
	"weir/internal/json"
	"weir/internal/logline"
	"weir/worker"
)

// AppendLog adds to the copy of a process's log in dir. Write gets the size of the copy so far.
func AppendLog(dir, id string, write func(w io.Writer, offset int64) error) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(dir, id+".log"), os.O_CREATE|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	offset, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		err = write(f, offset)
	}
	return errors.Join(err, f.Close())
}

const (
	trainerErrorPrefix   = "weir: warning: the trainer of "
	maxTrainerErrors     = 3
	maxTrainerErrorBytes = 8 << 10
	// MaxLogLineBytes limits what is read of a line.
	MaxLogLineBytes = 1 << 20
)

var (
	digitsPattern   = regexp.MustCompile(`\d+`)
	durationPattern = regexp.MustCompile(`[\d.]+[ \x{a0}]?(ms|s|min|m|h)\b`)
)

// LogScope is a part of a worker's log.
type LogScope int

// The scopes. What precedes the last start may come from code that has been corrected.
const (
	WholeLog LogScope = iota
	SinceLastStart
	// WarningsSinceLastStart also leaves out errors, which a run that has ended well has overcome.
	WarningsSinceLastStart
)

// ChooseFailureScope returns the part of the logs that may explain a failure. A cluster may restart a worker because of that
// failure, but the workers of a prepared script start only at the user's command.
func (l *Launch) ChooseFailureScope() LogScope {
	if l.HasClientPerSlot() {
		return SinceLastStart
	}
	return WholeLog
}

// visitLogs calls read for each log in dir.
func visitLogs(dir string, read func(id string, log io.Reader)) {
	entries, _ := os.ReadDir(dir) // without logs there is nothing to show
	for _, e := range entries {
		if id, isLog := strings.CutSuffix(e.Name(), ".log"); isLog {
			if f, err := os.Open(filepath.Join(dir, e.Name())); err == nil {
				read(id, f)
				f.Close()
			}
		}
	}
}

// PrintTrainerErrors prints the last error of the trainer in each log of dir. Errors that differ only in
// numbers appear once.
func PrintTrainerErrors(out io.Writer, dir string, scope LogScope) {
	shown := map[string]bool{}
	visitLogs(dir, func(id string, log io.Reader) {
		text := findLastTrainerError(log, scope)
		if key := digitsPattern.ReplaceAllString(text, ""); text != "" && !shown[key] && len(shown) < maxTrainerErrors {
			shown[key] = true
			fmt.Fprintf(out, "%s%s: %s\n", trainerErrorPrefix, id, MaskLines(text))
		}
	})
}

// PrintLoggedFindings prints one finding of each kind that the logs of dir have since their last starts. That
// is for those which no node has: of a private run, or of a worker that has yet to join.
func PrintLoggedFindings(out io.Writer, dir string, shown *finding.Shown, withPassing bool) {
	visitLogs(dir, func(id string, log io.Reader) {
		newest := map[finding.Kind]string{}
		scanTrainerLog(log, func() { clear(newest) }, func(e trainerEntry) {
			if e.Finding != "" && (withPassing || !finding.New(e.Finding, nil).IsPassing()) {
				newest[e.Finding] = e.message
			}
		})
		for _, kind := range slices.Sorted(maps.Keys(newest)) {
			if shown.Add(finding.New(kind, nil).About("in a log")) {
				fmt.Fprintf(out, "weir: %s: %s\n", id, MaskLines(newest[kind]))
			}
		}
	})
}

// findLastTrainerError returns the last entry of the trainer's logger that is no finding, with its cause, or "".
func findLastTrainerError(log io.Reader, scope LogScope) (last string) {
	restart := func() {
		if scope != WholeLog {
			last = ""
		}
	}
	scanTrainerLog(log, restart, func(e trainerEntry) {
		switch {
		case e.Finding != "" || isExitNoticeOfRelease070(e.message):
		case e.Error == "":
			last = trimWarningOfRelease070(e.message)
		case scope != WarningsSinceLastStart:
			last = e.message + ": " + e.Error
		}
	})
	return last
}

// trainerEntry is an entry of the trainer's logger, with its fields.
type trainerEntry struct {
	message string
	Error   string       `json:"error"`
	Finding finding.Kind `json:"finding"` // logline.FindingField
}

// scanTrainerLog calls restart for each start of the worker, and visit for each entry of the trainer's logger.
func scanTrainerLog(log io.Reader, restart func(), visit func(trainerEntry)) {
	entry := "" // it may have several lines
	flush := func() {
		if entry == "" {
			return
		}
		var e trainerEntry
		message, fields, _ := strings.Cut(entry, "\t{")
		_ = json.Unmarshal([]byte("{"+fields), &e) // an entry need not have fields
		e.message, entry = message, ""
		visit(e)
	}
	lines := bufio.NewScanner(log)
	for lines.Buffer(nil, MaxLogLineBytes); lines.Scan(); {
		line := logline.Parse(lines.Text())
		if line.Time.IsZero() {
			if entry != "" && len(entry) < maxTrainerErrorBytes && !strings.Contains(entry, "\t{") { // the fields come last
				entry += "\n" + line.Text
			}
			continue
		}
		flush()
		switch columns := strings.SplitN(line.Text, "\t", 4); { // time, level, logger, and the rest
		case len(columns) < 4:
		case columns[2] == worker.TrainerLogName:
			entry = columns[3]
		case logline.WorkerStarts.IsIn(line.Text):
			restart()
		}
	}
	flush()
}
