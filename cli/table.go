package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/charmbracelet/x/ansi"
)

// chooseTableLayout returns the first layout that fits into width columns, or else the last. A
// width of 0 means unlimited, for output that is not a terminal.
func chooseTableLayout(width int, layouts ...string) string {
	for _, text := range layouts {
		wide := slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return ansi.StringWidth(line) > width })
		if width == 0 || !wide {
			return text
		}
	}
	return layouts[len(layouts)-1]
}

// formatAligned formats a table as lines with aligned cells.
func formatAligned(rows [][]string) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(table, strings.Join(row, "\t"))
	}
	_ = table.Flush() // writing to memory cannot fail
	return text.String()
}

// transpose swaps the rows and columns of a table.
func transpose(rows [][]string) [][]string {
	columns := make([][]string, len(rows[0]))
	for i := range columns {
		for _, row := range rows {
			columns[i] = append(columns[i], row[i])
		}
	}
	return columns
}

// formatRowsAsLists formats each row of a table as a separate list. The first row has the headers.
func formatRowsAsLists(rows [][]string) string {
	var text strings.Builder
	for _, row := range rows[1:] {
		figures := transpose([][]string{rows[0][1:], row[1:]})
		for i := range figures {
			figures[i][0] = "  " + figures[i][0]
		}
		text.WriteString(row[0] + "\n" + formatAligned(figures))
	}
	return text.String()
}

// printSideBySide prints a table transposed, or stacked if that is too wide for the terminal.
func printSideBySide(out io.Writer, figures [][]string) error {
	figures[0][0] = ""
	_, err := io.WriteString(out, chooseTableLayout(terminalWidth(out), formatAligned(transpose(figures)), formatRowsAsLists(figures)))
	return err
}
