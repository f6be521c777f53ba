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

// Error is a config error, with the file and line, or the --set argument, that caused it.
type Error struct {
	File  string // as given to Load; empty for a config that was not loaded
	Line  int    // 0 if the error has no specific line
	Set   string // the offending --set argument, which replaces File and Line
	Key   string // such as aggregate.window; empty for an error about the whole file
	Value string // the value as written; empty if it is not relevant
	Err   error  // describes a valid value
}

// Error returns text such as configs/x.yaml:12: aggregate.window: "0s": must be longer than zero.
func (e *Error) Error() string {
	var parts []string
	switch {
	case e.Set != "":
		parts = append(parts, "--set "+truncate(e.Set))
	case e.File != "" && e.Line > 0:
		parts = append(parts, e.File+":"+strconv.Itoa(e.Line))
	case e.File != "":
		parts = append(parts, e.File)
	}
	setKey, _, _ := strings.Cut(e.Set, "=")
	if e.Key != "" && e.Key != setKey {
		parts = append(parts, truncate(e.Key))
	}
	if e.Value != "" && e.Set == "" {
		parts = append(parts, strconv.Quote(e.Value))
	}
	return strings.Join(append(parts, e.Err.Error()), ": ")
}

func (e *Error) Unwrap() error { return e.Err }

// joinErrors joins errors in line order, with those from --set last.
func joinErrors(faults []error) error {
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

// location records where a key was set, and the text of its value.
type location struct {
	line            int
	setFlagArgument string // the --set argument, if the key was not set in a file
	rawValue        string // the value as written, if it is a scalar
}

// newError returns an *Error about the value of key at this location.
func (p location) newError(file, key string, err error) error {
	e := &Error{Set: p.setFlagArgument, Key: key, Value: truncate(p.rawValue), Err: err}
	if p.setFlagArgument == "" {
		e.File, e.Line = file, p.line
	}
	return e
}

// origin records the file that a config was loaded from, and the keys that were set explicitly.
type origin struct {
	file             string
	explicitSettings settings

	fedBuffMeaning        fedBuffMeaning
	isUnboundedSimulation bool // set by ParseStored: the run was a simulation without a norm bound
	isStripped            bool // the file is resolved, and has lost its origin, which its keys cannot replace
}

// Fault returns an *Error about key, located where the key was set. Use it for errors that are
// found after loading, such as a missing data set.
func (c Config) Fault(key, format string, args ...any) error {
	return c.origin.newError(reflect.ValueOf(c), key, fmt.Errorf(format, args...))
}

// newError returns an *Error about key, a field of root, located where it or its section was set.
func (o *origin) newError(root reflect.Value, key string, err error) error {
	e := &Error{Key: key, Err: err}
	if o != nil {
		e.File = o.file
		p, own := o.explicitSettings.locationOf(key)
		for at := key; !own && at != ""; {
			at = parentKey(at)
			if above, found := o.explicitSettings.locationOf(at); found {
				p = above
				break
			}
		}
		e.Line, e.Set = p.line, p.setFlagArgument
		if own {
			e.Value = p.rawValue
		}
	}
	if e.Value == "" {
		if v, ok := lookupField(root, key); ok && !kind.IsSection(v.Type()) && v.Kind() != reflect.Slice && v.Kind() != reflect.Map &&
			!v.IsZero() {
			e.Value = kind.Text(v)
		}
	}
	e.Value = truncate(e.Value)
	return e
}

// parentKey returns the key that contains key: clients.durations for clients.durations[3], and
// clients for clients.durations.
func parentKey(key string) string {
	if at := strings.LastIndexAny(key, ".["); at >= 0 {
		return key[:at]
	}
	return ""
}

func truncate(s string) string {
	const maxRunes = 100
	if r := []rune(s); len(r) > maxRunes {
		return string(r[:maxRunes]) + "..."
	}
	return s
}

// invalidChoiceMessage returns an error text that lists the allowed values and suggests the closest
// to wrong.
func invalidChoiceMessage(wrong string, allowed []string) string {
	must := "must be " + allowed[0]
	if len(allowed) > 1 {
		must = "must be one of " + strings.Join(allowed, ", ")
	}
	if near, ok := near.Closest(wrong, allowed); ok {
		must += fmt.Sprintf(" (did you mean %s?)", near)
	}
	return must
}
