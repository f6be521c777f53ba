package config

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/kind"
	"weir/ledger"
)

// Setting is one key of a resolved config with its value as text.
type Setting struct{ Key, Value string }

// Flatten lists the values of a YAML document under their dotted keys, in document order. It
// omits the section origin of a resolved config, which holds no settings.
func Flatten(config []byte) ([]Setting, error) {
	root, err := parseYAML(config)
	if err != nil || root == nil {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, errors.New("is not a YAML mapping")
	}
	var flat []Setting
	var walk func(prefix string, section *yaml.Node) error
	walk = func(prefix string, section *yaml.Node) error {
		for i := 0; i < len(section.Content); i += 2 {
			key, value := prefix+section.Content[i].Value, section.Content[i+1]
			if value.Kind == yaml.MappingNode {
				if key == originSection {
					continue
				}
				if err := walk(key+".", value); err != nil {
					return err
				}
				continue
			}
			v, err := decodeAny(value)
			if err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
			flat = append(flat, Setting{key, fmt.Sprint(v)})
		}
		return nil
	}
	return flat, walk("", root)
}

// SettingsOfRun is Flatten for a run's config.yaml. It adds the keys that an older release lacked,
// with values matching its behaviour, so that runs of different releases can be compared.
func SettingsOfRun(config []byte) ([]Setting, error) {
	own, err := Flatten(config)
	if err != nil || RulesOf(config) == ledger.NewestRules {
		return own, err
	}
	given := readSource(storedConfigName, config).values
	if !given.upgradeStoredConfig(storedConfigName) {
		return own, nil
	}
	c, r := resolve(storedConfigName, given)
	if len(r.errs) > 0 {
		return own, nil
	}
	all, err := Flatten(c.YAML())
	for _, s := range all {
		if !slices.ContainsFunc(own, func(known Setting) bool { return known.Key == s.Key }) {
			own = append(own, s)
		}
	}
	return own, err
}

// sharedValue returns the part of the value that all machines must agree on, such as a path's base name.
func (s Setting) sharedValue() string {
	isPath := func(d kind.Described) bool { return d.Name == s.Key && d.IsLocated() }
	if strings.Contains(s.Value, "/") && slices.ContainsFunc(allKeys(), isPath) {
		return filepath.Base(s.Value)
	}
	if strings.Contains(s.Value, "e+") { // a stored config may have the float 1e+06 where the user's has the integer
		return normaliseInteger(s.Value)
	}
	return s.Value
}

// Digest returns a hash of the settings that all machines of a run must agree on.
func (c Config) Digest() string {
	settings, err := Flatten(c.Shared())
	if err != nil {
		panic(err) // unreachable: Shared produces valid YAML
	}
	slices.SortFunc(settings, func(a, b Setting) int { return strings.Compare(a.Key, b.Key) })
	sum := sha256.New()
	for _, s := range settings {
		fmt.Fprintf(sum, "%q %q\n", s.Key, s.sharedValue())
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// Differences compares the resolved config own with the run's, and returns one line per differing
// key. The config of a run started by an older release lacks newer keys; their defaults do not
// count as differences.
func Differences(run, own []byte) []string {
	if bytes.Equal(run, own) {
		return nil
	}
	for _, text := range []*[]byte{&run, &own} {
		if c, err := load(storedConfigName, *text, nil); err == nil {
			*text = c.Shared()
		}
	}
	theirs, err := Flatten(run)
	if err != nil {
		return []string{fmt.Sprintf("the run's configuration cannot be read: %v", err)}
	}
	ours, err := Flatten(own)
	if err != nil {
		return []string{fmt.Sprintf("this configuration cannot be read: %v", err)}
	}
	value := func(in []Setting, key string) string {
		for _, s := range in {
			if s.Key == key {
				return s.sharedValue()
			}
		}
		return "not set"
	}
	var lines []string
	seen := map[string]bool{}
	for _, s := range append(theirs, ours...) {
		if seen[s.Key] {
			continue
		}
		seen[s.Key] = true
		if there, here := value(theirs, s.Key), value(ours, s.Key); there != here {
			line := fmt.Sprintf("%s: %s here, %s in the run", s.Key, here, there)
			if s.Key == "name" {
				line += " (by default the name of the config's file)"
			}
			lines = append(lines, line)
		}
	}
	return lines
}
