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
	errUnsupportedYAML = errors.New("YAML anchors, aliases and tags are not supported: write the value itself")
	errNaN             = errors.New("NaN is not allowed: remove it, or quote it to get a string")
)

// These patterns match the numbers of the YAML core schema (YAML 1.2.2, section 10.3.2).
var (
	decimalPattern    = regexp.MustCompile(`^[-+]?[0-9]+$`)
	octalOrHexPattern = regexp.MustCompile(`^0(?:o[0-7]+|x[0-9a-fA-F]+)$`)
	floatPattern      = regexp.MustCompile(`^[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?$`)
)

// parseScalar converts an unquoted scalar according to the YAML core schema. The result is nil, a
// bool, an int64, a *big.Int, a float64 or a string.
func parseScalar(text string) any {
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
	case octalOrHexPattern.MatchString(text):
		base = 0
	case !decimalPattern.MatchString(text):
		if floatPattern.MatchString(text) {
			v, _ := strconv.ParseFloat(text, 64) //nolint:errcheck // overflow yields infinity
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

// normaliseInteger rewrites an unquoted integer such as 0x10 or 1e3 in decimal digits. It returns
// any other text unchanged.
func normaliseInteger(text string) string {
	switch v := parseScalar(text).(type) {
	case int64, *big.Int:
		return fmt.Sprint(v)
	case float64:
		if v == math.Trunc(v) && math.Abs(v) <= 1<<53 {
			return strconv.FormatInt(int64(v), 10)
		}
	}
	return text
}

// largeIntegerPattern matches the usual notations for large integers: 1e6 and 1_000_000.
var largeIntegerPattern = regexp.MustCompile(`^[-+]?(?:[0-9]+[eE]\+?[0-9]+|[1-9][0-9]{0,2}(?:_[0-9]{3})+)$`)

// parseScalarWithLargeInts is like parseScalar, but reads 1e3 and 1_000 as integers. A number with
// a decimal point stays a float, because libraries give 1.0 and 1 different meanings.
func parseScalarWithLargeInts(text string) any {
	if largeIntegerPattern.MatchString(text) {
		if n, err := strconv.ParseInt(normaliseInteger(strings.ReplaceAll(text, "_", "")), 10, 64); err == nil {
			return n
		}
	}
	return parseScalar(text)
}

// decodeAny converts a YAML node to a generic value: a result of parseScalarWithLargeInts, a []any or
// a map[string]any.
func decodeAny(n *yaml.Node) (any, error) {
	if err := checkPlainNode(n); err != nil {
		return nil, err
	}
	switch n.Kind {
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			var err error
			if list[i], err = decodeAny(item); err != nil {
				return nil, err
			}
		}
		return list, nil
	case yaml.MappingNode:
		section := make(map[string]any, len(n.Content)/2)
		for i := 0; i < len(n.Content); i += 2 {
			v, err := decodeAny(n.Content[i+1])
			if err != nil {
				return nil, err
			}
			section[n.Content[i].Value] = v
		}
		return section, nil
	}
	if isQuoted(n) {
		return n.Value, nil
	}
	v := parseScalarWithLargeInts(n.Value)
	if f, is := v.(float64); is && math.IsNaN(f) {
		return nil, errNaN
	}
	return v, nil
}

// checkPlainNode returns an error if n uses an anchor, alias or tag, which configs do not support.
func checkPlainNode(n *yaml.Node) error {
	if n.Kind == yaml.AliasNode || n.Anchor != "" || n.Style&yaml.TaggedStyle != 0 {
		return errUnsupportedYAML
	}
	return nil
}

// isQuoted reports whether a scalar is quoted or in block style, and so is always a string.
func isQuoted(n *yaml.Node) bool {
	return n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle|yaml.LiteralStyle|yaml.FoldedStyle) != 0
}
