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

// YAML encodes c so that Load returns an equal config. It leaves out keys that have no effect, and
// zeros that are the default.
func (c Config) YAML() []byte { return c.yaml(nil, false) }

// Shared is the YAML that all machines of a run must agree on, which logs and folders keep. It
// leaves out newer keys whose value is what weir did before it had them. So builds of before and
// after agree on a config as long as both can follow it.
func (c Config) Shared() []byte { return c.yaml(nil, true) }

// Written is YAML for a run's config.yaml. The values that were not chosen have a mark, so that
// --set on the file does what it does on the user's own.
func (c Config) Written() []byte {
	rules := fmt.Sprintf(rulesComment, c.Rules())
	if c.origin == nil {
		return append([]byte(rules), c.YAML()...)
	}
	return append([]byte(marks+"\n"+rules), c.yaml(c.origin.given, false)...)
}

// The first line of a file with marks, and the mark of a default.
const (
	marks = `# Values with the mark "default" follow from the others. A changed one counts as chosen.`
	mark  = "# default"
)

// yaml encodes c. Where chosen is not nil, it writes all chosen values, and marks the others.
func (c Config) yaml(chosen settings, shared bool) []byte {
	defaults, hidden := c.untouched(), c.hidden()
	doc := &yaml.Node{Kind: yaml.MappingNode}
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if k.IsSection() || slices.ContainsFunc(hidden, func(h string) bool { return key == h || below(key, h) }) {
			return
		}
		if k.Before != "" && (shared && kind.Text(v) == k.Before || k.List() != nil && v.IsNil()) {
			return
		}
		own := chosen.has(key)
		if d, ok := defaults[key]; !own && isNothing(v) && (!ok || isNothing(d)) {
			return
		}
		n := encoded(v)
		_, isPath := v.Addr().Interface().(kind.Located) // absolute, and so another one in another folder
		if chosen != nil && !isPath && (!own || chosen[key].found) {
			n.LineComment = mark
		}
		insert(doc, strings.Split(key, "."), n)
	})
	if len(doc.Content) == 0 {
		return []byte("{}\n")
	}
	b, err := yaml.Dump(doc, yaml.WithIndent(2), yaml.WithLineWidth(-1))
	if err != nil {
		panic(fmt.Sprintf("config: a tree of plain values: %v", err)) // every leaf is a number, a text or a list of them
	}
	return b
}

// isNothing reports whether v is a zero that is not written as a word of its own, such as median.
func isNothing(v reflect.Value) bool {
	text := kind.Text(v)
	return v.IsZero() && (text == "" || text == "false" || text == "[]" || text == "map[]" || text[0] == '0')
}

func encoded(v reflect.Value) *yaml.Node {
	switch v.Kind() {
	case reflect.Slice:
		list := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
		for i := range v.Len() {
			list.Content = append(list.Content, encoded(v.Index(i)))
		}
		return list
	case reflect.Map:
		return literal(v.Interface())
	case reflect.String, reflect.Interface:
		return text(kind.Text(v))
	}
	return word(kind.Text(v))
}

// word is a number, or a text that no reader takes for anything else: 12, 0.5, 30s, median.
func word(text string) *yaml.Node {
	if mantissa, exponent, found := strings.Cut(text, "e"); found && decimal.MatchString(mantissa) && decimal.MatchString(exponent) {
		text = mantissa + ".0e" + exponent // YAML 1.1 knows no 1e-05
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text}
}

// harmless matches texts that are texts without quotes, too, but for the words of YAML 1.1.
var (
	harmless = regexp.MustCompile(`^[A-Za-z/](?:[\w./:+-]*[\w./+-])?$`)
	reserved = regexp.MustCompile(`(?i)^(?:y|n|yes|no|on|off|true|false|null)$`)
)

func text(value string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
	if !harmless.MatchString(value) || reserved.MatchString(value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// literal encodes what anything has read, on one line and with quotes, so that text stays text.
func literal(value any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch v := value.(type) {
	case map[string]any:
		n.Kind, n.Style = yaml.MappingNode, yaml.FlowStyle
		for _, key := range slices.Sorted(maps.Keys(v)) {
			name := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key, Style: yaml.DoubleQuotedStyle}
			n.Content = append(n.Content, name, literal(v[key]))
		}
	case []any:
		n.Kind, n.Style = yaml.SequenceNode, yaml.FlowStyle
		for _, item := range v {
			n.Content = append(n.Content, literal(item))
		}
	case nil:
		n.Value = "null"
	case string:
		n.Value, n.Style, n.Tag = v, yaml.DoubleQuotedStyle, "!!str"
	case float64:
		n.Value = number(v)
	default:
		n.Value = fmt.Sprint(v)
	}
	return n
}

// number writes a float so that it is read as one: with a point or as .inf.
func number(v float64) string {
	switch text := strconv.FormatFloat(v, 'g', -1, 64); {
	case math.IsInf(v, 0):
		return strings.Replace(strings.TrimPrefix(strings.ToLower(text), "+"), "inf", ".inf", 1)
	case decimal.MatchString(text):
		return text + ".0"
	default:
		return word(text).Value
	}
}

// insert adds a value to a section, under the names of its sections and its own.
func insert(section *yaml.Node, names []string, value *yaml.Node) {
	if len(names) > 1 {
		n := len(section.Content)
		if n == 0 || section.Content[n-2].Value != names[0] {
			section.Content = append(section.Content, text(names[0]), &yaml.Node{Kind: yaml.MappingNode})
		}
		insert(section.Content[len(section.Content)-1], names[1:], value)
		return
	}
	section.Content = append(section.Content, text(names[0]), value)
}

// untouched has the values of the config with c's choices and default numbers, to tell which
// numbers are defaults.
func (c Config) untouched() map[string]reflect.Value {
	given := settings{}
	for key, value := range c.choices() {
		if value != "" {
			given[key] = setting{place: place{text: value}}
		}
	}
	d, _ := resolve("", given)
	values := map[string]reflect.Value{}
	kind.Walk(reflect.ValueOf(&d).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) { values[key] = v })
	return values
}

// hidden lists the keys that are left out: rivals of set keys, and keys without effect.
func (c Config) hidden() []string {
	var keys []string
	for _, u := range c.unused() {
		keys = append(keys, u.Key)
	}
	isZero := func(key string) bool {
		v, ok := field(reflect.ValueOf(c), key)
		return !ok || v.IsZero()
	}
	for _, pair := range rivals {
		if !isZero(pair[0]) {
			keys = append(keys, pair[1])
		} else if !isZero(pair[1]) {
			keys = append(keys, pair[0])
		}
	}
	return keys
}
