package table

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

// notationHints is a bit set of the evidence in cells for the decimal and thousands separators.
type notationHints uint8

const (
	decimalPoint   notationHints = 1 << iota // 1.5
	decimalComma                             // 1,5
	pointThousands                           // 1.234.567, or 1.234,5
	commaThousands                           // 1,234,567, or 1,234.5
	ambiguousPoint                           // 1.234
	ambiguousComma                           // 1,234
	shortInteger                             // 12: an integer of up to three digits
	longInteger                              // 1234: a longer integer without a thousands separator
)

const (
	impliesDecimalPoint = decimalPoint | commaThousands // hints that imply a decimal point
	impliesDecimalComma = decimalComma | pointThousands // hints that imply a decimal comma
)

// cellKind classifies the content of a cell.
type cellKind uint8

const (
	numberCell  cellKind = iota
	missingCell          // empty, or a marker such as NA
	wordCell             // anything else
)

// powersOfTen holds powers of ten that float64 represents exactly.
var powersOfTen = [...]float64{1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// parsePlainNumber parses digits with at most one decimal separator, like strconv.ParseFloat but
// three times as fast. An integer below 2^53 and a power of ten are exact, so their ratio is
// rounded once.
func parsePlainNumber(s string, decimal byte) (v float64, hints notationHints, ok bool) {
	at := 0
	if s != "" && (s[0] == '-' || s[0] == '+') {
		at = 1
	}
	digits, point, whole := len(s)-at, -1, uint64(0)
	if digits < 1 || digits > len(powersOfTen) {
		return 0, 0, false
	}
	for i := at; i < len(s); i++ {
		if d := s[i] - '0'; d <= 9 {
			whole = whole*10 + uint64(d)
		} else if s[i] == decimal && point < 0 {
			point = i
		} else {
			return 0, 0, false
		}
	}
	if whole > 1<<53 || digits == 1 && point >= 0 {
		return 0, 0, false
	}
	v = float64(whole)
	if point >= 0 {
		v /= powersOfTen[len(s)-point-1]
		hints = separatorHint(s[at:point], len(s)-point-1, decimal)
	} else if hints = shortInteger; digits > 3 {
		hints = longInteger
	}
	if s[0] == '-' {
		v = -v
	}
	return v, hints, true
}

// separatorHint classifies a single point or comma by the digits before and after it.
func separatorHint(whole string, digitsAfter int, c byte) notationHints {
	group := digitsAfter == 3 && len(whole) >= 1 && len(whole) <= 3 && whole[0] != '0'
	switch {
	case group && c == '.':
		return ambiguousPoint
	case group:
		return ambiguousComma
	case c == '.':
		return decimalPoint
	}
	return decimalComma
}

// missingMarkers lists, in lower case, how pandas, R, databases, UCI and spreadsheets write a
// missing value.
var missingMarkers = []string{
	"", "?", "na", "n/a", "nan", "-nan", "null", "<na>", `\n`, "#n/a", "#na", "#n/a n/a", "#nv", "1.#qnan", "-1.#ind", "none", "nil",
	".", "-", "--",
	"#div/0!", "#value!", "#ref!", "#name?", "#num!", "#null!", "#wert!", "#bezug!", "nat",
}

// isMissingValue reports whether a trimmed cell holds no value.
func isMissingValue(s string) bool {
	return s == "" || len(s) <= 8 && slices.Contains(missingMarkers, strings.ToLower(s))
}

// IsMissing reports whether a label is missing. Words such as None are valid labels.
func IsMissing(s string) bool {
	switch strings.ToLower(s) {
	case "none", "nil", ".", "-", "--":
		return false
	}
	return isMissingValue(s)
}

// parsedCell is the result of parseCell, for a cell that parsePlainNumber cannot read.
type parsedCell struct {
	kind         cellKind
	value        float64
	hints        notationHints
	unit         string // a unit next to the number, such as kg or $
	hasValue     bool   // the number is in the requested notation, so value is valid
	isBoolLetter bool   // the cell is t or f, which may stand for true or false
}

// booleanWords maps the words for true and false in pandas, R, PostgreSQL and localised
// spreadsheets to 1 and 0.
var booleanWords = map[string]float64{
	"true": 1, "false": 0, "wahr": 1, "falsch": 0, "vrai": 1, "faux": 0, "verdadero": 1, "vero": 1, "falso": 0, "t": 1, "f": 0,
}

// parseCell parses a cell with its column's decimal separator. For a number that needs the other
// separator, it returns notation hints but no value.
func parseCell(s string, decimal byte) parsedCell {
	s = Trim(s)
	if isMissingValue(s) {
		return parsedCell{kind: missingCell}
	}
	if len(s) < 10 && s[0] > '9' {
		if truth, ok := booleanWords[strings.ToLower(s)]; ok {
			return parsedCell{value: truth, hasValue: true, isBoolLetter: len(s) == 1}
		}
	}
	digits, unit, ok := stripFormatting(s)
	if !ok {
		return parsedCell{kind: wordCell}
	}
	hints, ok := detectNotation(digits)
	if !ok {
		return parsedCell{kind: wordCell}
	}
	p := parsedCell{hints: hints, unit: unit}
	if decimal == '.' && hints&impliesDecimalComma != 0 || decimal == ',' && hints&impliesDecimalPoint != 0 {
		return p
	}
	group := "."
	if decimal == '.' {
		group = ","
	}
	digits = strings.Replace(strings.ReplaceAll(digits, group, ""), ",", ".", 1)
	value, err := strconv.ParseFloat(digits, 64)
	if err != nil || math.IsInf(value, 0) {
		return parsedCell{kind: wordCell}
	}
	p.value, p.hasValue = value, true
	return p
}

// stripFormatting returns the digits and separators of a formatted number. It handles spaces or
// apostrophes between thousands, a unit, a typographic minus, and a negative number in brackets.
func stripFormatting(s string) (digits, unit string, ok bool) {
	s = strings.ReplaceAll(width.Fold.String(s), "\u2212", "-")
	if inside, opened := strings.CutPrefix(s, "("); opened {
		if s, ok = strings.CutSuffix(inside, ")"); !ok || strings.ContainsAny(s, "-+") {
			return "", "", false
		}
		s = "-" + s
	}
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = Trim(s[1:])
	}
	if before := strings.TrimLeftFunc(s, func(r rune) bool { return unicode.Is(unicode.Sc, r) }); before != s { // $12
		unit = s[:len(s)-len(before)]
		s = Trim(before)
	}
	end := strings.LastIndexAny(s, "0123456789") + 1
	if end == 0 || s[0] > '9' || s[0] == '-' || s[0] == '+' || len(s)-end > 12 {
		return "", "", false
	}
	if rest := Trim(s[end:]); rest == "-" && !negative { // a trailing minus, as in 12-
		negative = true
	} else if rest != "" {
		if unit != "" || strings.ContainsAny(rest, ".,;:/-+") && !strings.Contains(rest, "/") {
			return "", "", false
		}
		unit = rest
	}
	digits = removeDigitGrouping(s[:end])
	if negative {
		digits = "-" + digits
	}
	return digits, unit, true
}

// removeDigitGrouping removes spaces and apostrophes that divide digits into groups of three.
func removeDigitGrouping(s string) string {
	isGap := func(r rune) bool { return r == '\'' || r == '\u2019' || unicode.IsSpace(r) }
	whole, rest := s, ""
	if i := strings.IndexAny(s, ".,"); i >= 0 {
		whole, rest = s[:i], s[i:]
	}
	groups := strings.FieldsFunc(whole, isGap)
	for i, g := range groups {
		if i > 0 && len(g) != 3 || len(g) > 3 && len(groups) > 1 {
			return s
		}
	}
	return strings.Join(groups, "") + rest
}

// detectNotation returns the notation hints of digits with points, commas and an exponent. It
// reports whether they form a number in any notation.
func detectNotation(s string) (notationHints, bool) {
	s = strings.TrimLeft(s, "-+")
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		if _, err := strconv.Atoi(s[i+1:]); err != nil {
			return 0, false
		}
		hints, ok := detectNotation(s[:i])
		switch {
		case hints&ambiguousPoint != 0:
			hints = decimalPoint
		case hints&ambiguousComma != 0:
			hints = decimalComma
		}
		return hints, ok && i > 0 && hints&(pointThousands|commaThousands) == 0
	}
	if strings.Trim(s, "0123456789.,") != "" || strings.Trim(s, ".,") == "" {
		return 0, false
	}
	points, commas := strings.Count(s, "."), strings.Count(s, ",")
	last := strings.LastIndexAny(s, ".,")
	switch {
	case last < 0:
		if len(s) > 3 {
			return longInteger, true
		}
		return shortInteger, true
	case points+commas == 1:
		return separatorHint(s[:last], len(s)-last-1, s[last]), true
	case points == 0:
		return commaThousands, hasThousandsGroups(s, ",")
	case commas == 0:
		return pointThousands, hasThousandsGroups(s, ".")
	case s[last] == '.':
		return commaThousands | decimalPoint, points == 1 && hasThousandsGroups(s[:last], ",")
	}
	return pointThousands | decimalComma, commas == 1 && hasThousandsGroups(s[:last], ".")
}

// hasThousandsGroups reports whether separator divides an integer into groups of three digits.
func hasThousandsGroups(s, separator string) bool {
	groups := strings.Split(s, separator)
	for i, g := range groups {
		if i > 0 && len(g) != 3 || i == 0 && (g == "" || len(g) > 3) {
			return false
		}
	}
	return true
}

// Trim removes surrounding white space, NUL bytes and byte order marks.
func Trim(s string) string {
	if s == "" || s[0] > ' ' && s[0] < 0x7f && s[len(s)-1] > ' ' && s[len(s)-1] < 0x7f {
		return s
	}
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == 0 || r == '\ufeff' })
}
