package dataset

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"regexp"
	"slices"
	"strings"
)

// This file decides what may be said about a site's own table. Summaries, errors and notes all reach
// the run's submitter, so all of them pass through it.

// MinDisclosedRows is the minimum number of rows behind every class, category and statistic that a
// site discloses. A site can raise it, and can have people counted in place of rows.
const MinDisclosedRows = 10

// isWithheld reports whether the site keeps a column from every run.
func (o *Options) isWithheld(column string) bool {
	isColumn := func(name string) bool { return strings.EqualFold(name, column) }
	return o.PersonColumn != "" && isColumn(o.PersonColumn) || len(o.UsableColumns) > 0 && !slices.ContainsFunc(o.UsableColumns, isColumn)
}

// headcount counts the people behind a set of rows, up to the number that permits disclosure.
type headcount struct {
	rows   int
	people []string // distinct; nil if each row is a person
}

// disclosureRule says whether enough people stand behind a value.
type disclosureRule struct {
	minPeople    int
	personColumn int // in the first table; -1 if each row is a person
}

func (r disclosureRule) addRow(h *headcount, p *tableFile, row []float64) {
	h.rows++
	if r.personColumn < 0 || len(h.people) >= r.minPeople {
		return
	}
	if code := row[p.columnIndex[r.personColumn]]; !math.IsNaN(code) { // a row without a person may be anybody's
		person := strings.ToLower(p.column(r.personColumn).Words[int(code)])
		if i, known := slices.BinarySearch(h.people, person); !known {
			h.people = slices.Insert(h.people, i, person)
		}
	}
}

func (r disclosureRule) permitsDisclosure(h *headcount) bool {
	if r.personColumn < 0 {
		return h.rows >= r.minPeople
	}
	return len(h.people) >= r.minPeople
}

// permitsTables reports whether all rows of the tables together have enough people.
func (r disclosureRule) permitsTables(tables []*tableFile) bool {
	var all headcount
	for _, p := range tables {
		p.forEachRow(func(row []float64) { r.addRow(&all, p, row) })
	}
	return r.permitsDisclosure(&all)
}

// formatRows returns a number of rows, or a bound if the number might describe too few people.
func (r disclosureRule) formatRows(rows int) string {
	if rows < r.minPeople || r.personColumn >= 0 {
		return "some rows"
	}
	return fmt.Sprint(rows, " rows")
}

// findPersonColumn returns the index of the site's person column, or -1 if the site names none.
func (f *dataFrame) findPersonColumn() (int, error) {
	if f.PersonColumn == "" {
		return -1, nil
	}
	i := indexIgnoringCase(f.firstLayout, f.PersonColumn)
	if i < 0 || slices.ContainsFunc(slices.Concat(f.train, f.test), func(p *tableFile) bool { return p.columnIndex[i] < 0 }) {
		return 0, newDisclosableError("lacks the column that leaves.person names in site.yaml")
	}
	return i, nil
}

// disclosableError is an error with a second text, which has no cell and no count of rows.
type disclosableError struct {
	error
	disclosed string
}

func (e *disclosableError) Unwrap() error { return e.error }

// newDisclosableError returns an error whose own text may leave the site.
func newDisclosableError(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &disclosableError{err, err.Error()}
}

// newCellError returns the error for an invalid cell. The site discloses its place, but not its text.
func newCellError(line int, column, quotedCell, why string) error {
	place := fmt.Sprintf("line %d, column %s: ", line, column)
	return &disclosableError{errors.New(place + quotedCell + ": " + why), place + why}
}

var errorLinePattern = regexp.MustCompile(`^[^"]*?: (line \d+)[:,]`)

// discloseError returns what a run may learn of an error in the own table with the given name. Any
// error may quote a cell, so only those that are known not to keep their text.
func discloseError(name string, err error) error {
	var disclosable *disclosableError
	switch {
	case errors.As(err, &disclosable):
		return fmt.Errorf("%s: %s", name, disclosable.disclosed)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w; put the table into the site's datasets folder, or into the --data folder of weir worker", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: %w", name, fs.ErrPermission)
	}
	if line := errorLinePattern.FindStringSubmatch(err.Error()); line != nil {
		name += ": " + line[1]
	}
	return fmt.Errorf("%s: cannot be read; at the site, weir data show prints the reason, which may quote a cell", name)
}

// harmlessNotePattern matches the readers' notes that name nothing but files and keys.
var harmlessNotePattern = regexp.MustCompile(
	`^(if the labels are [a-z ]+, set problem\.task: [a-z]+|` + windowsEncodingNote +
		`|left out as held-out data: [^"]*|[^"]* has no labels, so it is not used as test data)$`)

// listDisclosedNotes returns the notes on a table that may leave the site. The readers' other notes
// quote cells, or count a few rows.
func (t *OwnTable) listDisclosedNotes() (notes []string) {
	f := t.frame
	notes = slices.DeleteFunc(slices.Clone(f.notes), func(note string) bool { return !harmlessNotePattern.MatchString(note) })
	hasOthers := len(notes) < len(f.notes)
	var unused []string
	for i, name := range f.firstLayout.Names {
		if _, isInput := t.columns[strings.ToLower(name)]; !isInput && i != f.labelColumn && !f.isExcluded[i] {
			unused = append(unused, columnDisplayName(name, i))
		}
	}
	if unused != nil {
		notes = append(notes, "left out the columns "+joinTruncated(unused))
	}
	dropped := totalRows(f.train)
	for _, p := range f.train {
		p.forEachRow(func([]float64) { dropped-- })
	}
	if dropped > 0 {
		notes = append(notes, fmt.Sprintf("left out %s with missing values", t.rule.formatRows(dropped)))
	}
	if hasOthers {
		notes = append(notes, "at the site, weir data show prints all notes on this table")
	}
	return notes
}
