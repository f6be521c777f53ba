package cli

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"weir/cli/console"
	"weir/cli/internal/remote"
	"weir/internal/dirlock"
	"weir/internal/logline"
)

type logsCmd struct {
	Dir     string   `arg:"" name:"run" help:"Folder of a launch, or of a run of weir up or scripts/cluster collect, or the address of a submitted run, such as team:17."`
	Members []string `arg:"" optional:"" name:"member" help:"Show only these nodes and workers, such as node-1 worker-2."`
	Follow  bool     `short:"f" help:"Keep printing new lines until the run finishes."`

	isMirrored bool // the run belongs to a service or a launch, so its logs may appear later
}

func (logsCmd) Help() string {
	return `Merges the logs of the nodes and workers by time. Each line begins with the name of its process.

Examples:

  weir logs runs/quickstart-1
  weir logs launches/train
  weir logs runs/quickstart-1 node-1 node-2 --follow`
}

// Run prints the logs.
func (c *logsCmd) Run(ctx context.Context, term console.Terminal) error {
	works := func() (bool, error) {
		free, err := dirlock.IsUnlocked(c.Dir)
		return !free, err
	}
	if remote.IsAddress(c.Dir) {
		f, err := remote.FindRun(ctx, c.Dir)
		if err != nil {
			return err
		}
		if f.Began == 0 && (!c.Follow || f.State.IsFinished()) {
			return console.Usagef("%s", f.StatusLine())
		}
		if c.Dir, err = os.MkdirTemp("", "weir-logs-"); err != nil {
			return err
		}
		defer os.RemoveAll(c.Dir) //nolint:errcheck // in the system's temporary folder
		m := remote.NewLogMirror(f, c.Dir)
		c.isMirrored, works = true, func() (bool, error) { return m.Update(ctx) }
	} else if isLaunchFolder(c.Dir) {
		w, err := newLaunchWatcher(c.Dir, term)
		if err != nil {
			return err
		}
		defer w.Close()
		if c.Dir, err = os.MkdirTemp("", "weir-logs-"); err != nil {
			return err
		}
		defer os.RemoveAll(c.Dir) //nolint:errcheck // in the system's temporary folder
		c.isMirrored, works = true, w.mirrorLogs(ctx, term, c.Dir)
	}
	var logs []*processLog
	defer func() {
		for _, l := range logs {
			l.file.Close() //nolint:errcheck // nothing was written
		}
	}()
	out := bufio.NewWriter(term.Out)
	for {
		working, err := works() // checked before reading, so that the last read misses nothing
		if err == nil {
			logs, err = c.openNewLogs(logs)
		}
		if err != nil {
			return ignoreCanceled(err)
		}
		width := 0
		for _, l := range logs {
			width = max(width, len(l.name))
		}
		last := !c.Follow || !working
		for l := nextLogByTime(logs, last); l != nil; l = nextLogByTime(logs, last) {
			fmt.Fprintf(out, "%-*s  %s\n", width, l.name, strings.Map(maskControlRune, strings.TrimRight(l.line, "\r\n")))
			l.line = ""
		}
		if err := out.Flush(); err != nil || last {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(remote.LogPollInterval):
		}
	}
}

// openNewLogs appends the log files that have appeared since the last call.
func (c *logsCmd) openNewLogs(logs []*processLog) ([]*processLog, error) {
	paths, err := filepath.Glob(filepath.Join(c.Dir, "logs", "*.log"))
	if err != nil {
		return logs, err
	}
	var names []string
	for _, path := range paths {
		names = append(names, strings.TrimSuffix(filepath.Base(path), ".log"))
	}
	if len(paths) == 0 && !c.isMirrored {
		return logs, console.Usagef("%s: has no logs: only runs of weir up have", c.Dir)
	}
	for _, m := range c.Members {
		if !slices.Contains(names, m) && !(c.isMirrored && c.Follow) {
			return logs, console.Usagef("%s: must be one of %s", m, strings.Join(names, ", "))
		}
	}
	for i, path := range paths {
		if len(c.Members) > 0 && !slices.Contains(c.Members, names[i]) ||
			slices.ContainsFunc(logs, func(l *processLog) bool { return l.name == names[i] }) {
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return logs, err
		}
		logs = append(logs, &processLog{name: names[i], file: f, reader: bufio.NewReader(f)})
	}
	return logs, nil
}

// processLog reads the log file of one node or worker.
type processLog struct {
	name     string
	file     *os.File
	reader   *bufio.Reader
	line     string // the next line to print, which may be incomplete
	lineTime time.Time
}

// readLine fills l.line, and reports whether it holds a complete line. With final, which says that
// the log is no longer written, an incomplete line counts too.
func (l *processLog) readLine(final bool) bool {
	if !strings.HasSuffix(l.line, "\n") {
		more, _ := l.reader.ReadString('\n') //nolint:errcheck // EOF only means that no more is written yet
		l.line += more
		// A line without a timestamp, such as a stack trace, keeps the previous time.
		if entry := logline.Parse(l.line); !entry.Time.IsZero() {
			l.line, l.lineTime = entry.Text, entry.Time
		}
	}
	return strings.HasSuffix(l.line, "\n") || final && l.line != ""
}

// nextLogByTime returns the log whose next line is the earliest, or nil if no log has a line.
func nextLogByTime(logs []*processLog, final bool) *processLog {
	var first *processLog
	for _, l := range logs {
		if l.readLine(final) && (first == nil || l.lineTime.Before(first.lineTime)) {
			first = l
		}
	}
	return first
}

// maskControlRune replaces control characters except tabs, so a site's log cannot move the cursor.
func maskControlRune(r rune) rune {
	if unicode.IsControl(r) && r != '\t' {
		return '?'
	}
	return r
}
