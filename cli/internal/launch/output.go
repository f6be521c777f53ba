package launch

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"weir/cli/console"
	"weir/config"
	"weir/problem/program"
	"weir/trainer"
)

// What a trainer prints goes to trainers/N.log in its worker's folder. A POSIX shell reads those files,
// since the machine may run the weir of an earlier release.

// maxCopiedOutputBytes is the size at which a worker shortens a trainer's log.
const maxCopiedOutputBytes = 64 << 20

// OutputReader reads what the trainers of one worker have printed since its last call.
type OutputReader struct {
	Worker   string
	MaxBytes int64 // for each trainer and call; older output is skipped
	// SkipsEarlierStarts leaves out what a prepared script has printed before its worker last started.
	SkipsEarlierStarts bool

	offsets map[int]int64 // by the trainer's number
}

// formatScript returns a script that prints, for each log that has changed, a line with the trainer's
// number, the log's size and a count, and then that many bytes.
func (r *OutputReader) formatScript(pattern string) string {
	var cases strings.Builder
	for _, number := range slices.Sorted(maps.Keys(r.offsets)) {
		fmt.Fprintf(&cases, "%d.log) o=%d;; ", number, r.offsets[number])
	}
	if r.SkipsEarlierStarts {
		fmt.Fprintf(&cases, `*) o=$(cat "${f%%.log}%s" 2>/dev/null || true); o=${o:-0};; `, trainer.BeginSuffix)
	} else {
		cases.WriteString("*) o=0;; ")
	}
	return fmt.Sprintf(`cd trainers 2>/dev/null || exit 0; for f in %s.log; do [ -f "$f" ] || continue; case $f in %sesac; `+
		`s=$(($(wc -c <"$f"))); [ $s -ne $o ] || continue; n=$((s > o ? s - o : 0)); n=$((n > %[3]d ? %[3]d : n)); echo "${f%%.log} $s $n"; `+
		`[ $n -eq 0 ] || tail -c +$((s - n + 1)) "$f" | head -c $n; done`, pattern, cases.String(), r.MaxBytes)
}

// ReadNew passes the new output of the trainers whose numbers match a shell pattern to receive.
func (r *OutputReader) ReadNew(ctx context.Context, b Backend, pattern string, receive func(number int, text []byte) error) error {
	var answer bytes.Buffer
	if err := b.RunInWorkerFolder(ctx, r.Worker, &answer, r.formatScript(pattern)); err != nil {
		return err
	}
	if r.offsets == nil {
		r.offsets = map[int]int64{}
	}
	for answer.Len() > 0 {
		var number, count int
		var size int64
		if _, err := fmt.Fscanf(&answer, "%d %d %d\n", &number, &size, &count); err != nil || count < 0 || count > answer.Len() {
			return fmt.Errorf("%s: a trainer's log has changed while it was read", r.Worker)
		}
		r.offsets[number] = size
		if err := receive(number, answer.Next(count)); err != nil {
			return err
		}
	}
	return nil
}

// OutputMirror keeps copies of all trainers' logs of a launch.
type OutputMirror map[string]*OutputReader

// CopyNew appends the new part of each log to dir/WORKER/N.log. A worker that does not answer is left out.
func (m OutputMirror) CopyNew(ctx context.Context, l *Launch, b Backend, dir string) {
	if l.IsPrivate || l.Trainer == "" {
		return
	}
	for _, w := range l.Plan.Workers {
		if m[w.ID] == nil {
			m[w.ID] = &OutputReader{Worker: w.ID, MaxBytes: maxCopiedOutputBytes}
		}
		_ = m[w.ID].ReadNew(ctx, b, "[0-9]*", func(number int, text []byte) error { // CopyLogs names such a worker
			return AppendLog(filepath.Join(dir, w.ID), strconv.Itoa(number), func(copied io.Writer, _ int64) error {
				_, err := copied.Write(text)
				return err
			})
		})
	}
}

// maxFollowedOutputBytes is the backlog that a terminal gets of a script that has run for long, or prints very much.
const maxFollowedOutputBytes = 64 << 10

// ScriptFollower prints what the script of one client prints. Clients that share their worker's processes
// cannot be told apart, so it prints the output of all those processes.
type ScriptFollower struct {
	launch       *Launch
	client       uint32
	pattern      string
	reader       OutputReader
	partialLines map[int]string // by the trainer's number

	replacementsTried int
}

// NewScriptFollower returns the follower of a client. Each PrintNew reads the launch's folder into l again.
func NewScriptFollower(l *Launch, client uint32) (*ScriptFollower, error) {
	f := &ScriptFollower{launch: l, client: client, pattern: "[0-9]*", partialLines: map[int]string{}}
	if l.IsPrivate {
		return nil, console.Usagef("%s is a private run, so what its scripts print stays on their machines", l.Name)
	}
	if f.findWorker() == "" {
		return nil, console.Usagef("%s has no client %d", l.Name, client)
	}
	cfg, err := l.LoadSourceConfig()
	if p, isProgram := cfg.Problem.Config.(program.Config); err == nil && isProgram && p.Isolate {
		f.pattern = fmt.Sprint(client)
	}
	return f, nil
}

func (f *ScriptFollower) findWorker() string {
	for _, w := range f.launch.Plan.Workers {
		if w.Clients.Has(f.client) {
			return w.ID
		}
	}
	return ""
}

// PrintNew prints the lines that have been completed since the last call.
func (f *ScriptFollower) PrintNew(ctx context.Context, b Backend, out io.Writer) error {
	if err := f.launch.reloadFolder(); err != nil {
		return err
	}
	if !f.launch.HasClientPerSlot() {
		return f.printLines(ctx, b, out)
	}
	// All scripts of such a launch print about the same, so another takes the place of one that is lost.
	reading, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	err := f.printLines(reading, b, out)
	if ctx.Err() != nil || err == nil && f.reader.Worker != "" {
		return err
	}
	return cmp.Or(f.tryAnotherScript(ctx, b, out), err)
}

// tryAnotherScript follows the next worker's script, unless that does not answer either: this machine may be offline.
func (f *ScriptFollower) tryAnotherScript(ctx context.Context, b Backend, out io.Writer) error {
	others := slices.DeleteFunc(slices.Clone(f.launch.Plan.Workers), func(w config.Worker) bool { return w.ID == f.reader.Worker })
	if len(others) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	next := others[f.replacementsTried%len(others)]
	f.replacementsTried++
	if err := b.RunInWorkerFolder(ctx, next.ID, io.Discard, "true"); err != nil {
		return err
	}
	f.client = slices.Collect(next.Clients.All())[0]
	f.pattern = fmt.Sprint(f.client)
	_, err := fmt.Fprintf(f.launch.NameMachinesIn(out), "weir: now showing the script of %s, from its start\n", next.ID)
	return err
}

// followTimeout is how long the machine of a script may take to answer, if another script can replace it.
const followTimeout = 10 * time.Second

func (f *ScriptFollower) printLines(ctx context.Context, b Backend, out io.Writer) error {
	if worker := f.findWorker(); worker != f.reader.Worker { // a resize moves clients
		f.reader = OutputReader{Worker: worker, MaxBytes: maxFollowedOutputBytes, SkipsEarlierStarts: true}
	}
	return f.reader.ReadNew(ctx, b, f.pattern, func(number int, text []byte) error {
		lines := strings.Split(f.partialLines[number]+string(text), "\n")
		count := len(lines) - 1
		if f.launch.HasClientPerSlot() {
			count = countBeforeOpenTraceback(lines[:count])
		}
		partial := strings.Join(lines[count:], "\n")
		f.partialLines[number] = partial[max(0, len(partial)-maxFollowedOutputBytes):]
		var shown strings.Builder
		for _, line := range lines[:count] {
			fmt.Fprintln(&shown, MaskLines(ansi.Strip(DropRedrawnText(line))))
		}
		_, err := io.WriteString(out, shown.String()) // at once, for OmitRepeatedErrors
		return err
	})
}

// DropRedrawnText returns what a terminal finally shows of a line that a progress bar has redrawn.
func DropRedrawnText(line string) string {
	line = strings.TrimRight(line, "\r\n")
	return line[strings.LastIndexByte(line, '\r')+1:]
}
