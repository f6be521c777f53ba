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

// Places knows where in a file each key of a struct was set.
type Places struct {
	origin *origin
	root   reflect.Value
}

// Has reports whether the file sets key, or a key below it.
func (p *Places) Has(key string) bool { return p.origin.given.has(key) }

// Text returns the value of a key as the file spells it, such as 12.10 or 0027. It returns false
// for a list, a section, and a key that the file does not set.
func (p *Places) Text(key string) (string, bool) {
	s, set := p.origin.given.setting(key)
	if !set || s.node == nil || s.node.Kind != yaml.ScalarNode {
		return "", false
	}
	return s.node.Value, true
}

// Fault returns an *Error about key at the place where it was set.
func (p *Places) Fault(key, format string, args ...any) error {
	return p.origin.fault(p.root, key, fmt.Errorf(format, args...))
}

// Decode reads the text of a YAML file into the struct that into points to, whose tags describe its
// keys (package kind). What the file leaves out stays as it is. All faults are returned together,
// each an *Error: unknown keys, values of another type, and those that the tags rule out.
func Decode(path string, text []byte, into any) (*Places, error) {
	s := readSource(path, text)
	root := reflect.ValueOf(into).Elem()
	p := &Places{&origin{file: path, given: s.given}, root}
	r := decode(into, path, s.given)
	r.unknown(kind.Describe(root.Interface()))
	faults := append(s.faults, r.faults...)
	if len(faults) == 0 {
		for _, f := range outside(root, "") {
			if p.Has(f.Key) {
				faults = few(faults, p.Fault(f.Key, "%w", f.Err))
			}
		}
	}
	return p, list(faults)
}

// outside returns the values in a section that the tags of their keys rule out, also in lists of
// sections.
func outside(v reflect.Value, section string) kind.Faults {
	faults, _ := kind.Check(v.Interface()).(kind.Faults) //nolint:errorlint // it is not wrapped
	for _, f := range faults {
		f.Key = kind.Join(section, f.Key)
	}
	kind.Walk(v, section, func(key string, _ *kind.Key, v reflect.Value) {
		if v.Kind() == reflect.Slice && kind.IsSection(v.Type().Elem()) {
			for i := range v.Len() {
				faults = append(faults, outside(v.Index(i), fmt.Sprintf("%s[%d]", key, i))...)
			}
		}
	})
	return faults
}

// ReadMachines reads the measured machines in a file.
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
