package config

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"

	"weir/fleet"
	"weir/kind"
	"weir/ledger"
)

// Load reads the config at path and applies sets in order, each KEY=VALUE with the value in YAML.
// It adds the defaults and validates the result. All faults are returned together, each an *Error.
//
// Relative paths in a config are relative to its file; those of --set are relative to the working
// directory. The returned config has absolute paths, so a copy in a run's folder finds the same
// files.
func Load(path string, sets []string) (Config, error) {
	text, err := ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		err = missing(path, err)
	}
	if err != nil {
		return Config{}, &Error{File: path, Err: err}
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return Config{}, &Error{File: path, Err: errors.New("is empty; configs/quickstart.yaml shows what a config says")}
	}
	return load(path, text, sets)
}

// LoadAlone is Load for a config that somebody else has written: it reads no other file.
func LoadAlone(path string) (Config, error) {
	text, err := ReadFile(path)
	if err != nil {
		return Config{}, &Error{File: path, Err: err}
	}
	if at := readSource(path, text).given["clients.file"]; at.text != "" {
		return Config{}, at.fault(path, "clients.file", errors.New("names another file: leave it out"))
	}
	return load(path, text, nil)
}

// missing adds to the error of a file that is not there what its reader may have meant.
func missing(path string, err error) error {
	shipped := filepath.Join("configs", filepath.Base(path))
	for _, meant := range []string{path + ".yaml", shipped, shipped + ".yaml"} {
		if _, none := os.Stat(meant); none == nil {
			return fmt.Errorf("%w (did you mean %s?)", err, meant)
		}
	}
	if filepath.Base(path) == quickstart+".yaml" {
		return fmt.Errorf("%w (weir init writes one; without a file, take the name %s)", err, quickstart)
	}
	return err
}

// New returns the config of a run that a program describes: as Load of an empty file, with the
// defaults that follow from sets.
func New(sets ...string) (Config, error) { return load("", nil, sets) }

func load(path string, text []byte, sets []string) (Config, error) {
	file := readSource(path, text)
	marked := hasMarks(text)
	stored := file.given.recall(path) && file.given.has("coordinator.checkpoint_every")
	if marked {
		file.given = file.given.unmarked(path)
	}
	given := settings{}
	faults := append(file.faults, given.add(file)...)
	before := maps.Clone(given)
	for _, set := range sets {
		s := readSet(set)
		faults = append(faults, append(s.faults, given.add(s)...)...)
	}
	if len(sets) > 0 && !marked {
		given.forgetDefaults(path, text, before)
	}
	if path != "" && path != stdin && given["name"].node == nil {
		given["name"] = setting{place: place{text: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))}}
	}
	machines, fault := given.machines(path)
	if fault != nil {
		faults = append(faults, fault)
	} else if machines != nil && !given.has("clients.count") {
		given["clients.count"] = setting{place: place{text: strconv.Itoa(len(machines.Clients))}, found: true}
	}
	if machines != nil {
		given["clients.digest"] = setting{place: place{text: machines.Digest()}}
	}
	c, r := resolve(path, given)
	if filepath.Base(path) == written && given.drop(c.unused()) {
		c, r = resolve(path, given)
	}
	c.Clients.Machines = machines
	r.unknown(allKeys())
	if faults = append(faults, r.faults...); len(faults) > 0 {
		c.origin = &origin{file: path, given: given}
		return c, list(append(faults, c.readable(r)...))
	}
	if len(sets) > 0 && given.leave(c, before) {
		c, _ = resolve(path, given)
		c.Clients.Machines = machines
	}
	c.origin = &origin{file: path, given: given, fromFirstRelease: stored && RulesOf(text) == ledger.FirstRules}
	c.convertFreeValues(scalar)
	if faults := c.locate(); len(faults) > 0 {
		return c, list(faults)
	}
	return c, c.Validate()
}

// Accepts reports whether a setting, as of --set, makes another valid config of c. It reads no
// file.
func (c Config) Accepts(set string) bool {
	var before settings
	if c.origin != nil {
		before = c.origin.given
	} else {
		before = readSource("", c.YAML()).given
	}
	given, change := maps.Clone(before), readSet(set)
	faults := append(change.faults, given.add(change)...)
	next, r := resolve("", given)
	if r.unknown(allKeys()); len(faults)+len(r.faults) > 0 {
		return false
	}
	if given.leave(next, before) {
		next, _ = resolve("", given)
	}
	next.Clients.Machines, next.origin = c.Clients.Machines, &origin{given: given}
	was, _ := resolve("", before)
	return next.Validate() == nil && len(differences(was, next)) > 0
}

// readable returns the faults of keys that could be read when others could not. It leaves out the
// faults of a whole section with an unreadable key, whose default could cause them, and for the
// same reason all checks across sections.
func (c Config) readable(r *reader) (faults []error) {
	partly := map[string]bool{} // sections
	for key, read := range r.taken {
		if !read {
			partly[parent(key)] = true
		}
	}
	for _, f := range c.keyFaults() {
		if r.taken[f.Key] && !partly[f.Key] {
			faults = append(faults, c.Fault(f.Key, "%w", f.Err))
		}
	}
	return faults
}

// add takes over the settings of a source, and removes those that they replace.
func (s settings) add(from *source) []error {
	var faults []error
	for _, pair := range rivals {
		first, one := from.given.find(pair[0])
		second, other := from.given.find(pair[1])
		switch {
		case one && other:
			at := place{line: max(first.line, second.line), set: from.set}
			faults = append(faults, at.fault(from.file, pair[1], fmt.Errorf("is set beside %s: keep one of the two", pair[0])))
		case one:
			s.forget(pair[1])
		case other:
			s.forget(pair[0])
		}
	}
	for key, own := range from.given {
		if section, _ := free(key); section != "" {
			if own.below != "" {
				own.node, own.below = nest(s[key].node, own.below, own.node), ""
			}
			own.node = join(s[key].node, own.node)
		}
		s[key] = own
	}
	return faults
}

// machines reads the measured machines that the settings name, if they do.
func (s settings) machines(file string) (*fleet.Machines, error) {
	const key = "clients.file"
	at, named := s[key]
	if !named || at.text == "" {
		return nil, nil
	}
	m, err := ReadMachines(s.located(file, key, at.text))
	if err != nil {
		return nil, at.fault(file, key, err)
	}
	if was := s["clients.digest"]; was.text != "" && was.set == at.set && was.text != m.Digest() {
		return nil, at.fault(
			file,
			key,
			errors.New("has other machines than when the run began: restore the file, or remove clients.digest for another run"),
		)
	}
	return m, nil
}

// located is a path in the value of key, seen from the working directory. Paths of the config's
// file, and defaults, are relative to its folder.
func (s settings) located(file, key, path string) string {
	if filepath.IsAbs(path) || s[key].set != "" {
		return path
	}
	return filepath.Join(filepath.Dir(file), path)
}

// locate makes paths absolute: those of the file are relative to its folder.
func (c *Config) locate() (faults []error) {
	kind.Walk(reflect.ValueOf(c).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) {
		located, is := v.Addr().Interface().(kind.Located)
		if !is {
			return
		}
		located.Move(func(path string) string {
			abs, err := filepath.Abs(c.origin.given.located(c.origin.file, key, path))
			if err != nil {
				faults = append(faults, c.Fault(key, "%w", err))
			}
			return abs
		})
	})
	return faults
}
