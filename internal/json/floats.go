package json

import (
	"math"
	"strconv"
	"strings"
)

// rawNumber is a number that is written to JSON verbatim.
type rawNumber string

// MarshalJSON implements json.Marshaler.
func (n rawNumber) MarshalJSON() ([]byte, error) { return []byte(n), nil }

// PreserveFloats converts a tree of settings so that floats remain floats in JSON: 1.0 keeps
// its decimal point, and infinity becomes 1e999, which overflows to infinity when parsed.
func PreserveFloats(setting any) any {
	switch v := setting.(type) {
	case map[string]any:
		section := make(map[string]any, len(v))
		for name, inner := range v {
			section[name] = PreserveFloats(inner)
		}
		return section
	case []any:
		list := make([]any, len(v))
		for i, inner := range v {
			list[i] = PreserveFloats(inner)
		}
		return list
	case float64:
		text := strconv.FormatFloat(v, 'g', -1, 64)
		switch {
		case math.IsInf(v, 0):
			text = strings.TrimSuffix(strings.TrimPrefix(text, "+"), "Inf") + "1e999"
		case !strings.ContainsAny(text, ".eN"):
			text += ".0"
		}
		return rawNumber(text)
	}
	return setting
}
