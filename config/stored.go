package config

import (
	"maps"
	"reflect"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"

	"weir/internal/semantics"
	"weir/ledger"
)

// originSection holds what a resolved config means beyond its settings. It consists of values, so
// the meaning survives a YAML library, and the comments of such a file decide nothing. The section is
// no setting: digests and comparisons leave it out. See docs/record.md#configyaml.
const originSection = "origin"

// storedOrigin is the content of originSection.
type storedOrigin struct {
	rules              ledger.Rules
	policy             fedBuffMeaning
	listsDefaults      bool
	defaults           []string              // the keys that the user did not write
	simulationDefaults []string              // the keys whose default applies to simulations only
	movedFrom          map[string]*yaml.Node // by key: the value with which the run began
}

// readConfigSource parses a config file into its settings and their origin.
func readConfigSource(path string, text []byte) (*source, storedOrigin) {
	file := readSource(path, text)
	var o storedOrigin
	section, isStated := file.values[originSection]
	if isStated {
		file.values.remove(originSection)
		o = file.parseOrigin(section.node)
	} else {
		o = readOriginComments(text, file.values)
	}
	file.migrate(&o, isStated)
	for key, first := range o.movedFrom {
		if own, isSet := file.values[key]; isSet {
			own.movedFrom = first
			file.values[key] = own
		}
	}
	return file, o
}

// parseOrigin parses originSection, and records its errors in s.
func (s *source) parseOrigin(section *yaml.Node) storedOrigin {
	o := storedOrigin{rules: semantics.Release060, movedFrom: map[string]*yaml.Node{}} // the first release with the section
	const advice = "is not what weir wrote: restore it from the run's config.yaml, or remove it"
	if section.Kind != yaml.MappingNode {
		s.addError(section.Line, originSection, "", advice)
		return o
	}
	for entry := range slices.Chunk(section.Content, 2) {
		if name := entry[0]; !o.parseField(name.Value, entry[1]) {
			s.addError(name.Line, originSection+"."+name.Value, scalarText(entry[1]), advice)
		}
	}
	return o
}

// parseField sets one field of originSection, and reports whether its name and value are valid.
func (o *storedOrigin) parseField(name string, value *yaml.Node) bool {
	var keys []string
	for _, item := range value.Content {
		keys = append(keys, item.Value)
	}
	switch {
	case name == "rules":
		rules, err := strconv.ParseUint(value.Value, 10, 8)
		o.rules = ledger.Rules(rules)
		return err == nil
	case name == "policy":
		o.policy = fedBuffMeaning(value.Value)
		return o.policy == meansAdaptive || o.policy == meansFedBuff
	case name == "defaults" && value.Kind == yaml.SequenceNode:
		o.defaults, o.listsDefaults = keys, true
	case name == "simulation_defaults" && value.Kind == yaml.SequenceNode:
		o.simulationDefaults = keys
	case name == "moved_from" && value.Kind == yaml.MappingNode:
		for entry := range slices.Chunk(value.Content, 2) {
			o.movedFrom[entry[0].Value] = copyPaths(entry[1])
		}
	default:
		return false
	}
	return true
}

// isUnboundedSimulation reports whether the file's norm bound is off only because its run was simulated.
func (o storedOrigin) isUnboundedSimulation(file settings) bool {
	return slices.Contains(o.simulationDefaults, maxNormKey) && file[maxNormKey].rawValue == "0"
}

// appendTo adds originSection to a document, unless there is nothing to state.
func (o storedOrigin) appendTo(doc *yaml.Node, statesRules bool) {
	add := func(isStated bool, value *yaml.Node, names ...string) {
		if isStated {
			insertValue(doc, append([]string{originSection}, names...), value)
		}
	}
	add(statesRules, unquotedNode(strconv.Itoa(int(o.rules))), "rules")
	add(o.policy != meansWhatIsSet, stringNode(string(o.policy)), "policy")
	add(o.listsDefaults, valueNode(reflect.ValueOf(o.defaults)), "defaults")
	add(o.simulationDefaults != nil, valueNode(reflect.ValueOf(o.simulationDefaults)), "simulation_defaults")
	for _, key := range slices.Sorted(maps.Keys(o.movedFrom)) {
		add(true, o.movedFrom[key], "moved_from", key)
	}
}
