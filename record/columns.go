package record

import (
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unique"
)

// column maps a CSV column to a struct field tagged `csv:"NAME"`, or to an element of an array
// field tagged `csv:"NAME NAME ..."`. With the tag option omitnan, NaN means a missing value and is
// written as an empty cell. A file need not have a column with the option optional.
type column struct {
	name                   string
	fieldIndex, arrayIndex int
	omitNaN                bool
	isOptional             bool
	isWithheld             bool // the cell is always written empty; see markWithheldColumns
}

var (
	versionColumns = csvColumnsOf[VersionRow]()
	updateColumns  = slices.DeleteFunc(csvColumnsOf[UpdateRow](), func(c column) bool { return c.isOptional })
)

func csvColumnsOf[R any]() []column {
	var all []column
	for i, t := 0, reflect.TypeFor[R](); i < t.NumField(); i++ {
		tag, omitNaN := strings.CutSuffix(t.Field(i).Tag.Get("csv"), ",omitnan")
		tag, isOptional := strings.CutSuffix(tag, ",optional")
		for item, name := range strings.Fields(tag) {
			all = append(all, column{name: name, fieldIndex: i, arrayIndex: item, omitNaN: omitNaN, isOptional: isOptional})
		}
	}
	return all
}

func columnNames(columns []column) []string {
	all := make([]string, len(columns))
	for i, c := range columns {
		all[i] = c.name
	}
	return all
}

// fieldValue returns the field or array element of row that holds the column.
func (c *column) fieldValue(row reflect.Value) reflect.Value {
	v := row.Field(c.fieldIndex)
	if v.Kind() == reflect.Array {
		return v.Index(c.arrayIndex)
	}
	return v
}

// appendRow appends the cells of a row to b, without a newline.
func appendRow[R any](b []byte, columns []column, row *R) []byte {
	from := reflect.ValueOf(row).Elem()
	for i := range columns {
		if i > 0 {
			b = append(b, ',')
		}
		if columns[i].isWithheld {
			continue
		}
		switch v := columns[i].fieldValue(from); v.Kind() {
		case reflect.Int:
			b = strconv.AppendInt(b, v.Int(), 10)
		case reflect.Uint64:
			b = strconv.AppendUint(b, v.Uint(), 10)
		case reflect.String:
			b = appendCSVCell(b, v.String())
		default:
			if f := v.Float(); !columns[i].omitNaN || !math.IsNaN(f) {
				b = appendFloat(b, f)
			}
		}
	}
	return b
}

// parseCell stores cell in the column's field of row. For an invalid cell it returns what was
// expected, such as "a number".
func (c *column) parseCell(row reflect.Value, cell string) (want string) {
	if cell == "" && !c.omitNaN && (c.isOptional || canBeWithheld(c.name)) {
		c.fieldValue(row).SetZero()
		return ""
	}
	var err error
	switch v := c.fieldValue(row); v.Kind() {
	case reflect.Int:
		var n int
		n, err = strconv.Atoi(cell)
		want = "a whole number"
		v.SetInt(int64(n))
	case reflect.Uint64:
		var n uint64
		n, err = strconv.ParseUint(cell, 10, 64)
		want = "a whole number"
		v.SetUint(n)
	case reflect.String:
		v.SetString(unique.Make(cell).Value()) // interned, since most cells repeat one of a few values
	default:
		f := math.NaN()
		if cell != "" || !c.omitNaN {
			f, err = strconv.ParseFloat(cell, 64)
			want = "a number"
		}
		v.SetFloat(f)
	}
	if err == nil {
		return ""
	}
	return want
}

// appendVersionRow appends a row of versions.csv with the given metrics.
func appendVersionRow(b []byte, v *VersionRow, columns []column, metrics []string) []byte {
	b = appendRow(b, columns, v)
	for _, name := range metrics {
		b = append(b, ',')
		if value, measured := v.Metrics.Get(name); measured {
			b = appendFloat(b, value)
		}
	}
	return append(b, '\n')
}

// appendFloat appends the shortest text that parses back to v, or NaN, +Inf or -Inf. Integers below
// 2^53 take a faster path.
func appendFloat(b []byte, v float64) []byte {
	if i := int64(v); float64(i) == v && i > -1<<53 && i < 1<<53 && (i != 0 || !math.Signbit(v)) {
		return strconv.AppendInt(b, i, 10)
	}
	return strconv.AppendFloat(b, v, 'g', -1, 64)
}

var newlineReplacer = strings.NewReplacer("\n", " ", "\r", " ")

// appendCSVCell appends a CSV cell. Line breaks become spaces, so that a row is always one line.
func appendCSVCell(b []byte, s string) []byte {
	if !strings.ContainsAny(s, ",\"\r\n") {
		return append(b, s...)
	}
	b = append(b, '"')
	b = append(b, strings.ReplaceAll(newlineReplacer.Replace(s), `"`, `""`)...)
	return append(b, '"')
}
