package launch

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"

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
	maxTrainerErrors     = 3
	maxTrainerErrorBytes = 8 << 10
	exitWaitPrefix       = "the run is over; waiting" // a notice of the trainer's logger that is no error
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
)

// PrintTrainerErrors prints the last error of the trainer in each log of dir. Errors that differ only in
// numbers appear once.
func PrintTrainerErrors(out io.Writer, dir string, scope LogScope) {
	entries, _ := os.ReadDir(dir) // without logs there is nothing to show
	shown := map[string]bool{}
	for _, e := range entries {
		id, isLog := strings.CutSuffix(e.Name(), ".log")
		if !isLog || len(shown) == maxTrainerErrors {
			continue
		}
		f, err := os.Open(filepath.Join(dir, e.Name()))
		if err != nil {
			continue
		}
		text := findLastTrainerError(f, scope)
		f.Close()
		if key := digitsPattern.ReplaceAllString(text, ""); text != "" && !shown[key] {
			shown[key] = true
			fmt.Fprintf(out, "weir: warning: the trainer of %s: %s\n", id, MaskLines(text))
		}
	}
}

// findLastTrainerError returns the last entry of the trainer's logger, with its cause, or "".
func findLastTrainerError(log io.Reader, scope LogScope) string {
	entry, isInside := "", false
	lines := bufio.NewScanner(log)
	for lines.Buffer(nil, MaxLogLineBytes); lines.Scan(); {
		if line := logline.Parse(lines.Text()); !line.Time.IsZero() {
			columns := strings.SplitN(line.Text, "\t", 4) // time, level, logger, and the rest
			isInside = len(columns) == 4 && columns[2] == worker.TrainerLogName && !strings.HasPrefix(columns[3], exitWaitPrefix)
			if isInside {
				entry = columns[3]
			} else if scope == SinceLastStart && len(columns) == 4 && columns[2] == logline.WorkerStarts { // it has no logger
				entry = ""
			}
		} else if isInside && len(entry) < maxTrainerErrorBytes && !strings.Contains(entry, "\t{") { // the fields come last
			entry += "\n" + line.Text
		}
	}
	message, fields, _ := strings.Cut(entry, "\t{")
	var cause struct {
		Error string `json:"error"`
	}
	if json.Unmarshal([]byte("{"+fields), &cause) == nil && cause.Error != "" {
		message += ": " + cause.Error
	}
	return strings.TrimPrefix(message, "warning: ")
}
