package reference

import (
	"encoding"
	"math"
	"reflect"
	"slices"
	"strings"

	"weir/config"
	"weir/kind"
)

// schema is the subset of JSON Schema that configs need. In Properties, false forbids a key, and
// true allows a key that another part of the schema defines. Editors suggest neither.
type schema struct {
	Schema           string         `json:"$schema,omitempty"`
	Title            string         `json:"title,omitempty"`
	Description      string         `json:"description,omitempty"`
	Type             any            `json:"type,omitempty"` // one type name or a list of them
	Enum             []string       `json:"enum,omitempty"`
	EnumDocs         []string       `json:"enumDescriptions,omitempty"` // shown by yaml-language-server beside each value
	Const            any            `json:"const,omitempty"`
	Pattern          string         `json:"pattern,omitempty"`
	PatternError     string         `json:"patternErrorMessage,omitempty"` // yaml-language-server's message for a pattern mismatch
	TypeError        string         `json:"errorMessage,omitempty"`        // yaml-language-server's message for a wrong type
	AnyOf            []schema       `json:"anyOf,omitempty"`
	Minimum          *float64       `json:"minimum,omitempty"`
	ExclusiveMinimum *float64       `json:"exclusiveMinimum,omitempty"`
	Maximum          *float64       `json:"maximum,omitempty"`
	ExclusiveMaximum *float64       `json:"exclusiveMaximum,omitempty"`
	Items            *schema        `json:"items,omitempty"`
	Properties       map[string]any `json:"properties,omitempty"` // schemas or booleans
	Additional       *bool          `json:"additionalProperties,omitempty"`
	Required         []string       `json:"required,omitempty"`
	Not              *schema        `json:"not,omitempty"`
	AllOf            []schema       `json:"allOf,omitempty"`
	If               *schema        `json:"if,omitempty"`
	Then             *schema        `json:"then,omitempty"`
}

// Schema returns the JSON Schema (2020-12) of a config. It accepts everything that config.Load
// accepts; constraints across sections are checked only by Load.
func Schema() any {
	s := sectionSchema(keysWithEffectiveDefaults(), "")
	s.Schema, s.Title = "https://json-schema.org/draft/2020-12/schema", "weir config"
	s.Properties["origin"] = true // only weir writes it
	return s
}

func sectionSchema(all []kind.Described, name string) schema {
	s := schema{Type: "object", Properties: map[string]any{}, Additional: new(bool)}
	var own []kind.Described
	for _, d := range all {
		if parentKey(d.Name) != name {
			continue
		}
		own = append(own, d)
		if d.Chooser == "" {
			s.Properties[d.Key.Name] = keySchema(all, d)
		} else {
			s.Properties[d.Key.Name] = true
		}
	}
	for _, d := range own {
		if l := d.List(); l != nil {
			for _, kind := range l.Names() {
				s.AllOf = append(s.AllOf, conditionalSchemaForKind(all, own, d, kind))
			}
		}
	}
	for _, pair := range config.Rivals() {
		if parentKey(pair[0]) == name {
			one, other := pair[0][len(parentKey(pair[0])):], pair[1][len(parentKey(pair[1])):]
			s.AllOf = append(s.AllOf, schema{
				If:   &schema{Required: []string{strings.TrimPrefix(one, ".")}},
				Then: &schema{Properties: map[string]any{strings.TrimPrefix(other, "."): false}},
			})
		}
	}
	return s
}

// conditionalSchemaForKind returns a conditional schema: if chooser selects the named kind, that
// kind's keys are allowed and the keys of other kinds are forbidden.
func conditionalSchemaForKind(all, own []kind.Described, chooser kind.Described, name string) schema {
	then := map[string]any{}
	for _, d := range own {
		if d.Chooser != chooser.Name {
			continue
		}
		if slices.Contains(d.Kinds, name) {
			then[d.Key.Name] = keySchema(all, d)
		} else if then[d.Key.Name] == nil {
			then[d.Key.Name] = false
		}
	}
	chosen := schema{Required: []string{chooser.Key.Name}, Properties: map[string]any{chooser.Key.Name: schema{Const: name}}}
	return schema{If: &chosen, Then: &schema{Properties: then}}
}

func keySchema(all []kind.Described, d kind.Described) schema {
	if d.IsSection() {
		s := sectionSchema(all, d.Name)
		s.Description = d.Doc
		return s
	}
	s := valueSchema(d.Type, d.Key)
	s.Description = d.Doc
	if d.Unit != "" {
		s.Description += " (" + d.Unit + ")"
	}
	if text := formatValue(d.Default); text != "" { // not the "default" keyword, which editors would insert into every new section
		s.Description += ". Default: " + text
	}
	return s
}

func valueSchema(t reflect.Type, k kind.Key) schema {
	if v, isText := reflect.New(t).Interface().(encoding.TextUnmarshaler); isText {
		return textUnmarshalerSchema(v)
	}
	switch l := kind.ListOf(t); {
	case l != nil:
		s := schema{Enum: l.Names()}
		for _, m := range l.Members {
			s.EnumDocs = append(s.EnumDocs, m.Doc)
		}
		return s
	case t.Kind() == reflect.Map:
		return schema{Type: "object"}
	case t.Kind() == reflect.Slice:
		items := valueSchema(t.Elem(), k)
		return schema{Type: "array", Items: &items}
	case t.Kind() == reflect.Bool:
		return schema{Type: "boolean"}
	case t.Kind() == reflect.String:
		return schema{Type: "string", Enum: k.Options}
	case t.Kind() == reflect.Float64 && k.Unit == "seconds":
		return schema{AnyOf: []schema{numberSchema("number", k.Range), textUnmarshalerSchema(new(kind.Duration)).AnyOf[0]}}
	case t.Kind() == reflect.Float64:
		return numberSchema("number", k.Range)
	case k.AllowsAuto:
		return schema{AnyOf: []schema{numberSchema("integer", k.Range), {Type: "string", Enum: []string{"auto"}}}}
	}
	return numberSchema("integer", k.Range)
}

func numberSchema(name string, r kind.Range) schema {
	s := schema{Type: name}
	bound := func(v float64, open bool, closedBound, openBound **float64) {
		switch {
		case math.IsInf(v, 0):
		case open:
			*openBound = &v
		default:
			*closedBound = &v
		}
	}
	bound(r.Low, r.LowOpen, &s.Minimum, &s.ExclusiveMinimum)
	bound(r.High, r.HighOpen, &s.Maximum, &s.ExclusiveMaximum)
	return s
}

// textUnmarshalerSchema returns the schema of a type that implements TextUnmarshaler. It probes the
// type to find out which numbers it accepts.
func textUnmarshalerSchema(v encoding.TextUnmarshaler) schema {
	must := v.UnmarshalText([]byte("?")).Error()
	text := schema{Type: "string", PatternError: must, TypeError: must}
	if p, ok := v.(interface{ Pattern() string }); ok {
		text.Pattern = "^(" + p.Pattern() + ")$"
	}
	accepts := func(text string) bool { return v.UnmarshalText([]byte(text)) == nil }
	switch {
	case accepts("1"):
		return schema{AnyOf: []schema{text, {Type: "number", Minimum: new(float64)}}}
	case accepts("0"):
		return schema{AnyOf: []schema{text, {Const: 0}}}
	}
	return text
}
