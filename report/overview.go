package report

import "io"

// Overview is a page of tables without charts, such as a service's list of runs and sites.
type Overview struct {
	Kicker, Title, Source string
	Lede                  []string
	Tables                []Table
}

// Write writes the page.
func (o Overview) Write(w io.Writer) error {
	p := page{Kicker: o.Kicker, Title: o.Title, Lede: o.Lede, Source: o.Source}
	for _, t := range o.Tables {
		p.Sections = append(p.Sections, t.toSection())
	}
	return p.write(w)
}
