package launch

import (
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"weir/cli/console"
	"weir/internal/ending"
	"weir/internal/finding"
	"weir/record"
)

// All machines of a prepared script's launch fail alike, and its record keeps what has happened before each pause. This file keeps
// the terminal from saying either again.

// OmitRepeatedTracebacks returns a terminal that prints the frames of a Python traceback once, and afterwards only its last
// line. A traceback must arrive in one write.
func OmitRepeatedTracebacks(term console.Terminal) console.Terminal {
	shown := new(sync.Map)
	term.Out, term.Err = tracebackFilter{term.Out, shown}, tracebackFilter{term.Err, shown}
	return term
}

const tracebackHeader = "Traceback (most recent call last):"

// countBeforeOpenTraceback returns how many of a script's lines precede a traceback that lacks its last line, or else all.
func countBeforeOpenTraceback(lines []string) int {
	for i, line := range slices.Backward(lines) {
		if line == tracebackHeader {
			return i
		} else if !strings.HasPrefix(line, " ") {
			break
		}
	}
	return len(lines)
}

type tracebackFilter struct {
	out   io.Writer
	shown *sync.Map // of the frames' places
}

// framePlacePattern leaves out a frame's folder, which differs between machines.
var framePlacePattern = regexp.MustCompile(`[^/"]*", line \d+`)

func (f tracebackFilter) Write(p []byte) (int, error) {
	var kept strings.Builder
	for lines := slices.Collect(strings.Lines(string(p))); len(lines) > 0; {
		count := 1
		if indent, isHeader := strings.CutSuffix(lines[0], tracebackHeader+"\n"); isHeader {
			for count < len(lines) && strings.HasPrefix(lines[count], indent+" ") {
				count++
			}
		}
		text, isRepeated := strings.Join(lines[:count], ""), false
		if count > 1 {
			_, isRepeated = f.shown.LoadOrStore(strings.Join(framePlacePattern.FindAllString(text, -1), "\n"), true)
		}
		if lines = lines[count:]; !isRepeated {
			kept.WriteString(text)
		}
	}
	_, err := io.WriteString(f.out, kept.String())
	return len(p), err
}

// EarlierFindings are those that a fetch has printed before the end of a run.
type EarlierFindings []finding.Finding

// ReadEarlierFindings returns none unless the launch is that of a prepared script.
func (l *Launch) ReadEarlierFindings() EarlierFindings {
	dir := l.ReadResults().Dir
	if !l.HasClientPerSlot() || dir == "" {
		return nil
	}
	summary, _, err := record.ReadSummary(dir)
	// After an error, an update continues the run as it does after a pause.
	if err != nil || ending.Reason(summary.StoppedBy).IsFinal() && summary.StoppedBy != ending.Error {
		return nil
	}
	return summary.ListFindings()
}

// Has reports whether f, which must name the machines, says nothing new.
func (earlier EarlierFindings) Has(f finding.Finding) bool {
	return slices.ContainsFunc(earlier, func(old finding.Finding) bool {
		if f.Quote == "" {
			return old.String() == f.String()
		}
		// The sentence around a script's words may name another machine that has said them, or count successful rounds.
		return old.Key() == f.Key() && old.Quote == f.Quote && old.Evidence["count"] == f.Evidence["count"] &&
			old.Evidence["rounds"] == f.Evidence["rounds"]
	})
}
