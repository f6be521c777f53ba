package config

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

var (
	errNotPlain = errors.New("anchors, aliases and tags are not part of a config: write the value itself")
	errNaN      = errors.New("no number: leave it out, or write it in quotes")
)

// Numbers of YAML's core schema (YAML 1.2.2, 10.3.2).
var (
	decimal = regexp.MustCompile(`^[-+]?[0-9]+$`)
	based   = regexp.MustCompile(`^0(?:o[0-7]+|x[0-9a-fA-F]+)$`)
	float   = regexp.MustCompile(`^[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?$`)
)

// scalar returns the value of a text without quotes by YAML's core schema: nil, a bool, an int64 or
// *big.Int, a float64, or else the text.
func scalar(text string) any {
	switch text {
	case "", "~", "null", "Null", "NULL":
		return nil
	case "true", "True", "TRUE":
		return true
	case "false", "False", "FALSE":
		return false
	case ".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF":
		return math.Inf(1)
	case "-.inf", "-.Inf", "-.INF":
		return math.Inf(-1)
	case ".nan", ".NaN", ".NAN":
		return math.NaN()
	}
	if strings.IndexByte("+-.0123456789", text[0]) < 0 {
		return text
	}
	base := 10
	switch {
	case based.MatchString(text):
		base = 0
	case !decimal.MatchString(text):
		if float.MatchString(text) {
			v, _ := strconv.ParseFloat(text, 64) //nolint:errcheck // a larger number is infinite
			return v
		}
		return text
	}
	if v, err := strconv.ParseInt(text, base, 64); err == nil {
		return v
	}
	v, _ := new(big.Int).SetString(text, base)
	return v
}

// whole returns the whole number that a text without quotes stands for, such as 10, 0x10 or 1e3, in
// decimal digits.
func whole(text string) string {
	switch v := scalar(text).(type) {
	case int64, *big.Int:
		return fmt.Sprint(v)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) <= 1<<53 {
			return strconv.FormatInt(int64(v), 10)
		}
	}
	return text
}

// anything returns the value of a node that may hold anything: what scalar returns, a list or a
// section.
func anything(n *yaml.Node) (any, error) { return anythingBy(n, scalar) }

// anythingBy is anything with another conversion of texts without quotes.
func anythingBy(n *yaml.Node, convert func(text string) any) (any, error) {
	if err := refuse(n); err != nil {
		return nil, err
	}
	switch n.Kind {
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			var err error
			if list[i], err = anythingBy(item, convert); err != nil {
				return nil, err
			}
		}
		return list, nil
	case yaml.MappingNode:
		section := make(map[string]any, len(n.Content)/2)
		for i := 0; i < len(n.Content); i += 2 {
			v, err := anythingBy(n.Content[i+1], convert)
			if err != nil {
				return nil, err
			}
			section[n.Content[i].Value] = v
		}
		return section, nil
	}
	if quoted(n) {
		return n.Value, nil
	}
	v := convert(n.Value)
	if f, is := v.(float64); is && math.IsNaN(f) {
		return nil, errNaN
	}
	return v, nil
}

// refuse returns an error for what YAML has and configs do not.
func refuse(n *yaml.Node) error {
	if n.Kind == yaml.AliasNode || n.Anchor != "" || n.Style&yaml.TaggedStyle != 0 {
		return errNotPlain
	}
	return nil
}

// quoted reports whether a scalar is a text, whatever it says.
func quoted(n *yaml.Node) bool {
	return n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0
}
