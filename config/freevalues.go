package config

import (
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"weir/kind"
	"weir/ledger"
)

// freeScalar returns the conversion of values in sections that take anything, such as problem.args,
// under the run's rules. The config must have been loaded.
func (c *Config) freeScalar() func(text string) any {
	switch rules := c.Rules(); {
	case rules == ledger.FirstRules:
		return firstScalar
	case rules < ledger.RulesV4:
		return scalar
	case c.origin.fromFirstRelease:
		return scalarOrWhole
	}
	return scalarOrCount
}

// convertFreeValues gives these sections, which were read by before, the types of the run's rules.
// A section that a Go program has changed since stays as it is.
func (c *Config) convertFreeValues(before func(text string) any) {
	for _, key := range freeKeys() {
		own := c.origin.given[key]
		if own.node == nil {
			continue
		}
		was, _ := anythingBy(own.node, before)         //nolint:errcheck // loading has told
		now, _ := anythingBy(own.node, c.freeScalar()) //nolint:errcheck // the same
		kind.Walk(reflect.ValueOf(c).Elem(), "", func(name string, _ *kind.Key, v reflect.Value) {
			if name == key && reflect.DeepEqual(v.Interface(), was) {
				v.Set(reflect.ValueOf(now))
			}
		})
	}
}

// largeCount matches the ways in which people write large whole numbers: 1e6 and 1_000_000.
var largeCount = regexp.MustCompile(`^[-+]?(?:[0-9]+[eE]\+?[0-9]+|[1-9][0-9]{0,2}(?:_[0-9]{3})+)$`)

// scalarOrCount is scalar, except that 1e3 and 1_000 are whole numbers. A number with a decimal
// point stays a float: libraries give 1.0 and 1 different meanings.
func scalarOrCount(text string) any {
	if largeCount.MatchString(text) {
		if n, err := strconv.ParseInt(whole(strings.ReplaceAll(text, "_", "")), 10, 64); err == nil {
			return n
		}
	}
	return scalar(text)
}

// scalarOrWhole is scalarOrCount for a config.yaml of 0.1.0, which has 1000.0 where its trainer got
// the whole number.
func scalarOrWhole(text string) any {
	if n, err := strconv.ParseInt(whole(text), 10, 64); err == nil {
		return n
	}
	return scalarOrCount(text)
}

// firstScalar returns the value of a text without quotes as 0.1.0 read it.
func firstScalar(text string) any {
	if scalar(text) == nil {
		return nil
	}
	if v, err := strconv.ParseInt(text, 10, 64); err == nil {
		return v
	}
	if v, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(v) && !math.IsInf(v, 0) {
		return v
	}
	if text == "true" || text == "false" {
		return text == "true"
	}
	return text
}
