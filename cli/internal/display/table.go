package display

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/charmbracelet/x/ansi"
)

// ChooseTableLayout returns the first layout that fits into width columns, or else the last. A
// width of 0 means unlimited, for output that is not a terminal.
func ChooseTableLayout(width int, layouts ...string) string {
	for _, text := range layouts {
		wide := slices.ContainsFunc(strings.Split(text, "\n"), func(line string) bool { return ansi.StringWidth(line) > width })
		if width == 0 || !wide {
			return text
		}
	}
	return layouts[len(layouts)-1]
}

// FormatAligned formats a table as lines with aligned cells.
func FormatAligned(rows [][]string) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(table, strings.Join(row, "\t"))
	}
	_ = table.Flush() // writing to memory cannot fail
	return text.String()
}

// Transpose swaps the rows and columns of a table.
func Transpose(rows [][]string) [][]string {
	columns := make([][]string, len(rows[0]))
	for i := range columns {
		for _, row := range rows {
			columns[i] = append(columns[i], row[i])
		}
	}
	return columns
}

// FormatRowsAsLists formats each row of a table as a separate list. The first row has the headers.
func FormatRowsAsLists(rows [][]string) string {
	var text strings.Builder
	for _, row := range rows[1:] {
		figures := Transpose([][]string{rows[0][1:], row[1:]})
		for i := range figures {
			figures[i][0] = "  " + figures[i][0]
		}
		text.WriteString(row[0] + "\n" + FormatAligned(figures))
	}
	return text.String()
}

// PrintSideBySide prints a table transposed, or stacked if that is too wide for the terminal.
func PrintSideBySide(out io.Writer, figures [][]string) error {
	figures[0][0] = ""
	_, err := io.WriteString(out, ChooseTableLayout(TerminalWidth(out), FormatAligned(Transpose(figures)), FormatRowsAsLists(figures)))
	return err
}

// FormatColumns returns the rows as lines with aligned cells.
func FormatColumns(rows [][]string) []string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				fmt.Fprint(table, "\t")
			}
			fmt.Fprint(table, ReplaceUnprintable(cell))
		}
		fmt.Fprintln(table)
	}
	_ = table.Flush() // writing to memory cannot fail
	return strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
}

// PrintColumns prints rows with aligned cells.
func PrintColumns(out io.Writer, rows [][]string) (err error) {
	for _, line := range FormatColumns(rows) {
		_, err = fmt.Fprintln(out, strings.TrimRight(line, " "))
	}
	return err
}

// PrintMetricTable prints aligned columns on a terminal, and Markdown elsewhere.
func PrintMetricTable(out io.Writer, rows [][]string) error {
	if IsTerminal(out) {
		return PrintSideBySide(out, rows)
	}
	_, err := io.WriteString(out, formatMarkdown(rows))
	return err
}

// EscapeBesideTable returns a title or a note in the format of PrintMetricTable.
func EscapeBesideTable(out io.Writer, text string) string {
	if IsTerminal(out) {
		return text
	}
	return escapeMarkdown(text)
}

// markupPattern matches what Markdown would not show as it is. Programs read the tables too, so
// harmless text such as test_accuracy or hidden=[64] stays.
var markupPattern = regexp.MustCompile("[\\\\|*`~$\n]" + `|<|&#?\w+;|\]\(|\b_+|_+\b`)

var markupEscaper = strings.NewReplacer(
	`\`, `\\`, "|", `\|`, "*", `\*`, "`", "\\`", "~", `\~`, "$", `\$`, "_", `\_`, "(", `\(`, "<", "&lt;", "&", "&amp;", "\n", " ",
)

func escapeMarkdown(text string) string {
	return markupPattern.ReplaceAllStringFunc(text, markupEscaper.Replace)
}

// formatMarkdown formats a table whose first row has the column names.
func formatMarkdown(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			b.WriteString("| " + escapeMarkdown(cell) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}
