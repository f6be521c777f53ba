package cli

import (
	"bufio"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/remote"
	"weir/internal/dirlock"
	"weir/internal/logline"
)

type logsCmd struct {
	Dir     string   `arg:"" name:"run" help:"Folder of a launch or of a run, or the address of a submitted run, such as team:17."`
	Members []string `arg:"" optional:"" name:"member" help:"Show only these nodes, workers and trainers, such as node-1 worker-2 trainer-0."`
	Follow  bool     `short:"f" help:"Keep printing new lines until the run finishes."`

	isMirrored bool // the run belongs to a service or a launch, so its logs may appear later
}

func (logsCmd) Help() string {
	return `Merges the logs of the nodes and workers by time. Each line begins with the name of its process.

What a script prints has no times, and comes first. Its name is trainer-N, after its worker's if it has one. With
problem.isolate, N is the client.

Examples:

  weir logs runs/quickstart-1
  weir logs launches/train
  weir logs launches/train trainer-0 --follow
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
			logs, err = c.openNewLogs(logs, c.Follow && working)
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
			fmt.Fprintf(out, "%-*s  %s\n", width, l.name, strings.Map(maskControlRune, l.formatLine()))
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

// findLogs returns the paths of a run's logs by their names.
func findLogs(dir string) map[string]string {
	paths := map[string]string{}
	for _, pattern := range []string{
		"logs/*.log", "trainers/*.log", "logs/*/*.log",
		"checkpoint/workers/*/trainers/*.log", "workers/*/trainers/*.log", "files/*/trainers/*.log",
	} {
		files, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, file := range files {
			parts := strings.Split(strings.TrimPrefix(strings.TrimSuffix(file, ".log"), "checkpoint/"), "/")
			name := parts[1]
			if parts[0] == "trainers" {
				name = trainerNamePrefix + name
			} else if len(parts) > 2 {
				name += "/" + trainerNamePrefix + parts[len(parts)-1]
			}
			paths[name] = filepath.Join(dir, file)
		}
	}
	return paths
}

const trainerNamePrefix = "trainer-"

// isLogOf reports whether a log is that of a member. A trainer may be named without its worker.
func isLogOf(name, member string) bool { return name == member || strings.HasSuffix(name, "/"+member) }

// openNewLogs appends the log files that have appeared since the last call.
func (c *logsCmd) openNewLogs(logs []*processLog, mayAppear bool) ([]*processLog, error) {
	paths := findLogs(c.Dir)
	names := slices.Sorted(maps.Keys(paths))
	if len(paths) == 0 && !c.isMirrored && !mayAppear {
		return logs, console.Usagef("%s: has no logs: only runs of weir up have", c.Dir)
	}
	for _, m := range c.Members {
		isKnown := slices.ContainsFunc(names, func(name string) bool { return isLogOf(name, m) })
		isAwaited := c.isMirrored && c.Follow || mayAppear && strings.Contains(m, trainerNamePrefix)
		if !isKnown && !isAwaited {
			return logs, console.Usagef("%s: must be one of %s", m, strings.Join(names, ", "))
		}
	}
	for _, name := range names {
		isWanted := len(c.Members) == 0 || slices.ContainsFunc(c.Members, func(m string) bool { return isLogOf(name, m) })
		if !isWanted || slices.ContainsFunc(logs, func(l *processLog) bool { return l.name == name }) {
			continue
		}
		f, err := os.Open(paths[name])
		if err != nil {
			return logs, err
		}
		isTrainer := filepath.Base(filepath.Dir(paths[name])) != "logs"
		logs = append(logs, &processLog{name: name, file: f, reader: bufio.NewReader(f), isTrainer: isTrainer})
	}
	return logs, nil
}

// processLog reads the log file of one node, worker or trainer.
type processLog struct {
	name     string
	file     *os.File
	reader   *bufio.Reader
	line     string // the next line to print, which may be incomplete
	lineTime time.Time

	isTrainer bool // the lines are the user's, and are not parsed
}

func (l *processLog) formatLine() string {
	if l.isTrainer {
		return launch.DropRedrawnText(l.line)
	}
	return strings.TrimRight(l.line, "\r\n")
}

// readLine fills l.line, and reports whether it holds a complete line. With final, which says that
// the log is no longer written, an incomplete line counts too.
func (l *processLog) readLine(final bool) bool {
	if !strings.HasSuffix(l.line, "\n") {
		more, _ := l.reader.ReadString('\n') //nolint:errcheck // EOF only means that no more is written yet
		l.line += more
		// A line without a timestamp, such as a stack trace, keeps the previous time.
		if entry := logline.Parse(l.line); !entry.Time.IsZero() && !l.isTrainer {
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
