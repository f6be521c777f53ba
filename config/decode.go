package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"

	"go.yaml.in/yaml/v4"

	"weir/fleet"
	"weir/kind"
)

// Places holds the source location of each key of a struct that was filled by Decode.
type Places struct {
	origin *origin
	root   reflect.Value
}

// Has reports whether the file sets key, or a key below it.
func (p *Places) Has(key string) bool { return p.origin.explicitSettings.has(key) }

// Text returns the value of a key exactly as written, such as 12.10 or 0027. It returns false for a
// list, a section, or a key that the file does not set.
func (p *Places) Text(key string) (string, bool) {
	s, set := p.origin.explicitSettings.lookup(key)
	if !set || s.node == nil || s.node.Kind != yaml.ScalarNode {
		return "", false
	}
	return s.node.Value, true
}

// Fault returns an *Error about key, located where the key was set.
func (p *Places) Fault(key, format string, args ...any) error {
	return p.origin.newError(p.root, key, fmt.Errorf(format, args...))
}

// Decode parses YAML text into the struct that into points to, whose tags describe its keys (see
// package kind). Fields that the file omits are unchanged. All errors are returned joined, each an
// *Error: unknown keys, values of the wrong type, and values that violate the tags.
func Decode(path string, text []byte, into any) (*Places, error) {
	s := readSource(path, text)
	root := reflect.ValueOf(into).Elem()
	p := &Places{&origin{file: path, explicitSettings: s.values}, root}
	r := decode(into, path, s.values)
	r.checkUnknownKeys(kind.Describe(root.Interface()))
	faults := append(s.errs, r.errs...)
	if len(faults) == 0 {
		for _, f := range validateTags(root, "") {
			if p.Has(f.Key) {
				faults = appendErrorUpToLimit(faults, p.Fault(f.Key, "%w", f.Err))
			}
		}
	}
	return p, joinErrors(faults)
}

// validateTags returns an error for each value in a section that violates the tags of its key,
// including values in lists of sections.
func validateTags(v reflect.Value, section string) kind.Faults {
	faults, _ := kind.Check(v.Interface()).(kind.Faults) //nolint:errorlint // it is not wrapped
	for _, f := range faults {
		f.Key = kind.Join(section, f.Key)
	}
	kind.Walk(v, section, func(key string, _ *kind.Key, v reflect.Value) {
		if v.Kind() == reflect.Slice && kind.IsSection(v.Type().Elem()) {
			for i := range v.Len() {
				faults = append(faults, validateTags(v.Index(i), fmt.Sprintf("%s[%d]", key, i))...)
			}
		}
	})
	return faults
}

// ReadMachines reads a file of machine measurements, as written by weir calibrate.
func ReadMachines(path string) (*fleet.Machines, error) {
	text, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	if m, written := fleet.ParseWritten(text); written && m.Check() == nil {
		return m, nil
	}
	m := &fleet.Machines{}
	places, err := Decode(filepath.Base(path), text, m)
	if err != nil {
		return nil, err
	}
	if f := (*kind.Fault)(nil); errors.As(m.Check(), &f) {
		return nil, places.Fault(f.Key, "%w", f.Err)
	}
	return m, nil
}
