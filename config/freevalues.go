package config

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"weir/internal/semantics"
	"weir/kind"
)

// freeFormParser returns the scalar parser for free-form sections, such as problem.args, under the
// run's semantics version. The config must have been loaded.
func (c *Config) freeFormParser() func(text string) any {
	switch rules := c.Rules(); {
	case !semantics.Has(rules, semantics.FloatArgs):
		return parseScalarFirstRelease
	case !semantics.Has(rules, semantics.LargeIntegerArgs):
		return parseScalar
	case c.origin.fromFirstRelease:
		return parseScalarPreferringInts
	}
	return parseScalarWithLargeInts
}

// convertFreeFormValues re-parses the free-form sections, which were parsed with before, using the
// run's parser. A section that a Go program has modified since loading is left unchanged.
func (c *Config) convertFreeFormValues(before func(text string) any) {
	for _, key := range freeFormSections() {
		own := c.origin.explicitSettings[key]
		if own.node == nil {
			continue
		}
		was, _ := decodeAnyWith(own.node, before)             //nolint:errcheck // already reported by load
		now, _ := decodeAnyWith(own.node, c.freeFormParser()) //nolint:errcheck // already reported by load
		kind.Walk(reflect.ValueOf(c).Elem(), "", func(name string, _ *kind.Key, v reflect.Value) {
			if name == key && reflect.DeepEqual(v.Interface(), was) {
				v.Set(reflect.ValueOf(now))
			}
		})
	}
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

// parseScalarPreferringInts also reads 1000.0 as an integer. Release 0.1.0 wrote that form to
// config.yaml for values that its trainer received as integers.
func parseScalarPreferringInts(text string) any {
	if n, err := strconv.ParseInt(normaliseInteger(text), 10, 64); err == nil {
		return n
	}
	return parseScalarWithLargeInts(text)
}
