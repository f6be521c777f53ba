package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"weir/internal/near"
	"weir/kind"
)

// Error is a fault of a config, with the file and line, or the --set, that caused it.
type Error struct {
	File  string // as given to Load; empty for a config that was not loaded
	Line  int    // 0 where no line is to blame
	Set   string // the --set argument that is to blame, instead of File and Line
	Key   string // such as aggregate.window; empty for a fault of the whole file
	Value string // as written; empty where it says nothing
	Err   error  // describes a valid value
}

// Error returns text such as configs/x.yaml:12: aggregate.window: "0s": must be longer than zero.
func (e *Error) Error() string {
	var parts []string
	switch {
	case e.Set != "":
		parts = append(parts, "--set "+shorten(e.Set))
	case e.File != "" && e.Line > 0:
		parts = append(parts, e.File+":"+strconv.Itoa(e.Line))
	case e.File != "":
		parts = append(parts, e.File)
	}
	setKey, _, _ := strings.Cut(e.Set, "=")
	if e.Key != "" && e.Key != setKey {
		parts = append(parts, shorten(e.Key))
	}
	if e.Value != "" && e.Set == "" {
		parts = append(parts, strconv.Quote(e.Value))
	}
	return strings.Join(append(parts, e.Err.Error()), ": ")
}

func (e *Error) Unwrap() error { return e.Err }

// list joins faults in the order of their places, those of --set last.
func list(faults []error) error {
	at := func(err error) int {
		var e *Error
		if errors.As(err, &e) && e.Set == "" {
			return e.Line
		}
		return math.MaxInt
	}
	slices.SortStableFunc(faults, func(a, b error) int { return cmp.Compare(at(a), at(b)) })
	return errors.Join(faults...)
}

// place is where a key was set.
type place struct {
	line int
	set  string // the --set argument, instead of a line
	text string // a scalar as written
}

// fault returns an *Error about the value of key at p.
func (p place) fault(file, key string, err error) error {
	e := &Error{Set: p.set, Key: key, Value: shorten(p.text), Err: err}
	if p.set == "" {
		e.File, e.Line = file, p.line
	}
	return e
}

// origin is the source of a config.
type origin struct {
	file  string
	given settings

	fromFirstRelease bool // the file is a config.yaml that 0.1.0 wrote
}

// Fault returns an *Error about key at the place where it was set. It is for faults that are found
// after loading, such as a missing data set.
func (c Config) Fault(key, format string, args ...any) error {
	return c.origin.fault(reflect.ValueOf(c), key, fmt.Errorf(format, args...))
}

// fault returns an *Error about key, which names a field of root, at the place where it was set.
func (o *origin) fault(root reflect.Value, key string, err error) error {
	e := &Error{Key: key, Err: err}
	if o != nil {
		e.File = o.file
		p, own := o.given.at(key)
		for at := key; !own && at != ""; {
			at = parent(at)
			if above, found := o.given.at(at); found {
				p = above
				break
			}
		}
		e.Line, e.Set = p.line, p.set
		if own {
			e.Value = p.text
		}
	}
	if e.Value == "" {
		if v, ok := field(root, key); ok && !kind.IsSection(v.Type()) && v.Kind() != reflect.Slice && v.Kind() != reflect.Map &&
			!v.IsZero() {
			e.Value = kind.Text(v)
		}
	}
	e.Value = shorten(e.Value)
	return e
}

// parent is the key above key: clients.durations for clients.durations[3], clients for
// clients.durations.
func parent(key string) string {
	if at := strings.LastIndexAny(key, ".["); at >= 0 {
		return key[:at]
	}
	return ""
}

func shorten(s string) string {
	const longest = 100
	if r := []rune(s); len(r) > longest {
		return string(r[:longest]) + "..."
	}
	return s
}

// oneOf lists the allowed values, and suggests the nearest to the given one.
func oneOf(wrong string, allowed []string) string {
	must := "must be " + allowed[0]
	if len(allowed) > 1 {
		must = "must be one of " + strings.Join(allowed, ", ")
	}
	if near, ok := near.Of(wrong, allowed); ok {
		must += fmt.Sprintf(" (did you mean %s?)", near)
	}
	return must
}
