package dataset

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/width"

	"weir/internal/bom"
	"weir/problem/learn/dataset/table"
)

// labelCounts counts the samples for each label, as spelt in the file.
type labelCounts map[string]int

// labelEncoding maps labels to class indices.
type labelEncoding struct {
	names      []string
	classIndex map[string]int // class index of each label, as spelt in the file
	notes      []string
}

// newLabelEncoding derives the classes from the training labels, sorted numerically or else
// alphabetically. Test labels are mapped to these classes.
func newLabelEncoding(path string, train, test labelCounts) (*labelEncoding, error) {
	c := &labelEncoding{classIndex: map[string]int{}}
	samples := 0
	for _, n := range train {
		samples += n
	}
	numbers, numeric := parseNumericLabels(train)
	testNumbers, testNumeric := parseNumericLabels(test)
	if numeric && testNumeric {
		all := slices.Compact(slices.Sorted(maps.Values(numbers)))
		var err error
		if c.names, err = classNames(path, all, samples); err != nil {
			return nil, err
		}
		maps.Copy(numbers, testNumbers)
		for label, number := range numbers {
			if class, found := slices.BinarySearch(all, number); found {
				c.classIndex[label] = class
			}
		}
		return c, nil
	}
	same := c.mergeSpellings(train)
	var all []string
	for label := range train {
		if same[label] == "" {
			all = append(all, label)
		}
	}
	slices.Sort(all)
	var err error
	if c.names, err = classNames(path, all, samples); err != nil {
		return nil, err
	}
	byKey := map[string]int{} // for labels that a test table spells differently, as UCI's adult.test does
	for class, label := range all {
		c.classIndex[label] = class
		if _, twice := byKey[normaliseLabel(label)]; twice {
			class = -1
		}
		byKey[normaliseLabel(label)] = class
	}
	for label, other := range same {
		c.classIndex[label] = c.classIndex[other]
	}
	for label := range test {
		if class, found := byKey[normaliseLabel(label)]; found && class >= 0 {
			if _, known := c.classIndex[label]; !known {
				c.classIndex[label] = class
			}
		}
	}
	return c, nil
}

// parseNumericLabels returns the labels' values if all are numbers. If both 01 and 1 occur, for
// example, the labels are codes and not numbers.
func parseNumericLabels(labels labelCounts) (map[string]float64, bool) {
	all, codes := map[string]float64{}, map[float64]string{}
	for label := range labels {
		value, err := strconv.ParseFloat(label, 64)
		if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
			return nil, false
		}
		if code := strings.TrimLeft(label, "-+"); strings.Trim(code, "0123456789") == "" {
			if other, taken := codes[value]; taken && other != code {
				return nil, false
			}
			codes[value] = code
		}
		all[label] = value + 0 // normalises -0 to 0
	}
	return all, true
}

// normaliseLabel removes differences in letter case, character width, spacing and a trailing full
// stop.
func normaliseLabel(label string) string {
	return strings.TrimSuffix(strings.ToLower(strings.Join(strings.Fields(width.Fold.String(label)), " ")), ".")
}

// maxOneLetterLabels is the maximum number of one-letter labels that are taken for codes, such as m
// and f. With more, the labels are taken for actual letters, as in handwriting recognition.
const maxOneLetterLabels = 10

// isCaseSignificant reports whether a and A are different classes: either there are many one-letter
// labels, or ignoring case would leave a single class, as with the genotypes AA, Aa and aa.
func isCaseSignificant(train labelCounts) bool {
	letters, all := map[string]bool{}, map[string]bool{}
	for label := range train {
		key := normaliseLabel(label)
		if all[key] = true; utf8.RuneCountInString(key) == 1 {
			letters[key] = true
		}
	}
	return len(letters) > maxOneLetterLabels || len(all) == 1
}

// mergeSpellings maps each variant spelling, such as "Yes" or "yes." for "yes", to the most
// frequent spelling, and adds a note for the user.
func (c *labelEncoding) mergeSpellings(train labelCounts) map[string]string {
	mostFrequent := map[string]string{} // the most frequent spelling of each normalised label
	labels := slices.SortedFunc(maps.Keys(train), func(a, b string) int {
		return cmp.Or(cmp.Compare(train[b], train[a]), strings.Compare(a, b))
	})
	canonical, variants, caseSignificant := map[string]string{}, map[string][]string{}, isCaseSignificant(train)
	for _, label := range labels {
		usual, found := mostFrequent[normaliseLabel(label)]
		switch {
		case !found:
			mostFrequent[normaliseLabel(label)] = label
		case !caseSignificant || 10*train[label] <= train[usual]:
			canonical[label] = usual
			variants[usual] = append(variants[usual], label)
		}
	}
	for _, usual := range slices.Sorted(maps.Keys(variants)) {
		c.notes = append(c.notes, fmt.Sprintf("read the %s %s as %s",
			map[bool]string{true: "label", false: "labels"}[len(variants[usual]) == 1], joinTruncated(variants[usual]), usual))
	}
	return canonical
}

// ReadLabels reads one label per line and encodes the labels like those of a table. Numeric labels
// may also share a line. Non-negative integers are used as class indices directly.
func ReadLabels(r io.Reader) ([]uint16, error) {
	text, err := io.ReadAll(bom.NewText(r))
	if err != nil {
		return nil, err
	}
	lines := strings.Split(strings.TrimRight(strings.ReplaceAll(string(text), "\r\n", "\n"), " \t\r\n"), "\n")
	labels := make([]string, 0, len(lines))
	for i, line := range lines {
		words := strings.Fields(line)
		if _, numbers := parseNumericLabels(countLabels(words)); !numbers || len(words) == 0 {
			words = []string{table.Trim(line)}
		}
		for _, word := range words {
			if table.IsMissing(word) {
				return nil, fmt.Errorf("line %d: %q: sample %d has no label: remove the sample, or give it a separate class",
					i+1, word, len(labels))
			}
			labels = append(labels, word)
		}
	}
	all := countLabels(labels)
	numbers, numeric := parseNumericLabels(all)
	isClass := func(v float64) bool { return v >= 0 && v <= math.MaxUint16 && v == math.Trunc(v) }
	if numeric && !slices.ContainsFunc(slices.Collect(maps.Values(numbers)), func(v float64) bool { return !isClass(v) }) {
		found := make([]uint16, len(labels))
		for i, label := range labels {
			found[i] = uint16(numbers[label])
		}
		return found, nil
	}
	c, err := newLabelEncoding("the list", all, nil)
	if err != nil {
		return nil, err
	}
	found := make([]uint16, len(labels))
	for i, label := range labels {
		found[i] = uint16(c.classIndex[label])
	}
	return found, nil
}

// countLabels counts how often each label occurs.
func countLabels(labels []string) labelCounts {
	all := labelCounts{}
	for _, label := range labels {
		all[label]++
	}
	return all
}
