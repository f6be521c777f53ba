package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"

	"weir/kind"
)

// setting is the value of one key, with the location where it was set.
type setting struct {
	location
	node             *yaml.Node // nil for a default, which has only location.rawValue
	subPath          string     // for --set into a free-form section: the path of the value within it
	cause            cause      // why the value is implied; empty for a value as the user wrote it
	movedFrom        *yaml.Node // the value with which the run began, if its paths have moved since
	fromMachinesFile bool       // derived from the machines in clients.file, not set by the user
}

// element returns the setting for element i of a list.
func (s setting) element(i int) setting {
	n := s.node.Content[i]
	return setting{location: location{line: n.Line, setFlagArgument: s.setFlagArgument, rawValue: scalarText(n)}, node: n}
}

// settings maps dotted keys to their values, from one or more sources. Sections have their own
// entries, including sections in lists, such as nodes[2]. A free-form section is a single value.
type settings map[string]setting

// has reports whether key, or a key below it, is set.
func (s settings) has(key string) bool {
	_, set := s.find(key)
	return set
}

// find returns the location where key, or a key below it, was set.
func (s settings) find(key string) (location, bool) {
	if own, ok := s[key]; ok {
		return own.location, true
	}
	for k, at := range s {
		if isKeyInSection(k, key) {
			return at.location, true
		}
	}
	return location{}, false
}

func isKeyInSection(key, section string) bool {
	rest, ok := strings.CutPrefix(key, section)
	return ok && rest != "" && (rest[0] == '.' || rest[0] == '[')
}

// locationOf returns the location of a key or of a list element.
func (s settings) locationOf(key string) (location, bool) {
	own, set := s.lookup(key)
	return own.location, set
}

func (s settings) lookup(key string) (setting, bool) {
	if own, set := s[key]; set || !strings.HasSuffix(key, "]") {
		return own, set
	}
	open := strings.LastIndexByte(key, '[')
	list, set := s.lookup(key[:max(0, open)])
	i, err := strconv.Atoi(key[open+1 : len(key)-1])
	if !set || err != nil || list.node == nil || list.node.Kind != yaml.SequenceNode || i < 0 || i >= len(list.node.Content) {
		return setting{}, false
	}
	return list.element(i), true
}

// remove deletes key and every key below it.
func (s settings) remove(key string) {
	maps.DeleteFunc(s, func(k string, _ setting) bool { return k == key || isKeyInSection(k, key) })
}

// source is one parsed input: a config file or a --set argument.
type source struct {
	file            string
	setFlagArgument string
	values          settings
	errs            []error
}

func newSource(file, set string) *source {
	return &source{file: file, setFlagArgument: set, values: settings{}}
}

// readSource parses the text of a config file into settings.
func readSource(file string, text []byte) *source {
	s := newSource(file, "")
	if root := s.parse(text); root != nil {
		if root.Kind == yaml.MappingNode {
			s.flatten("", root, root.Line)
		} else {
			s.addError(root.Line, "", scalarText(root), "must be a YAML mapping, with lines such as seed: 1")
		}
	}
	return s
}

// parseSetFlag parses one --set argument, KEY=VALUE.
func parseSetFlag(set string) *source {
	s := newSource("", set)
	key, value, ok := strings.Cut(set, "=")
	if !ok {
		s.addError(0, "", "", "must be key=value, such as stop.versions=10")
		return s
	}
	n := s.parse([]byte(value))
	switch section, rest := splitFreeFormKey(key); {
	case n == nil && len(s.errs) == 0:
		s.addError(0, key, "", "has no value")
	case n == nil:
	case rest != "":
		s.checkFreeForm(key, n)
		s.values[section] = setting{location: location{setFlagArgument: set}, node: n, subPath: rest}
	default:
		s.flatten(key, n, 0)
	}
	return s
}

// addError records an error about the value of key on the given line of the source.
func (s *source) addError(line int, key, value, format string, args ...any) {
	s.errs = appendErrorUpToLimit(s.errs,
		location{line: line, setFlagArgument: s.setFlagArgument, rawValue: value}.newError(s.file, key, fmt.Errorf(format, args...)))
}

// appendErrorUpToLimit appends an error unless the list already has maxReportedErrors entries.
func appendErrorUpToLimit(faults []error, next error) []error {
	if len(faults) >= maxReportedErrors {
		return faults
	}
	return append(faults, next)
}

// parse returns the root node of text, or nil if it is empty. It records syntax errors in s.
func (s *source) parse(text []byte) *yaml.Node {
	root, err := parseYAML(text)
	if at := (*syntaxError)(nil); errors.As(err, &at) {
		s.addError(at.line, "", "", "%w", err)
	} else if err != nil {
		s.addError(0, "", "", "%w", err)
	}
	return root
}

// flatten adds n, the value of key that starts on the given line, and all nested values.
func (s *source) flatten(key string, n *yaml.Node, line int) {
	if key != "" {
		s.values[key] = setting{location: location{line: line, setFlagArgument: s.setFlagArgument, rawValue: scalarText(n)}, node: n}
	}
	section, _ := splitFreeFormKey(key)
	switch {
	case section != "":
		s.checkFreeForm(key, n)
	case n.Kind == yaml.MappingNode:
		s.forEachKey(key, n, func(name string, k, v *yaml.Node) { s.flatten(name, v, k.Line) })
	case n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			if item.Kind == yaml.MappingNode {
				s.flatten(fmt.Sprintf("%s[%d]", key, i), item, item.Line)
			}
		}
	}
}

// forEachKey visits the keys of a mapping. It records an error for a duplicate or non-scalar key.
func (s *source) forEachKey(section string, n *yaml.Node, visit func(name string, key, value *yaml.Node)) {
	lines := make(map[string]int, len(n.Content)/2)
	for i := 0; i < len(n.Content); i += 2 {
		k := n.Content[i]
		name := kind.Join(section, k.Value)
		first, duplicate := lines[k.Value]
		switch {
		case k.Kind != yaml.ScalarNode || checkPlainNode(k) != nil:
			s.addError(k.Line, section, "", "a key must be a plain name")
		case duplicate:
			s.addError(k.Line, name, "", "is set twice, first on line %d", first)
		default:
			lines[k.Value] = k.Line
			visit(name, k, n.Content[i+1])
		}
	}
}

// checkFreeForm records the errors in the value of a free-form section.
func (s *source) checkFreeForm(key string, n *yaml.Node) {
	switch {
	case checkPlainNode(n) != nil || n.Kind == yaml.ScalarNode:
		if _, err := decodeAny(n); err != nil {
			s.addError(n.Line, key, "", "%w", err)
		}
	case n.Kind == yaml.MappingNode:
		s.forEachKey(key, n, func(name string, _, v *yaml.Node) { s.checkFreeForm(name, v) })
	default:
		for i, item := range n.Content {
			s.checkFreeForm(fmt.Sprintf("%s[%d]", key, i), item)
		}
	}
}

// splitFreeFormKey returns the free-form section that contains key, and the rest of key below it.
// Both are empty if key is not in such a section.
func splitFreeFormKey(key string) (section, rest string) {
	for _, section := range freeFormSections() {
		if rest, inside := strings.CutPrefix(key+".", section+"."); inside {
			return section, strings.TrimSuffix(rest, ".")
		}
	}
	return "", ""
}

// freeFormSections lists the sections with user-defined keys and values, such as problem.args.
var freeFormSections = sync.OnceValue(func() (sections []string) {
	for _, d := range allKeys() {
		if d.Type.Kind() == reflect.Map {
			sections = append(sections, d.Name)
		}
	}
	return sections
})

// mergeNodes merges two YAML mappings recursively. If both have a key, the value in other wins.
func mergeNodes(section, other *yaml.Node) *yaml.Node {
	if section == nil || section.Kind != yaml.MappingNode || other.Kind != yaml.MappingNode {
		return other
	}
	both := *section
	both.Content = slices.Clone(section.Content)
	for i := 0; i < len(other.Content); i += 2 {
		k, v := other.Content[i], other.Content[i+1]
		if at := keyIndex(section, k.Value); at >= 0 {
			both.Content[at+1] = mergeNodes(section.Content[at+1], v)
		} else {
			both.Content = append(both.Content, k, v)
		}
	}
	return &both
}

func keyIndex(section *yaml.Node, name string) int {
	for i := 0; i < len(section.Content); i += 2 {
		if section.Content[i].Value == name {
			return i
		}
	}
	return -1
}

// nestValue returns nested mappings that hold value at the dotted path. A path element contains
// dots only if section already has a key with that name.
func nestValue(section *yaml.Node, path string, value *yaml.Node) *yaml.Node {
	name, rest, deeper := strings.Cut(path, ".")
	var inner *yaml.Node
	if section != nil && section.Kind == yaml.MappingNode {
		for i := 0; i < len(section.Content); i += 2 {
			known := section.Content[i].Value
			if after, begins := strings.CutPrefix(path+".", known+"."); begins && len(known) >= len(name) {
				name, inner = known, section.Content[i+1]
				rest, deeper = strings.TrimSuffix(after, "."), after != ""
			}
		}
	}
	if deeper {
		value = nestValue(inner, rest, value)
	}
	key := &yaml.Node{Kind: yaml.ScalarNode, Value: name}
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{key, value}}
}

// scalarText returns a scalar as written, without quotes, or "" for a list or a mapping.
func scalarText(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode {
		return n.Value
	}
	return ""
}
