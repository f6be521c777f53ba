package records

import (
	"errors"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"weir/internal/json"
)

// UseDeclaredTypes makes the file follow its format's own description of the cells: Parquet's float16, and
// a workbook's merged cells. With findsCategories, Parquet's categorical columns become text even if they
// look like numbers. Runs that release 0.3.0 began read their files without all this.
func (f *File) UseDeclaredTypes(findsCategories bool) error {
	if f.useDeclaredTypes == nil {
		return nil
	}
	return f.useDeclaredTypes(findsCategories)
}

// PrependColumn adds a first, categorical column with the same value in every row. It reports false if the
// file has no header, or has a column of that name.
func (f *File) PrependColumn(name, value string) bool {
	if f.Names == nil || slices.Contains(f.Names, name) {
		return false
	}
	rows := f.Rows
	f.Names, f.Rows = append([]string{name}, f.Names...), func(visit func(int, []string) error) error {
		var all []string
		return rows(func(line int, cells []string) error {
			all = append(append(all[:0], value), cells...)
			return visit(line, all)
		})
	}
	return true
}

// useFloat16 corrects the columns that the library takes for plain bytes.
func (p *parquetFile) useFloat16() {
	leaves := slices.DeleteFunc(slices.Clone(p.Metadata().Schema), func(e format.SchemaElement) bool { return e.NumChildren.V != 0 })
	for i := range min(len(leaves), len(p.leaves)) {
		if _, is := leaves[i].LogicalType.Value.(*format.Float16Type); is && leaves[i].TypeLength.V == 2 {
			p.leaves[i].format = formatFloat16
		}
	}
}

// maxStringCategories is the most values that a column of strings may have to count as categorical. Other
// programs also store measurements as strings.
const maxStringCategories = 50

// findCategoricalColumns returns the names of pandas' categoricals, and of the string columns that hold a
// few codes such as "01".
func (p *parquetFile) findCategoricalColumns(columns []*parquet.Column) (names []string, err error) {
	var pandas struct {
		Columns []struct {
			Name string `json:"field_name"`
			Type string `json:"pandas_type"`
		} `json:"columns"`
	}
	if text, found := p.Lookup("pandas"); found {
		json.Unmarshal([]byte(text), &pandas) //nolint:errcheck // without this metadata, only strings count
	}
	for _, c := range pandas.Columns {
		if c.Type == "categorical" {
			names = append(names, c.Name)
		}
	}
	codes := map[int]map[string]bool{} // by leaf, while it may be categorical
	for i, c := range columns {
		if logical := c.Type().LogicalType(); logical != nil && !p.leaves[i].isList {
			if _, isString := logical.Value.(*format.StringType); isString {
				codes[i] = map[string]bool{}
			}
		}
	}
	isDecided := errors.New("no column of strings is categorical")
	err = p.scanRows(func(row parquet.Row) error {
		for leaf, values := range row.Range {
			if seen := codes[leaf]; seen != nil && len(values) > 0 && !values[0].IsNull() {
				text := string(values[0].ByteArray())
				if seen[text] = true; len(seen) > maxStringCategories || len(text) > maxNameBytes || strings.ContainsAny(text, ".,") {
					delete(codes, leaf)
				}
			}
		}
		if len(codes) == 0 {
			return isDecided
		}
		return nil
	})
	for leaf := range codes {
		names = append(names, p.leaves[leaf].name)
	}
	if errors.Is(err, isDecided) {
		err = nil
	}
	return names, err
}
