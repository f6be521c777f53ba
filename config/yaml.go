package config

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"weir/kind"
)

// YAML encodes c so that Load returns an equal config. It omits keys that have no effect, and zero
// values that are the default.
func (c Config) YAML() []byte { return c.encodeYAML(yamlForm{}) }

// Shared encodes the settings that all machines of a run must agree on, as stored in logs and
// checkpoints. It omits newer keys that have their legacy value, so that the config of a stored run
// stays the same when weir gains a key.
func (c Config) Shared() []byte { return c.encodeYAML(yamlForm{isShared: true}) }

// Written encodes c for a run's config.yaml. It lists the keys that have default values, so that
// --set has the same effect on this file as on the user's original.
func (c Config) Written() []byte { return c.encodeYAML(yamlForm{isOfRun: true}) }

// WrittenForSimulation is Written with the norm bound that a simulation uses. A cluster that is
// started from the file keeps the bound's default.
func (c Config) WrittenForSimulation() []byte {
	return c.encodeYAML(yamlForm{isOfRun: true, isUnbounded: !c.BoundsSimulation()})
}

// yamlForm selects one of the encodings of a config.
type yamlForm struct {
	isShared    bool // see Shared
	isOfRun     bool // see Written
	isUnbounded bool // see WrittenForSimulation
}

func (c Config) encodeYAML(form yamlForm) []byte {
	doc, stored := c.encodeSettings(form)
	head := ""
	if form.isOfRun {
		stored.rules, head = c.Rules(), fmt.Sprintf(semanticsVersionCommentFormat, c.Rules())
	}
	if stored.listsDefaults {
		head = defaultMarksHeader + "\n" + head + c.formatOriginComments()
	}
	head += stored.policy.formatComment(!stored.listsDefaults || c.IsSet("aggregate.kind"))
	if !form.isShared { // the format of logs and checkpoints states the policy in a comment
		stored.appendTo(doc, form.isOfRun)
	}
	body, err := yaml.Dump(doc, yaml.WithIndent(2), yaml.WithLineWidth(-1))
	if err != nil {
		panic(fmt.Sprintf("config: cannot encode as YAML: %v", err)) // unreachable: every leaf is a number, a string or a list
	}
	return append([]byte(head), body...)
}

// encodeSettings returns the document of c's settings, and their origin, which comments repeat.
func (c Config) encodeSettings(form yamlForm) (*yaml.Node, storedOrigin) {
	var explicit settings
	if c.origin != nil {
		explicit = c.origin.explicitSettings
	}
	stored := storedOrigin{
		policy: c.findFedBuffMeaning(), listsDefaults: form.isOfRun && c.origin != nil, movedFrom: map[string]*yaml.Node{},
	}
	defaults, hidden := c.defaultValues(), c.omittedKeys()
	doc := &yaml.Node{Kind: yaml.MappingNode}
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if key == overlapKey && stored.listsDefaults && explicit.isOptional(key) {
			// It is written even if unused, since --set may choose a problem that overlaps.
			insertValue(doc, strings.Split(key, "."), unquotedNode("auto"))
			return
		}
		if k.IsSection() || slices.ContainsFunc(hidden, func(h string) bool { return key == h || isKeyInSection(key, h) }) {
			return
		}
		if k.Before != "" && (form.isShared && kind.Text(v) == k.Before || k.List() != nil && v.IsNil()) {
			return
		}
		if key == maxNormKey && !form.isOfRun && !form.isShared && c.origin != nil && !c.BoundsSimulation() {
			return // the default would count as chosen, and hold in simulations
		}
		isChosen := stored.listsDefaults && explicit.has(key)
		isNeeded := isChosen || key == "problem.asynchronous" && c.Problem.IsPrepared() // without it, the key may be implied
		isNeeded = isNeeded || v.CanInt() && k.Before != "" && k.Before != "0"          // without it, the legacy value would apply
		if d, ok := defaults[key]; !isNeeded && isEmptyValue(v) && (!ok || isEmptyValue(d)) {
			return
		}
		n, first := valueNode(v), explicit[key].movedFrom
		if k.IsAuto(v) {
			n.Value = "auto"
		}
		_, isPath := v.Addr().Interface().(kind.Located) // paths are absolute, so their default would differ in another folder
		hasMoved := first != nil && (isPath || slices.Contains(commandKeys, key))
		switch {
		case key == maxNormKey && form.isUnbounded:
			n.Value, n.LineComment, stored.simulationDefaults = "0", simulationDefaultMark, []string{key}
		case hasMoved && form.isShared:
			n = first
		case !stored.listsDefaults:
		case key == "name": // its default would be the file's name
		case hasMoved:
			n.LineComment, stored.movedFrom[key] = movedMark+formatOnOneLine(first), first
		case !isPath && (!isChosen || explicit[key].fromMachinesFile):
			n.LineComment, stored.defaults = defaultMark, append(stored.defaults, key)
		}
		insertValue(doc, strings.Split(key, "."), n)
	})
	return doc, stored
}

// isEmptyValue reports whether v is a zero value that has no keyword of its own, such as median.
func isEmptyValue(v reflect.Value) bool {
	text := kind.Text(v)
	return v.IsZero() && (text == "" || text == "false" || text == "[]" || text == "map[]" || text[0] == '0')
}

func valueNode(v reflect.Value) *yaml.Node {
	switch v.Kind() {
	case reflect.Slice:
		list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for i := range v.Len() {
			list.Content = append(list.Content, valueNode(v.Index(i)))
		}
		return list
	case reflect.Map:
		return freeFormNode(v.Interface())
	case reflect.String, reflect.Interface:
		return stringNode(kind.Text(v))
	}
	return unquotedNode(kind.Text(v))
}

// unquotedNode returns a node for a number or an unambiguous word: 12, 0.5, 30s, median.
func unquotedNode(text string) *yaml.Node {
	mantissa, exponent, found := strings.Cut(text, "e")
	if found && decimalPattern.MatchString(mantissa) && decimalPattern.MatchString(exponent) {
		text = mantissa + ".0e" + exponent // YAML 1.1 does not read 1e-05 as a number
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text}
}

// A string needs no quotes if it matches plainStringPattern and is not a YAML 1.1 keyword.
var (
	plainStringPattern = regexp.MustCompile(`^[A-Za-z/](?:[\w./:+-]*[\w./+-])?$`)
	yamlKeywordPattern = regexp.MustCompile(`(?i)^(?:y|n|yes|no|on|off|true|false|null)$`)
)

func stringNode(value string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
	if !plainStringPattern.MatchString(value) || yamlKeywordPattern.MatchString(value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// freeFormNode encodes a result of decodeAny in flow style, quoting strings to keep their type.
func freeFormNode(value any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch v := value.(type) {
	case map[string]any:
		n.Kind, n.Style = yaml.MappingNode, yaml.FlowStyle
		for _, key := range slices.Sorted(maps.Keys(v)) {
			name := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key, Style: yaml.DoubleQuotedStyle}
			n.Content = append(n.Content, name, freeFormNode(v[key]))
		}
	case []any:
		n.Kind, n.Style = yaml.SequenceNode, yaml.FlowStyle
		for _, item := range v {
			n.Content = append(n.Content, freeFormNode(item))
		}
	case nil:
		n.Value = "null"
	case string:
		n.Value, n.Style, n.Tag = v, yaml.DoubleQuotedStyle, "!!str"
	case float64:
		n.Value = formatFloat(v)
	default:
		n.Value = fmt.Sprint(v)
	}
	return n
}

// formatFloat formats v so that YAML reads it as a float: with a decimal point, or as .inf.
func formatFloat(v float64) string {
	switch text := strconv.FormatFloat(v, 'g', -1, 64); {
	case math.IsInf(v, 0):
		return strings.Replace(strings.TrimPrefix(strings.ToLower(text), "+"), "inf", ".inf", 1)
	case decimalPattern.MatchString(text):
		return text + ".0"
	default:
		return unquotedNode(text).Value
	}
}

// insertValue adds value to section at the path names, creating nested mappings as needed.
func insertValue(section *yaml.Node, names []string, value *yaml.Node) {
	if len(names) > 1 {
		n := len(section.Content)
		if n == 0 || section.Content[n-2].Value != names[0] {
			section.Content = append(section.Content, stringNode(names[0]), &yaml.Node{Kind: yaml.MappingNode})
		}
		insertValue(section.Content[len(section.Content)-1], names[1:], value)
		return
	}
	section.Content = append(section.Content, stringNode(names[0]), value)
}

// defaultValues returns the value of every key in a config with c's kinds and nothing else set. It
// is used to tell which of c's values are defaults.
func (c Config) defaultValues() map[string]reflect.Value {
	given := settings{}
	for key, value := range c.selectedKinds() {
		if value != "" {
			given[key] = setting{location: location{rawValue: value}}
		}
	}
	d, _ := resolve("", given)
	values := map[string]reflect.Value{}
	kind.Walk(reflect.ValueOf(&d).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) { values[key] = v })
	return values
}

// omittedKeys lists the keys that are not encoded: those without effect or excluded by another key.
func (c Config) omittedKeys() []string {
	var keys []string
	if !c.Privacy.Enabled() {
		keys = append(keys, "privacy")
	}
	for _, u := range c.unusedKeys() {
		keys = append(keys, u.Key)
	}
	isZero := func(key string) bool {
		v, ok := lookupField(reflect.ValueOf(c), key)
		return !ok || v.IsZero()
	}
	for _, pair := range exclusiveKeyPairs {
		if !isZero(pair[0]) {
			keys = append(keys, pair[1])
		} else if !isZero(pair[1]) {
			keys = append(keys, pair[0])
		}
	}
	return keys
}
