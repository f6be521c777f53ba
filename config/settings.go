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

// Flatten lists the settings of a YAML document in its order.
func Flatten(config []byte) ([]Setting, error) {
	root, err := parse(config)
	if err != nil || root == nil {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, errors.New("is no section")
	}
	var flat []Setting
	var walk func(prefix string, section *yaml.Node) error
	walk = func(prefix string, section *yaml.Node) error {
		for i := 0; i < len(section.Content); i += 2 {
			key, value := prefix+section.Content[i].Value, section.Content[i+1]
			if value.Kind == yaml.MappingNode {
				if err := walk(key+".", value); err != nil {
					return err
				}
				continue
			}
			v, err := anything(value)
			if err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
			flat = append(flat, Setting{key, fmt.Sprint(v)})
		}
		return nil
	}
	return flat, walk("", root)
}

// SettingsOfRun is Flatten for a run's config.yaml. It adds the keys that an earlier release did
// not have, with the values that it followed, so that runs of different releases can be compared.
func SettingsOfRun(config []byte) ([]Setting, error) {
	own, err := Flatten(config)
	if err != nil || RulesOf(config) == ledger.NewestRules {
		return own, err
	}
	given := readSource(written, config).given
	if !given.recall(written) {
		return own, nil
	}
	c, r := resolve(written, given)
	if len(r.faults) > 0 {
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

// agreed is the part of a value that all machines must share: of a path only the file name.
func (s Setting) agreed() string {
	isPath := func(d kind.Described) bool { return d.Name == s.Key && d.IsLocated() }
	if strings.Contains(s.Value, "/") && slices.ContainsFunc(allKeys(), isPath) {
		return filepath.Base(s.Value)
	}
	return s.Value
}

// Digest is equal for configs that agree in everything that the machines of a run must share.
func (c Config) Digest() string {
	settings, err := Flatten(c.Shared())
	if err != nil {
		panic(err) // not reached: YAML wrote it
	}
	slices.SortFunc(settings, func(a, b Setting) int { return strings.Compare(a.Key, b.Key) })
	sum := sha256.New()
	for _, s := range settings {
		fmt.Fprintf(sum, "%q %q\n", s.Key, s.agreed())
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// Differences lists the settings in which the resolved config own differs from the run's, one line
// each. The config of a run that an earlier version of weir began lacks newer keys. Their defaults
// do not count as differences.
func Differences(run, own []byte) []string {
	if bytes.Equal(run, own) {
		return nil
	}
	for _, text := range []*[]byte{&run, &own} {
		if c, err := load(written, *text, nil); err == nil {
			*text = c.UnderRules(ledger.RulesV3).Shared() // whose free values are those of the text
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
				return s.agreed()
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
