package table

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// maxDistinctWords limits the distinct words kept for a column that the caller did not request as
// text.
const maxDistinctWords = 1 << 12

// Example is a representative cell, for use in error messages.
type Example struct {
	Line int // line number in the file, from 1; 0 if there is no such cell
	Text string
}

// Column describes a table column, which is either numeric or text.
type Column struct {
	Name    string
	Text    bool     // the cells are read as text, even if they look like numbers
	Words   []string // distinct values of a text column, in order of first occurrence
	Many    bool     // Words was truncated at maxDistinctWords
	Missing int      // number of cells without a value
	Gap     Example  // the first missing cell
	Odd     Example  // the first non-numeric cell

	keepAllWords          bool // ignore maxDistinctWords
	decimalSeparator      byte // '.' or ','
	numberCount           int
	boolLetterCount       int // cells t and f, which also count as numbers
	nonNumericCount       int
	notationHints         notationHints
	firstOtherDecimalCell Example // the first number that needs the other decimal separator, and so is unparsed
	firstAmbiguousNumber  Example // the first number whose point or comma may be a thousands separator
	firstUnit             Example // the unit of the first number that has one
	numCellsWithUnit      int
	hasMixedUnits         bool // the numbers have different units
	wordCodes             map[string]int
	lastWord              string // caches the previous cell's word; lastWordCode is its code
	lastWordCode          float64
}

// addCell returns the value of the next cell: a number, an index into Words, or NaN if missing.
func (c *Column) addCell(s string, line int) float64 {
	if c.Text {
		return c.addWord(s, line)
	}
	v, hints, ok := parsePlainNumber(s, c.decimalSeparator)
	if !ok {
		return c.addFormattedCell(s, line)
	}
	c.numberCount++
	if c.notationHints |= hints; hints&(ambiguousPoint|ambiguousComma) != 0 && c.firstAmbiguousNumber.Line == 0 {
		c.firstAmbiguousNumber = Example{line, strings.Clone(s)}
	}
	return v
}

// addWord returns the index of a word in Words, adding the word if it is new.
func (c *Column) addWord(s string, line int) float64 {
	s = Trim(s)
	if s == c.lastWord && c.lastWord != "" {
		return c.lastWordCode
	}
	if IsMissing(s) {
		return c.addMissingCell(s, line)
	}
	code, known := c.wordCodes[s]
	if !known {
		if c.Many = c.Many || !c.keepAllWords && len(c.Words) >= maxDistinctWords; c.Many {
			return math.NaN()
		}
		text := spaceNormaliser.Replace(norm.NFC.String(s))
		if code, known = c.wordCodes[text]; !known {
			code = len(c.Words)
			c.Words = append(c.Words, strings.Clone(text)) // clone, so that the row can be garbage-collected
			if code == 0 {
				c.Odd = Example{line, c.Words[0]}
			}
		}
		if c.wordCodes == nil {
			c.wordCodes = map[string]int{}
		}
		c.wordCodes[strings.Clone(s)], c.wordCodes[c.Words[code]] = code, code
	}
	c.lastWord, c.lastWordCode = c.Words[code], float64(code)
	return c.lastWordCode
}

// spaceNormaliser replaces the non-breaking and thin spaces of web pages and word processors.
var spaceNormaliser = strings.NewReplacer("\u00a0", " ", "\u202f", " ", "\u2009", " ")

func (c *Column) addMissingCell(s string, line int) float64 {
	if c.Missing++; c.Missing == 1 {
		c.Gap = Example{line, strings.Clone(s)}
	}
	return math.NaN()
}

// addFormattedCell is addCell's slow path, for a cell with more than digits and a decimal
// separator.
func (c *Column) addFormattedCell(s string, line int) float64 {
	p := parseCell(s, c.decimalSeparator)
	switch p.kind {
	case missingCell:
		return c.addMissingCell(s, line)
	case wordCell:
		if c.nonNumericCount++; c.nonNumericCount == 1 {
			c.Odd = Example{line, strings.Clone(Trim(s))}
		}
		return math.NaN()
	}
	c.numberCount++
	c.notationHints |= p.hints
	if p.isBoolLetter {
		c.boolLetterCount++
	}
	if p.unit != "" {
		if c.numCellsWithUnit++; c.numCellsWithUnit == 1 {
			c.firstUnit = Example{line, p.unit}
		}
		c.hasMixedUnits = c.hasMixedUnits || p.unit != c.firstUnit.Text
	}
	if p.hints&(ambiguousPoint|ambiguousComma) != 0 && c.firstAmbiguousNumber.Line == 0 {
		c.firstAmbiguousNumber = Example{line, strings.Clone(Trim(s))}
	}
	if !p.hasValue {
		if c.firstOtherDecimalCell.Line == 0 {
			c.firstOtherDecimalCell = Example{line, strings.Clone(Trim(s))}
		}
		return math.NaN()
	}
	return p.value
}

// inferType decides the column's type and notation, given the notation hints of the whole table. It
// returns a column to re-read the file with, or nil if the cells were read correctly.
func (c *Column) inferType(tableHints notationHints, separator byte) (*Column, error) {
	if c.Text {
		return nil, nil
	}
	if c.hasMixedUnits || c.numCellsWithUnit > 0 && c.numCellsWithUnit < c.numberCount { // words that begin with a number
		if c.nonNumericCount += c.numCellsWithUnit; c.Odd.Line == 0 || c.firstUnit.Line < c.Odd.Line {
			c.Odd = c.firstUnit
		}
		c.numberCount -= c.numCellsWithUnit
	}
	if c.nonNumericCount*5 > c.numberCount && (c.nonNumericCount > 1 || c.numberCount < 2) ||
		c.boolLetterCount > 0 && c.boolLetterCount < c.numberCount+c.nonNumericCount {
		return &Column{Name: c.Name, Text: true}, nil
	}
	decimal, err := c.inferDecimalSeparator(tableHints, separator)
	if err != nil || decimal == c.decimalSeparator || c.notationHints&^(shortInteger|longInteger) == 0 {
		return nil, err
	}
	return &Column{Name: c.Name, decimalSeparator: decimal}, nil
}

// ParseWords returns the numbers that the Words of a text column stand for, in the column's
// notation. err names a word that is not a number. Such words are NaN, unless the column has so many
// that it is not numeric; numbers is then nil. isPlain is true if every word is certainly a number:
// none has a unit, or a comma that the other columns do not show to be a decimal separator.
func (t *Table) ParseWords(column int) (numbers []float64, isPlain bool, err error) {
	words := t.Columns[column].Words
	c := &Column{Name: t.Names[column], decimalSeparator: '.'}
	for range 2 {
		numbers = make([]float64, len(words))
		for i, word := range words {
			numbers[i] = c.addCell(word, i+1)
		}
		next, err := c.inferType(t.notationHints, t.separator)
		if err != nil {
			return nil, false, errors.New("its points and commas are ambiguous: save it with plain numbers, such as 1234.5")
		} else if next == nil {
			break
		} else if next.Text {
			return nil, false, fmt.Errorf("%.20q is not one", words[max(0, c.Odd.Line-1)])
		}
		c = next
	}
	if odd := cmp.Or(c.Odd.Line, slices.IndexFunc(numbers, math.IsNaN)+1); odd > 0 {
		return numbers, false, fmt.Errorf("%.20q is not one", words[odd-1])
	}
	hasUsualSeparator := c.decimalSeparator == '.' || t.separator == ';' || t.notationHints&impliesDecimalComma != 0
	return numbers, c.numCellsWithUnit == 0 && hasUsualSeparator, nil
}

// inferDecimalSeparator chooses the column's decimal separator. A point or comma before three
// digits may be a thousands separator; the other numbers of the column and of the table then
// decide.
func (c *Column) inferDecimalSeparator(tableHints notationHints, separator byte) (byte, error) {
	point, other := c.notationHints&impliesDecimalPoint != 0, c.notationHints&impliesDecimalComma != 0
	switch {
	case point && other:
		return 0, fmt.Errorf("line %d, column %s: %.20q: must use the same decimal separator as the other rows", c.firstOtherDecimalCell.Line, c.Name, c.firstOtherDecimalCell.Text)
	case point:
		return '.', nil
	case other:
		return ',', nil
	case c.notationHints&(ambiguousPoint|ambiguousComma) == 0:
		return c.decimalSeparator, nil
	}
	point, other = tableHints&impliesDecimalPoint != 0, tableHints&impliesDecimalComma != 0
	switch {
	case c.notationHints&ambiguousPoint != 0 && c.notationHints&ambiguousComma != 0:
		return 0, fmt.Errorf("column %s: both points and commas could be thousands separators: save it with plain numbers, such as 1234.5", c.Name)
	case separator == ',' || point && !other:
		return '.', nil
	case other && !point:
		return ',', nil
	case c.notationHints&shortInteger != 0 && c.notationHints&longInteger == 0: // such as 903 and 1,122 in one column
		return 0, fmt.Errorf("line %d, column %s: %.20q: could have a thousands or a decimal separator: save the column with plain numbers, such as 1122 or 1.1220",
			c.firstAmbiguousNumber.Line, c.Name, c.firstAmbiguousNumber.Text)
	case c.notationHints&ambiguousPoint != 0:
		return '.', nil
	}
	return ',', nil
}
