package problem

import (
	"strings"
	"unicode"
)

// Failure is a recoverable error in one round of local training or one evaluation: the trainer
// raised an exception or crashed. The round is discarded, and other rounds may still succeed.
type Failure struct {
	What string // one-line summary for display
	Err  error  // the full error, with details such as a traceback
}

func (f *Failure) Error() string { return f.Err.Error() }

func (f *Failure) Unwrap() error { return f.Err }

// maxErrorSummaryBytes is the maximum length of the text that Brief returns.
const maxErrorSummaryBytes = 200

// Brief returns the first line of a program's output, truncated and without control characters.
func Brief(text string) string {
	text, _, _ = strings.Cut(strings.TrimSpace(text), "\n")
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, text)
	if len(text) > maxErrorSummaryBytes {
		text = strings.ToValidUTF8(text[:maxErrorSummaryBytes-len("…")], "") + "…"
	}
	return text
}
