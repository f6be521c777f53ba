package records

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"weir/internal/json"
	"weir/internal/safetensors"
)

// parquetFile maps the leaf columns of a Parquet file to the columns of a table.
type parquetFile struct {
	*parquet.File
	leaves []parquetLeaf // in the file's order
}

type parquetLeaf struct {
	name                    string
	isList                  bool
	firstColumn, numColumns int // the leaf's columns in the table; width is 0 if it has none
	format                  func(parquet.Value) string
}

// pandasIndexPrefix begins the name under which pandas stores an unnamed index.
const pandasIndexPrefix = "__index_level_"

// OpenParquet opens a Parquet file. The index of a pandas DataFrame is treated as by to_csv: it
// comes first, and without a name it is not data.
func OpenParquet(content []byte) (_ *File, err error) {
	defer recoverCorruptFilePanic("Parquet", &err)
	if _, err := readParquetFooter(bytes.NewReader(content), int64(len(content))); err != nil {
		return nil, err
	}
	p := new(parquetFile)
	p.File, err = parquet.OpenFile(bytes.NewReader(content), int64(len(content)),
		parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, corruptFileError("Parquet", err)
	}
	columns := findLeafColumns(p.Root())
	if err := checkParquetPages(content, p.Metadata(), columns); err != nil {
		return nil, err
	}
	for _, c := range columns {
		name := joinColumnPath(c)
		if strings.HasSuffix(name, ".bytes") { // how Hugging Face stores images and audio
			return nil, fmt.Errorf("column %s holds images or other files: load them in a trainer (weir init)", name)
		}
		leaf := parquetLeaf{name: name, isList: c.MaxRepetitionLevel() > 0, numColumns: 1, format: newValueFormatter(c.Type())}
		p.leaves = append(p.leaves, leaf)
	}
	if err := p.computeListWidths(); err != nil {
		return nil, err
	}
	names, err := p.assignColumns()
	f := &File{Names: names, Rows: func(visit func(int, []string) error) error { return p.scanCells(len(names), visit) }}
	f.useDeclaredTypes = func(findsCategories bool) (err error) {
		p.useFloat16()
		if findsCategories {
			f.Categorical, err = p.findCategoricalColumns(columns)
		}
		return err
	}
	return f, err
}

func findLeafColumns(c *parquet.Column) (leaves []*parquet.Column) {
	if c.Leaf() {
		return []*parquet.Column{c}
	}
	for _, child := range c.Columns() {
		leaves = append(leaves, findLeafColumns(child)...)
	}
	return leaves
}

// joinColumnPath returns a leaf's name, without the levels that only encode a list.
func joinColumnPath(c *parquet.Column) string {
	return strings.NewReplacer(".list.element", "", ".list.item", "").Replace(strings.Join(c.Path(), "."))
}

// computeListWidths widens each list column to its longest list.
func (p *parquetFile) computeListWidths() error {
	if !slices.ContainsFunc(p.leaves, func(l parquetLeaf) bool { return l.isList }) {
		return nil
	}
	return p.scanRows(func(row parquet.Row) error {
		for leaf, values := range row.Range {
			p.leaves[leaf].numColumns = max(p.leaves[leaf].numColumns, len(values))
		}
		return nil
	})
}

// assignColumns places the leaves in the table, and returns the table's column names.
func (p *parquetFile) assignColumns() (names []string, err error) {
	var pandas struct {
		Index []any `json:"index_columns"` // column names, or the description of a range
	}
	if text, found := p.Lookup("pandas"); found {
		json.Unmarshal([]byte(text), &pandas) //nolint:errcheck // without this metadata, the file's order holds
	}
	for _, isIndex := range []bool{true, false} {
		for i := range p.leaves {
			l := &p.leaves[i]
			if strings.HasPrefix(l.name, pandasIndexPrefix) {
				l.numColumns = 0
			}
			if slices.Contains(pandas.Index, any(l.name)) != isIndex {
				continue
			}
			if l.firstColumn = len(names); l.firstColumn+l.numColumns > maxColumns {
				return nil, errTooManyColumns
			}
			for j := range l.numColumns {
				if names = append(names, l.name); l.isList {
					names[l.firstColumn+j] += "_" + strconv.Itoa(j)
				}
			}
		}
	}
	if len(names) == 0 {
		return nil, errors.New("has no columns")
	}
	return names, nil
}

// scanCells calls visit with the cells of each row.
func (p *parquetFile) scanCells(width int, visit func(int, []string) error) error {
	cells, remaining, line := make([]string, width), newCellBudget(p.Size()), 0
	return p.scanRows(func(row parquet.Row) error {
		clear(cells)
		for leaf, values := range row.Range {
			l := &p.leaves[leaf]
			for i, v := range values[:min(l.numColumns, len(values))] {
				if v.IsNull() {
					continue
				}
				cells[l.firstColumn+i] = l.format(v)
				if err := remaining.deductRowCells(cells[l.firstColumn+i:][:1], 1); err != nil { // a dictionary may repeat a long text
					return err
				}
			}
		}
		if err := remaining.deductCells(int64(max(0, width-len(row)))); err != nil {
			return err
		}
		line++
		return visit(line, cells)
	})
}

// scanRows calls visit with each row of each row group.
func (p *parquetFile) scanRows(visit func(parquet.Row) error) (err error) {
	defer recoverCorruptFilePanic("Parquet", &err)
	for _, group := range p.RowGroups() {
		if err := scanRowGroup(group, visit); err != nil {
			return err
		}
	}
	return nil
}

func scanRowGroup(group parquet.RowGroup, visit func(parquet.Row) error) error {
	if group.NumRows() == 0 {
		return nil
	}
	rows, batch, count := group.Rows(), make([]parquet.Row, 64), int64(0)
	defer rows.Close() //nolint:errcheck // nothing was written
	for {
		n, err := rows.ReadRows(batch)
		if err != nil && !errors.Is(err, io.EOF) {
			return corruptFileError("Parquet", err)
		}
		for _, row := range batch[:n] {
			if err := visit(row); err != nil {
				return err
			}
		}
		if count += int64(n); err != nil || n == 0 {
			break
		}
	}
	if count != group.NumRows() {
		return corruptFileError("Parquet", fmt.Sprintf("a row group has %d of its %d rows", count, group.NumRows()))
	}
	return nil
}

// newValueFormatter returns the function that spells the values of a type.
func newValueFormatter(t parquet.Type) func(parquet.Value) string {
	switch logical := cmp.Or(t.LogicalType(), new(format.LogicalType)).Value.(type) {
	case *format.DateType:
		return func(v parquet.Value) string { return time.Unix(int64(v.Int32())*86400, 0).UTC().Format(time.DateOnly) }
	case *format.TimestampType:
		return newTimeFormatter(logical.Unit, "2006-01-02 15:04:05.999999999")
	case *format.TimeType:
		return newTimeFormatter(logical.Unit, "15:04:05.999999999")
	case *format.DecimalType:
		return func(v parquet.Value) string { return formatDecimal(v, logical.Scale) }
	case *format.IntType:
		if !logical.IsSigned && t.Kind() == parquet.Int32 {
			return func(v parquet.Value) string { return strconv.FormatUint(uint64(v.Uint32()), 10) }
		} else if !logical.IsSigned {
			return func(v parquet.Value) string { return strconv.FormatUint(v.Uint64(), 10) }
		}
	case *format.Float16Type:
		return formatFloat16
	}
	return formatPhysicalValue
}

func formatFloat16(v parquet.Value) string {
	return formatFloat(safetensors.Float16ToFloat64(uint16(v.ByteArray()[0])|uint16(v.ByteArray()[1])<<8), 32)
}

func newTimeFormatter(unit format.TimeUnit, layout string) func(parquet.Value) string {
	perSecond := int64(1e9)
	switch unit.Value.(type) {
	case *format.MilliSeconds:
		perSecond = 1e3
	case *format.MicroSeconds:
		perSecond = 1e6
	}
	return func(v parquet.Value) string {
		return time.Unix(v.Int64()/perSecond, v.Int64()%perSecond*(1e9/perSecond)).UTC().Format(layout)
	}
}

// formatDecimal spells an integer that is scaled by a power of ten.
func formatDecimal(v parquet.Value, scale int32) string {
	const maxDecimalBytes = 32
	digits := formatPhysicalValue(v)
	if kind := v.Kind(); kind == parquet.ByteArray || kind == parquet.FixedLenByteArray {
		b := v.ByteArray() // big-endian two's complement
		if len(b) > maxDecimalBytes {
			return digits
		}
		n := new(big.Int).SetBytes(b)
		if len(b) > 0 && b[0] >= 0x80 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
		}
		digits = n.String()
	}
	number, _ := strconv.ParseFloat(fmt.Sprint(digits, "e", -int(scale)), 64) //nolint:errcheck // too large a number is infinite
	return formatFloat(number, 64)
}

// unixEpochJulianDay is the Julian day of 1 January 1970.
const unixEpochJulianDay = 2440588

func formatPhysicalValue(v parquet.Value) string {
	switch v.Kind() {
	case parquet.Boolean:
		return formatBool(v.Boolean())
	case parquet.Int32:
		return strconv.Itoa(int(v.Int32()))
	case parquet.Int64:
		return strconv.FormatInt(v.Int64(), 10)
	case parquet.Float:
		return formatFloat(float64(v.Float()), 32)
	case parquet.Double:
		return formatFloat(v.Double(), 64)
	case parquet.Int96: // Spark's timestamp: nanoseconds of the day, and the Julian day
		t := v.Int96()
		return time.Unix((int64(t[2])-unixEpochJulianDay)*86400, int64(t[1])<<32|int64(t[0])).UTC().Format("2006-01-02 15:04:05.999999999")
	}
	if b := v.ByteArray(); !utf8.Valid(b) {
		return "bytes " + hex.EncodeToString(b)
	}
	return string(v.ByteArray())
}
