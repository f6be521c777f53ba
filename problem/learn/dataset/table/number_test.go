package table

import (
	"math"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	_ "weir/internal/suite/seeded"
)

func TestPlainReadsAsStrconv(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.OneOf(
			rapid.StringMatching(`[-+]?[0-9]{0,20}\.?[0-9]{0,20}`),
			rapid.Custom(func(t *rapid.T) string { return strconv.FormatFloat(rapid.Float64().Draw(t, "value"), 'f', -1, 64) }),
		).Draw(t, "text")
		v, _, ok := parsePlainNumber(s, '.')
		if want, err := strconv.ParseFloat(s, 64); ok && (err != nil || math.Float64bits(v) != math.Float64bits(want)) {
			t.Fatalf("%q is %v, want %v (%v)", s, v, want, err)
		}
	})
}

func TestParse(t *testing.T) {
	for _, c := range []struct {
		text    string
		decimal byte
		want    float64
	}{
		{" 12 ", '.', 12},
		{"1e3", '.', 1000},
		{"1.5E-03", '.', .0015},
		{"1,5E+03", ',', 1500},
		{"TRUE", '.', 1},
		{"False", '.', 0},
		{"1,234.5", '.', 1234.5},
		{"1.234,5", ',', 1234.5},
		{"1,234,567", '.', 1234567},
		{"1 234,5", ',', 1234.5},
		{"1\u202f234,5", ',', 1234.5},
		{"1'234.5", '.', 1234.5},
		{"12\u00a0kg", '.', 12},
		{"$1,200", '.', 1200},
		{"€ 3,50", ',', 3.5},
		{"5%", '.', 5},
		{"\u2212" + "3", '.', -3},
		{"(3.5)", '.', -3.5},
		{"3.5-", '.', -3.5},
		{"１２", '.', 12},
	} {
		if p := parseCell(c.text, c.decimal); p.kind != numberCell || !p.hasValue || p.value != c.want {
			t.Errorf("%q is %+v, want %v", c.text, p, c.want)
		}
	}
	for _, text := range []string{"", "?", "NA", "NaN", "null", "#N/A", "#DIV/0!", `\N`, "None", "."} {
		if p := parseCell(text, '.'); p.kind != missingCell {
			t.Errorf("%q is %+v, want a missing value", text, p)
		}
	}
	for _, text := range []string{
		"about 5", "A11", "2024-01-31", "12:30", "1.2.3", "31.12.2024", "1,23,4", "10-20", "inf", "x",
		"5;", "((3)", "--3",
	} {
		if p := parseCell(text, '.'); p.kind != wordCell && p.hasValue {
			t.Errorf("%q is %+v, want a word", text, p)
		}
	}
}
