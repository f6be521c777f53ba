package report

import (
	"io"
	"slices"

	"weir/record"
)

// LivePage is the page of a run in progress: the charts of the report, with the state of the
// cluster. Its script updates the page every second from the output of WriteMain.
type LivePage struct {
	Kicker   string
	Title    string
	Alert    *Alert // a warning shown above everything else; may be nil
	Alarms   []Alert
	Lede     []string
	Figures  []KeyStatistic
	History  *record.History
	Summary  record.Summary // the run so far; only Name, Kind, Metrics and Staleness are used
	Machines []Table        // shown after the learning curves
	Tables   []Table        // shown after the charts
	Source   string
	Over     bool // the run has finished, so the values are final
}

// Alert is a warning on a page: a title and an explanation.
type Alert struct{ Title, Text string }

// KeyStatistic is a formatted value with a name and a remark, shown at the top of a page.
type KeyStatistic struct{ Name, Value, Note string }

// Table is a section of a page that holds one table. The first cell of each row is its heading.
type Table struct {
	ID, Title, Note string
	Head            []string
	Rows            [][]Cell
	Pager           *Pager // nil if the table is shown in full
}

// Pager holds the search, sorting and paging controls of a long table.
type Pager struct {
	Sorts         []string // for each column, the link that sorts by it
	Find, Hint    string   // the current search text, and the placeholder of the search box
	Sort          string   // the current sort order, which a search preserves
	Shown         string   // describes which rows are shown
	Before, After string   // links to the previous and the next page; empty if there is none
}

// Cell is one cell of a table. Bar is the length of the bar below its text, from 0 to 100.
type Cell struct {
	Text string
	Bar  int
	Link string // if set, the text links to this address; not in a row's first cell
}

// Write writes the whole page.
func (l LivePage) Write(w io.Writer) error { return l.buildPage().write(w) }

// WriteMain writes the content of the page's <main>.
func (l LivePage) WriteMain(w io.Writer) error {
	return pageTemplate.ExecuteTemplate(w, "main", l.buildPage())
}

func (l LivePage) buildPage() page {
	loaded := loadedRun{&record.Loaded{Summary: l.Summary}}
	loaded.Versions, loaded.Evaluated = l.History.Rows()
	sections := []section{learningSection(loaded, nil), stalenessSection(loaded, nil)}
	sections[0].Title = "Learning curves"
	sections[1].Title = "Staleness"
	for i, t := range l.Machines {
		sections = slices.Insert(sections, 1+i, t.toSection())
	}
	for _, t := range l.Tables {
		sections = append(sections, t.toSection())
	}
	p := page{
		Kicker: l.Kicker, Title: l.Title, Alert: (*alert)(l.Alert), Lede: l.Lede, Sections: nonEmptySections(sections...), Source: l.Source,
		Alarms: l.Alarms, Live: true, Over: l.Over,
	}
	for _, f := range l.Figures {
		p.Figures = append(p.Figures, labelledValue(f))
	}
	return p
}

func (t Table) toSection() section {
	g := &htmlTable{Head: t.Head, Pager: t.Pager}
	for _, row := range t.Rows {
		cells := make([]cell, len(row))
		for i, c := range row {
			cells[i] = cell{Text: c.Text, Bar: c.Bar}
			if c.Link != "" {
				cells[i].Text, cells[i].Links = "", []link{{c.Text, c.Link}}
			}
		}
		g.Rows = append(g.Rows, cells)
	}
	return section{ID: t.ID, Title: t.Title, Note: t.Note, Panels: []panel{{Wide: true, Grid: g}}}
}
