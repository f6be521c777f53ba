package reference

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// buildExample returns a config that sets k and the keys that k requires. All lists every key.
func (k Key) buildExample(all []Key) string {
	set := [][2]string{{k.Name, k.exampleValue()}}
	add := func(key, value string) {
		if !slices.ContainsFunc(set, func(s [2]string) bool { return s[0] == key }) {
			set = append([][2]string{{key, value}}, set...)
		}
	}
	for _, other := range all { // include the section's required keys, which have no usable default
		d := other.schemaEntry
		belongs := parentKey(d.Name) == "stop.target" || len(k.Of) > 0 && slices.Contains(d.Kinds, k.Of[0])
		if d.Example != "" && len(other.Excludes) == 0 && parentKey(d.Name) == parentKey(k.Name) && belongs {
			add(d.Name, d.Example)
		}
	}
	for at := k; ; {
		byDefault := func(other Key) bool { return other.Name == at.Needs && slices.Contains(at.Of, other.Default) }
		if at.Needs != "" && !slices.ContainsFunc(all, byDefault) {
			add(at.Needs, at.Of[0])
		}
		i := slices.IndexFunc(all, func(above Key) bool { return above.Name == parentKey(at.Name) })
		if i < 0 {
			if slices.Contains(set, [2]string{"privacy.kind", "sample"}) { // only a trainer can follow its plan
				add("problem.command", "[python, train.py]")
				add("problem.kind", "program")
			}
			if slices.Contains(set, [2]string{"outer.kind", "gain"}) {
				add("problem.prepared", "true")
				add("problem.command", "[python, train.py]")
				add("problem.kind", "program")
			}
			if k.Name == "problem.ranks" {
				add("problem.ddp", "auto")
				add("problem.prepared", "true")
				add("clients.count", "1")
			}
			if slices.Contains(set, [2]string{"local.schedule.kind", "budget"}) {
				add("stop.steps", "1000")
			}
			return strings.Join(formatFlowYAML(set), "\n")
		}
		at = all[i]
	}
}

var exampleValuePattern = regexp.MustCompile(`such as ([\w./:-]*\w)`)

// exampleValue returns a valid value for k: its example, its default or a made-up number.
func (k Key) exampleValue() string {
	d := k.schemaEntry
	if d.Example != "" {
		return d.Example
	}
	if found := exampleValuePattern.FindStringSubmatch(k.Type); found != nil && d.Default.IsZero() {
		return found[1]
	}
	number := "1"
	if !d.Range.Has(1) {
		number = "0.1"
	}
	switch {
	case d.Type.Kind() == reflect.String && k.Default == "":
		return `""`
	case !d.Default.IsZero() || !isNumber(d.Type) || d.Before != "": // a newer key's other values may require further keys
		return k.Default
	case d.Type.Kind() == reflect.Slice:
		return "[" + number + "]"
	}
	return number
}

// formatFlowYAML formats key-value pairs as YAML, with one flow-style line per top-level section.
func formatFlowYAML(set [][2]string) []string {
	var lines []string
	for len(set) > 0 {
		name, _, nested := strings.Cut(set[0][0], ".")
		if !nested {
			lines, set = append(lines, name+": "+set[0][1]), set[1:]
			continue
		}
		var below, others [][2]string
		for _, s := range set {
			if rest, ok := strings.CutPrefix(s[0], name+"."); ok {
				below = append(below, [2]string{rest, s[1]})
			} else {
				others = append(others, s)
			}
		}
		lines, set = append(lines, fmt.Sprintf("%s: {%s}", name, strings.Join(formatFlowYAML(below), ", "))), others
	}
	return lines
}
