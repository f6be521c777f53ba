package problem

// A site that trains on its own table cannot choose classes, columns and standardisation alone.
// Each site sends a TableSummary, and all sites then encode their tables by the same Schema.

// TableSummary is what a site discloses about its table. It has no value of any single row: only
// names, and statistics over at least a minimum number of rows or people.
type TableSummary struct {
	Label   string          // name of the label column
	Classes []ClassCount    `json:",omitempty"`
	Columns []ColumnSummary `json:",omitempty"` // the columns that can be model inputs
	HasTest bool            `json:",omitzero"`  // the site has a test table
	Target  *ColumnSummary  `json:",omitzero"`  // for regression, in place of Classes
}

// ClassCount is the number of rows with a label or a category.
type ClassCount struct {
	Name string
	Rows int
}

// ColumnSummary holds the statistics of a column of numbers or of text.
type ColumnSummary struct {
	Name       string
	Text       bool         `json:",omitzero"`
	Rows       int          `json:",omitzero"` // rows with a value; 0 if there are too few to disclose
	Mean       float64      `json:",omitzero"`
	Squares    float64      `json:",omitzero"` // sum of the squared deviations from Mean
	Categories []ClassCount `json:",omitempty"`
}

// Schema says how every site of a run converts its table to model inputs and classes.
type Schema struct {
	Label    string
	Classes  []ClassCount // in output order, with the disclosed rows of all sites
	Target   *Target      `json:",omitzero"` // for regression, in place of Classes
	Inputs   []Input
	HasTest  bool     `json:",omitzero"` // at least one site has a test table
	Warnings []string `json:",omitempty"`
}

// Input is one input of a model: a numeric column, or one category of a text column. Its value is
// (x - Mean) * Scale.
type Input struct {
	Column      string
	Category    string `json:",omitzero"`
	Mean, Scale float64
}

// Preprocessing returns the schema in the form that is saved with the model.
func (s *Schema) Preprocessing() (p Preprocessing) {
	p.Target = s.Target
	for _, class := range s.Classes {
		p.Classes = append(p.Classes, class.Name)
	}
	for _, in := range s.Inputs {
		name := in.Column
		if in.Category != "" {
			name += "_" + in.Category
		}
		p.Columns, p.Mean, p.Scale = append(p.Columns, name), append(p.Mean, in.Mean), append(p.Scale, in.Scale)
	}
	return p
}
