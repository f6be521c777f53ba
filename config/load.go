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
	"weir/internal/semantics"
	"weir/kind"
)

// Load reads the config at path and applies the overrides in sets, each KEY=VALUE with a YAML
// value. It fills in defaults and validates the result. All errors are returned joined, each an
// *Error.
//
// Relative paths in the file are resolved against its folder, and those in sets against the working
// directory. The returned config has absolute paths, so its copy in a run folder refers to the same
// files.
func Load(path string, sets []string) (Config, error) {
	text, err := ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		err = addPathHint(path, err)
	}
	if err != nil {
		return Config{}, &Error{File: path, Err: err}
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return Config{}, &Error{File: path, Err: errors.New("is empty; see configs/quickstart.yaml for an example config")}
	}
	return load(path, text, sets)
}

// LoadOver is like Load for a config that a program has derived: base has its keys, each KEY=VALUE.
// The file at path overrides them, and need not exist.
func LoadOver(base []string, path string, sets []string) (Config, error) {
	text, err := ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return Config{}, &Error{File: path, Err: err}
	}
	return load(path, text, sets, base...)
}

// IsSet reports whether key, or a key below it, was given a value instead of having its default.
func (c Config) IsSet(key string) bool { return c.origin != nil && c.origin.explicitSettings.has(key) }

// LoadAlone is like Load for an untrusted config: it never reads another file.
func LoadAlone(path string) (Config, error) {
	text, err := ReadFile(path)
	if err != nil {
		return Config{}, &Error{File: path, Err: err}
	}
	if at := readSource(path, text).values["clients.file"]; at.rawValue != "" {
		return Config{}, at.newError(path, "clients.file", errors.New("refers to another file, which is not allowed here: remove the key"))
	}
	return load(path, text, nil)
}

// addPathHint extends a file-not-found error with the path that the user probably meant.
func addPathHint(path string, err error) error {
	shipped := filepath.Join("configs", filepath.Base(path))
	for _, candidate := range []string{path + ".yaml", shipped, shipped + ".yaml"} {
		if _, statErr := os.Stat(candidate); statErr == nil {
			return fmt.Errorf("%w (did you mean %s?)", err, candidate)
		}
	}
	if filepath.Base(path) == quickstartName+".yaml" {
		return fmt.Errorf("%w (weir init writes one; without a file, take the name %s)", err, quickstartName)
	}
	return err
}

// New builds a config without a file: it applies sets to an empty config, as Load would, and fills
// in the defaults.
func New(sets ...string) (Config, error) { return load("", nil, sets) }

// ParseStored resolves the config.yaml of a run for describing and comparing it. It reads no other
// file and validates nothing, so it serves a run from another machine too.
func ParseStored(text []byte) (Config, error) {
	file, stored := readConfigSource(storedConfigName, text)
	count, isUnbounded := file.values["clients.count"], stored.isUnboundedSimulation(file.values)
	file.dropDefaults(stored)
	if file.values.has("clients.file") && count.node != nil {
		file.values["clients.count"] = count
	}
	c, r := resolve(storedConfigName, file.values)
	c.origin = &origin{
		file: storedConfigName, explicitSettings: file.values, fedBuffMeaning: stored.policy, isUnboundedSimulation: isUnbounded,
	}
	return c.UnderRules(stored.rules), joinErrors(append(file.errs, r.errs...))
}

// dropDefaults leaves the settings of a file that count as explicit.
func (s *source) dropDefaults(stored storedOrigin) {
	if stored.isUnboundedSimulation(s.values) {
		s.values.remove(maxNormKey)
	}
	s.values.upgradeStoredConfig(s.file)
	if stored.listsDefaults {
		s.values = s.values.explicitSettings(s.file, stored.defaults)
	}
}

func load(path string, text []byte, sets []string, base ...string) (Config, error) {
	file, stored := readConfigSource(path, text)
	count := file.values["clients.count"]
	file.dropDefaults(stored)
	given, faults := parseBaseSettings(base)
	faults = append(faults, append(file.errs, given.merge(file)...)...)
	before := maps.Clone(given)
	for _, set := range sets {
		if strings.HasPrefix(set, originSection+".") { // from a script that turns a run's config.yaml into flags
			continue
		}
		s := parseSetFlag(set)
		faults = append(faults, append(s.errs, given.merge(s)...)...)
	}
	if len(sets) > 0 && !stored.listsDefaults {
		given.removeStoredDefaults(path, text, before)
	}
	if path != "" && path != stdinPath && given["name"].node == nil {
		given["name"] = setting{location: location{rawValue: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))}}
	}
	machines, fault := given.readMachines(path)
	if fault != nil {
		faults = append(faults, fault)
	} else if machines != nil && !given.has("clients.count") {
		given["clients.count"] = setting{location: location{rawValue: strconv.Itoa(len(machines.Clients))}, fromMachinesFile: true}
		isSameFile := given["clients.digest"].rawValue == machines.Digest()
		if isSameFile && count.node != nil && count.rawValue != given["clients.count"].rawValue { // an edited default
			given["clients.count"] = count
		}
	}
	if machines != nil {
		given["clients.digest"] = setting{location: location{rawValue: machines.Digest()}}
	}
	given.limitConcurrency()
	c, r := resolve(path, given)
	if filepath.Base(path) == storedConfigName && given.removeUnusedKeys(c.unusedKeys()) {
		c, r = resolve(path, given)
	}
	c.Clients.Machines = machines
	r.checkUnknownKeys(allKeys())
	if faults = append(faults, r.errs...); len(faults) > 0 {
		c.origin = &origin{file: path, explicitSettings: given}
		return c, joinErrors(append(faults, c.validateParsedKeys(r)...))
	}
	if len(sets) > 0 && given.removeKeysOfReplacedKinds(c, before) {
		c, _ = resolve(path, given)
		c.Clients.Machines = machines
	}
	c.origin = &origin{
		file: path, explicitSettings: given, fedBuffMeaning: stored.policy,
		isStripped: semantics.Has(stored.rules, semantics.StatedFedBuff) && !stored.listsDefaults && stored.policy == meansWhatIsSet,
	}
	if faults := c.makePathsAbsolute(); len(faults) > 0 {
		return c, joinErrors(faults)
	}
	return c, c.Validate()
}

// limitConcurrency lowers a file's clients.concurrency to a clients.count that --set has put below it.
func (s settings) limitConcurrency() {
	count, concurrency := s["clients.count"], s["clients.concurrency"]
	all, _ := strconv.Atoi(count.rawValue)          //nolint:errcheck // decoding reports it
	active, _ := strconv.Atoi(concurrency.rawValue) //nolint:errcheck // decoding reports it
	if count.setFlagArgument != "" && concurrency.setFlagArgument == "" && 0 < all && all < active {
		concurrency.rawValue, concurrency.cause = count.rawValue, newCause(fmt.Sprint("clients.count is below the config's ", active))
		s["clients.concurrency"] = concurrency
	}
}

// parseBaseSettings parses the keys of LoadOver's base. They count as keys of the file, without a
// line.
func parseBaseSettings(base []string) (given settings, faults []error) {
	given = settings{}
	for _, set := range base {
		s := parseSetFlag(set)
		faults = append(faults, append(s.errs, given.merge(s)...)...)
	}
	for key, own := range given {
		own.setFlagArgument, own.line = "", 0
		given[key] = own
	}
	return given, faults
}

// Accepts reports whether the override set, KEY=VALUE as for --set, changes c and leaves it valid.
// It reads no files.
func (c Config) Accepts(set string) bool {
	var before settings
	if c.origin != nil {
		before = c.origin.explicitSettings
	} else {
		file, _ := readConfigSource("", c.YAML())
		before = file.values
	}
	given, change := maps.Clone(before), parseSetFlag(set)
	faults := append(change.errs, given.merge(change)...)
	next, r := resolve("", given)
	r.checkUnknownKeys(allKeys())
	if len(faults)+len(r.errs) > 0 {
		return false
	}
	if given.removeKeysOfReplacedKinds(next, before) {
		next, _ = resolve("", given)
	}
	next.Clients.Machines, next.origin = c.Clients.Machines, &origin{explicitSettings: given}
	was, _ := resolve("", before)
	return next.Validate() == nil && len(differingKeys(was, next)) > 0
}

// validateParsedKeys validates the keys that were parsed when others failed to parse. It skips
// section-level errors if the section has an unparsed key, whose default could be their cause. For
// the same reason it skips all checks across sections.
func (c Config) validateParsedKeys(r *decoder) (faults []error) {
	incomplete := map[string]bool{} // sections with a key that failed to parse
	for key, read := range r.parsedOK {
		if !read {
			incomplete[parentKey(key)] = true
		}
	}
	for _, f := range c.validateKeys() {
		if r.parsedOK[f.Key] && !incomplete[f.Key] {
			faults = append(faults, c.Fault(f.Key, "%w", f.Err))
		}
	}
	return faults
}

// merge copies the settings of a source into s, and removes the keys that they exclude.
func (s settings) merge(from *source) []error {
	var faults []error
	for _, pair := range exclusiveKeyPairs {
		first, one := from.values.find(pair[0])
		second, other := from.values.find(pair[1])
		switch {
		case one && other:
			at := location{line: max(first.line, second.line), setFlagArgument: from.setFlagArgument}
			err := fmt.Errorf("cannot be set together with %s: keep one of the two", pair[0])
			faults = append(faults, at.newError(from.file, pair[1], err))
		case one:
			s.remove(pair[1])
		case other:
			s.remove(pair[0])
		}
	}
	for key, own := range from.values {
		if section, _ := splitFreeFormKey(key); section != "" {
			if own.subPath != "" {
				own.node, own.subPath = nestValue(s[key].node, own.subPath, own.node), ""
			}
			own.node = mergeNodes(s[key].node, own.node)
		}
		s[key] = own
	}
	return faults
}

// readMachines reads the machine measurements in clients.file. It returns nil if the key is unset.
func (s settings) readMachines(file string) (*fleet.Machines, error) {
	const key = "clients.file"
	at, named := s[key]
	if !named || at.rawValue == "" {
		return nil, nil
	}
	m, err := ReadMachines(s.resolvePath(file, key, at.rawValue))
	if err != nil {
		return nil, at.newError(file, key, err)
	}
	if was := s["clients.digest"]; was.rawValue != "" && was.setFlagArgument == at.setFlagArgument && was.rawValue != m.Digest() {
		return nil, at.newError(
			file,
			key,
			errors.New("lists other machines than when the run started: restore the file, or remove clients.digest to start a new run"),
		)
	}
	return m, nil
}

// resolvePath returns path, the value of key, relative to the working directory. Paths from the
// config file and from defaults are relative to the file's folder. A built-in config has no folder
// that its user knows, so its defaults, such as a trainer's folder, are relative to the working directory.
func (s settings) resolvePath(file, key, path string) string {
	if filepath.IsAbs(path) || s[key].setFlagArgument != "" || !s.has(key) && isUnpackedBuiltIn(file) {
		return path
	}
	return filepath.Join(filepath.Dir(file), path)
}

// makePathsAbsolute replaces every path in c with an absolute path.
func (c *Config) makePathsAbsolute() (faults []error) {
	kind.Walk(reflect.ValueOf(c).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) {
		located, is := v.Addr().Interface().(kind.Located)
		if !is {
			return
		}
		located.Move(func(path string) string {
			abs, err := filepath.Abs(c.origin.explicitSettings.resolvePath(c.origin.file, key, path))
			if err != nil {
				faults = append(faults, c.Fault(key, "%w", err))
			}
			return abs
		})
	})
	return faults
}
