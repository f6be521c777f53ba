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

// OmitRepeatedErrors returns a terminal that prints a Python traceback once. weir's later sentences name that error only by
// its type. A traceback must arrive in one write.
func OmitRepeatedErrors(term console.Terminal) console.Terminal {
	shown := &shownErrors{places: map[string]bool{}}
	term.Out, term.Err = errorFilter{term.Out, shown}, errorFilter{term.Err, shown}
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

type errorFilter struct {
	out   io.Writer
	shown *shownErrors
}

func (f errorFilter) Write(p []byte) (int, error) {
	_, err := io.WriteString(f.out, f.shown.omitFrom(string(p)))
	return len(p), err
}

// maxShownErrors bounds the memory of a script that prints ever new tracebacks.
const maxShownErrors = 100

// shownErrors remembers the tracebacks that a terminal has printed.
type shownErrors struct {
	mu        sync.Mutex
	places    map[string]bool // of the frames of each
	lastLines []string        // such as "KeyError: 'label'"
}

// framePlacePattern leaves out a frame's folder, which differs between machines.
var framePlacePattern = regexp.MustCompile(`[^/"]*", line \d+`)

// omitFrom returns what is new in a text, and remembers its tracebacks.
func (s *shownErrors) omitFrom(text string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var kept strings.Builder
	hasRepeat := false
	for lines := slices.Collect(strings.Lines(text)); len(lines) > 0; {
		count := countTracebackLines(lines)
		if count == 0 {
			kept.WriteString(s.shortenQuotes(lines[0]))
			lines = lines[1:]
			continue
		}
		news := s.recordTraceback(strings.Join(lines[:count-1], ""), lines[count-1])
		kept.WriteString(news)
		lines, hasRepeat = lines[count:], news == ""
	}
	if hasRepeat && strings.HasPrefix(text, trainerErrorPrefix) { // that sentence only introduces its traceback
		return ""
	}
	return kept.String()
}

// countTracebackLines returns the length of the traceback with which the lines begin, or 0.
func countTracebackLines(lines []string) int {
	indent, isHeader := strings.CutSuffix(lines[0], tracebackHeader+"\n")
	if !isHeader {
		return 0
	}
	return 1 + slices.IndexFunc(lines, func(line string) bool { return line != lines[0] && !strings.HasPrefix(line, indent+" ") })
}

// recordTraceback returns what is new in a traceback: all of it, its last line, or nothing.
func (s *shownErrors) recordTraceback(frames, lastLine string) string {
	place, message := strings.Join(framePlacePattern.FindAllString(frames, -1), "\n"), strings.TrimSpace(lastLine)
	isKnownPlace, isKnownMessage := s.places[place], slices.Contains(s.lastLines, message)
	if !isKnownPlace && len(s.places) < maxShownErrors {
		s.places[place] = true
	}
	if !isKnownMessage && len(s.lastLines) < maxShownErrors {
		s.lastLines = append(s.lastLines, message)
	}
	switch {
	case !isKnownPlace:
		return frames + lastLine
	case !isKnownMessage:
		return lastLine
	}
	return ""
}

// shortenQuotes leaves the script's own lines as they are.
func (s *shownErrors) shortenQuotes(line string) string {
	if !strings.HasPrefix(line, "weir: ") && !strings.HasPrefix(line, "warning: ") {
		return line
	}
	for _, message := range s.lastLines {
		if errorType, _, hasText := strings.Cut(message, ": "); hasText {
			line = strings.ReplaceAll(line, message, errorType)
		}
	}
	return line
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
