package records

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"weir/problem/learn/dataset/table"
)

// leafTopLevelFields lists the top-level fields of a file of LEAF.
var leafTopLevelFields = []string{"users", "num_samples", "user_data", "hierarchies"}

// IsLEAF reports whether JSON that begins with start has the layout of the LEAF benchmark.
func IsLEAF(start []byte) bool {
	d := jsontext.NewDecoder(bytes.NewReader(start))
	if token, err := d.ReadToken(); err != nil || token.Kind() != '{' {
		return false
	}
	name, err := d.ReadToken()
	return err == nil && slices.Contains(leafTopLevelFields, name.String()) && (d.PeekKind() == '[' || d.PeekKind() == '{')
}

// OpenLEAF opens a file of the LEAF benchmark (Caldas et al. 2018). The columns are client, which
// has the user's name, x_0, x_1 and so on, and label. size is the size of the file.
func OpenLEAF(source table.Source, size int64) (*File, error) {
	width, foundWidth := 0, errors.New("found the width")
	err := source(func(r io.Reader) error {
		return scanLEAF(r, size, func(_ string, x []string, _ string) error { width = len(x); return foundWidth })
	})
	switch {
	case err == nil:
		return nil, errors.New("has no samples in user_data, where LEAF's files have them")
	case !errors.Is(err, foundWidth):
		return nil, err
	}
	f := &File{Names: []string{"client"}}
	for i := range width {
		f.Names = append(f.Names, fmt.Sprint("x_", i))
	}
	f.Names = append(f.Names, "label")
	f.Rows = func(visit func(int, []string) error) error {
		var cells []string
		row := 0
		return source(func(r io.Reader) error {
			return scanLEAF(r, size, func(user string, x []string, y string) error {
				if len(x) != width {
					return fmt.Errorf("user %.40s has a sample of %d values: must be %d, as in the first sample", user, len(x), width)
				}
				row++
				cells = append(append(append(cells[:0], user), x...), y)
				return visit(row, cells)
			})
		})
	}
	return f, nil
}

// scanLEAF calls visit with each sample of each user.
func scanLEAF(r io.Reader, size int64, visit func(user string, x []string, y string) error) error {
	d, remaining := newJSONDecoder(r), newCellBudget(size)
	err := d.forEachField(func(name string) error {
		if name != "user_data" {
			return d.skipValue()
		}
		return d.forEachField(func(user string) error {
			x, y, err := d.readUserSamples(user, &remaining)
			for i := 0; i < len(x) && err == nil; i++ {
				if err = remaining.deductRowCells([]string{user}, 1); err == nil {
					err = visit(user, x[i], y[i][0])
				}
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("line %d: has text after the end of LEAF's object", d.in.line)
	}
	return nil
}

func (d *jsonDecoder) skipValue() error {
	if err := d.SkipValue(); err != nil {
		return d.addErrorContext(err)
	}
	return nil
}

// readUserSamples returns the values of a user's samples and of their labels, which have one value
// each.
func (d *jsonDecoder) readUserSamples(user string, remaining *cellBudget) (x, y [][]string, err error) {
	name := make([]byte, 0, maxNameBytes)
	err = d.forEachField(func(field string) error {
		list := map[string]*[][]string{"x": &x, "y": &y}[field]
		if list == nil {
			return d.skipValue()
		}
		return d.forEachElement(func(int) error {
			var values []string
			err := d.flatten(name, func(_ []byte, value string) error {
				switch {
				case field == "x" && strings.Trim(value, "0123456789.eE+-") != "":
					return fmt.Errorf("user %.40s has the sample %.20q: LEAF's texts and image files need a trainer (weir init)", user, value)
				case len(values) == maxColumns-2:
					return errTooManyColumns
				}
				values = append(values, value)
				return remaining.deductCells(1)
			})
			if *list = append(*list, values); err == nil && field == "y" && len(values) != 1 {
				return fmt.Errorf("user %.40s has a label of %d values: such labels need a trainer (weir init)", user, len(values))
			}
			return errors.Join(err, remaining.deductCells(1))
		})
	})
	if err == nil && len(x) != len(y) {
		err = fmt.Errorf("user %.40s has %d samples in x, but %d labels in y", user, len(x), len(y))
	}
	return x, y, err
}
