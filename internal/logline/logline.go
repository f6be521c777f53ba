// Package logline reads the lines that a weir process writes to its log: entries in JSON (--json-log)
// or in text, and other output, such as a final error or a panic.
package logline

import (
	"encoding/json" //nolint:depguard // only its Decoder keeps the order of fields, and their duplicates
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap/zapcore"
)

// Entry is one line of a log.
type Entry struct {
	Time  time.Time     // zero for output that the logger did not write
	Level zapcore.Level // ErrorLevel for output that the logger did not write
	Text  string        // the line in the text format, with the line ending that it had
}

// Parse reads one line. Every input is valid: a line that is no log entry is returned as it is.
func Parse(line string) Entry {
	text := line
	if strings.HasPrefix(line, "{") {
		text = jsonToText(line)
	}
	// The first two columns of the text format are the time and the level, in every release.
	stamp, rest, _ := strings.Cut(text, "\t")
	name, _, complete := strings.Cut(rest, "\t")
	at, timeErr := time.Parse(time.RFC3339Nano, stamp)
	level, levelErr := zapcore.ParseLevel(name)
	if !complete || name == "" || timeErr != nil || levelErr != nil {
		return Entry{Level: zapcore.ErrorLevel, Text: line}
	}
	return Entry{at, level, text}
}

// jsonToText returns a JSON entry in the text format, or "" if the line is none.
func jsonToText(line string) string {
	if !json.Valid([]byte(line)) {
		return ""
	}
	in := json.NewDecoder(strings.NewReader(line))
	in.Token() //nolint:errcheck // the opening brace of a valid object
	header := map[string]string{}
	var fields []string
	for in.More() {
		var value json.RawMessage
		key, err := in.Token()
		if err != nil || in.Decode(&value) != nil {
			return ""
		}
		name, text := fmt.Sprint(key), ""
		_, seen := header[name] // the logger writes its own keys first, and a field may repeat one
		if !seen && slices.Contains(headerKeys, name) && json.Unmarshal(value, &text) == nil {
			header[name] = text
		} else {
			fields = append(fields, fmt.Sprintf("%q: %s", name, value))
		}
	}
	var columns []string
	for _, name := range headerKeys {
		if text, ok := header[name]; ok {
			columns = append(columns, text)
		}
	}
	if len(fields) > 0 {
		columns = append(columns, "{"+strings.Join(fields, ", ")+"}")
	}
	return strings.Join(columns, "\t") + line[len(strings.TrimRight(line, "\r\n")):]
}

// headerKeys are the JSON keys of the columns that begin a line of the text format.
var headerKeys = []string{"ts", "level", "logger", "msg"}
