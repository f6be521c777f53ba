package learn

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"weir/problem/learn/dataset"
)

// Summary describes a data set in one line, with the size of its test split after a plus sign. If
// clients holds sample counts, it also describes their distribution.
func Summary(set *dataset.Set, clients []int) string {
	english := message.NewPrinter(language.English) // formats thousands as in 60,000
	text := set.Name + ", " + english.Sprint(set.Train.Len())
	if set.Test != nil {
		text += english.Sprintf(" + %d", set.Test.Len())
	}
	text += " " + set.Unit
	switch {
	case set.Height > 0:
		text += fmt.Sprintf(" %dx%d", set.Height, set.Width)
	case set.Symbols == 0:
		text += english.Sprintf(", %d features", set.Features)
	}
	if t := set.Preprocessing.Target; t != nil {
		text += ", " + describeTarget(t)
	} else if text += english.Sprintf(", %d classes", set.Classes); set.Column != "" {
		text += " in column " + formatLabels(set.Column, set.Preprocessing.Classes)
	}
	for _, note := range set.Notes {
		text += "; " + note
	}
	if len(clients) == 0 {
		return text
	}
	sizes := slices.Sorted(slices.Values(clients))
	text += english.Sprintf("; %d clients have %d to %d, median %d", len(sizes), sizes[0], sizes[len(sizes)-1], sizes[len(sizes)/2])
	unused := set.Train.Len()
	for _, size := range sizes {
		unused -= size
	}
	if unused > 0 {
		text += english.Sprintf("; %d %s belong to no client", unused, set.Unit)
	}
	return text
}

// formatLabels lists a column's name and its first class labels on one line.
func formatLabels(column string, classes []string) string {
	const maxShown = 5
	text := column + ": " + strings.Join(classes[:min(maxShown, len(classes))], ", ")
	if len(classes) > maxShown {
		text += ", ..."
	}
	return strings.Join(strings.Fields(text), " ")
}
