// Package console has what all commands of weir share for talking to the user: the output streams,
// usage errors, and the formats of numbers and JSON.
package console

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"weir/internal/json"
)

// Terminal holds the output streams of a command.
type Terminal struct {
	Out io.Writer // receives results
	Err io.Writer // receives progress and errors
}

// UsageError is an error in the command line that the parser cannot detect. The exit status is 2.
type UsageError struct{ text string }

func (e UsageError) Error() string { return e.text }

// Usagef formats a UsageError.
func Usagef(format string, args ...any) error { return UsageError{fmt.Sprintf(format, args...)} }

// PrintJSON prints one indented JSON document.
func PrintJSON(out io.Writer, v any) error {
	text, err := json.MarshalIndent(v)
	if err == nil {
		_, err = out.Write(text)
	}
	return err
}

// FormatNumber formats a measured value with three significant digits.
func FormatNumber(v float64) string { return strconv.FormatFloat(v, 'g', 3, 64) }

// FormatSeconds formats a duration in seconds, such as 340ms, 12.3s, 4m05s or 3h12m.
func FormatSeconds(s float64) string {
	switch d := time.Duration(s * float64(time.Second)); {
	case s < 0:
		return "-" + FormatSeconds(-s)
	case s >= 1e9:
		return FormatNumber(s) + "s"
	case d >= time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d >= time.Second:
		return fmt.Sprintf("%.1fs", s)
	default:
		return fmt.Sprintf("%dms", d.Milliseconds())
	}
}
