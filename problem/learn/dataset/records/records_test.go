package records

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/xuri/excelize/v2"

	"weir/problem/learn/dataset/table"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func textSource(text []byte) table.Source {
	return func(read func(io.Reader) error) error { return read(bytes.NewReader(text)) }
}

// readAll interprets a file, and fails the test if that allocates more than a small file may.
func readAll(t *testing.T, open func() (*File, error)) error {
	t.Helper()
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(allocated)
	before := allocated[0].Value.Uint64()
	f, err := open()
	if err == nil {
		_, err = f.Read(func(*table.Layout) ([]int, error) { return nil, nil })
	}
	if metrics.Read(allocated); allocated[0].Value.Uint64()-before > 1<<30 {
		t.Errorf("allocated %d MB", (allocated[0].Value.Uint64()-before)>>20)
	}
	return err
}

func joinRows(t *testing.T, f *File) (text string) {
	t.Helper()
	if err := f.Rows(func(_ int, cells []string) error { text += strings.Join(cells, "|") + "\n"; return nil }); err != nil {
		t.Fatal(err)
	}
	return text
}

func writeParquet[T any](rows []T, options ...parquet.WriterOption) []byte {
	var out bytes.Buffer
	must(0, parquet.Write(&out, rows, options...))
	return out.Bytes()
}

// The files were written by pyarrow, with every codec and both versions of data pages.
func TestParquetTypes(t *testing.T) {
	files := must(filepath.Glob("testdata/*.parquet"))
	if len(files) < 6 {
		t.Fatal(files)
	}
	const want = "f32|u32|price|day|at|ok|word|x_0|x_1|lab.crp\n" +
		"0.1|4000000000|-12.5|2020-01-02|1969-12-31 23:59:59.5|True|a|1|2|1e-07\n" +
		"|1|0.07|||False|a|3||\n"
	for _, file := range files {
		f := must(OpenParquet(must(os.ReadFile(file))))
		if got := strings.Join(f.Names, "|") + "\n" + joinRows(t, f); got != want {
			t.Errorf("%s:\n%swant\n%s", file, got, want)
		}
	}
}

// pyarrow encodes booleans in runs, which parquet-go misread before v0.32.1.
func TestParquetBooleanRuns(t *testing.T) {
	want := strings.Repeat("True\n", 21) + strings.Repeat("False\n", 13) + strings.Repeat("True\nFalse\n", 5)
	if got := joinRows(t, must(OpenParquet(must(os.ReadFile("testdata/booleans.pq"))))); got != want {
		t.Errorf("got %q", got)
	}
}

func TestParquetBombs(t *testing.T) {
	type text struct{ A, B string }
	type repeated struct {
		A string `parquet:",dict"`
	}
	long := make([]repeated, 1<<15)
	for i, s := 0, strings.Repeat("a", 1<<13); i < len(long); i++ {
		long[i].A = s
	}
	options := []parquet.WriterOption{parquet.Compression(&parquet.Zstd), parquet.SkipPageStatistics("A"), parquet.SkipPageBounds("A")}
	for name, content := range map[string][]byte{
		"a large page":    writeParquet([]text{{A: strings.Repeat("a", 40<<20)}}, options...),
		"a repeated text": writeParquet(long, options...),
	} {
		if err := readAll(t, func() (*File, error) { return OpenParquet(content) }); !errors.Is(err, errExcessiveExpansion) {
			t.Errorf("%s in %d bytes: %v", name, len(content), err)
		}
	}
	if run := binary.AppendUvarint(nil, (1<<31-1)<<1); isRLECountWithinLimit(append(run, 1), 1, 100) {
		t.Error("accepted a run of 2^31 values in a page of 100")
	}
	footer := append([]byte{0x15, 2, 0x19, 0xfc}, binary.AppendUvarint(nil, 1<<31-1)...) // a schema of 2^31 elements
	content := append(binary.LittleEndian.AppendUint32(append([]byte("PAR1"), footer...), uint32(len(footer))), "PAR1"...)
	if err := readAll(t, func() (*File, error) { return OpenParquet(content) }); err == nil {
		t.Error("accepted a schema that is longer than the file")
	}
}

// A page that expands to more than its header says is refused with every codec.
func TestPagesMustFitTheirHeader(t *testing.T) {
	for _, codec := range []compress.Codec{&parquet.Snappy, &parquet.Gzip, &parquet.Brotli, &parquet.Zstd, &parquet.Lz4Raw} {
		c := must(newPageChecker(0))
		page := must(codec.Encode(nil, make([]byte, 1<<16)))
		if content, err := c.decompress(codec.CompressionCodec(), page, 1<<16); err != nil || len(content) != 1<<16 {
			t.Errorf("%s: %d bytes, %v", codec, len(content), err)
		}
		if _, err := c.decompress(codec.CompressionCodec(), page, 1000); err == nil {
			t.Errorf("%s: expanded beyond the header's size", codec)
		}
		c.zstd.Close()
	}
}

// makeWorkbook returns a workbook whose only sheet has the given XML as its rows.
func makeWorkbook(rows string) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	const relations = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	for name, text := range map[string]string{
		"_rels/.rels": `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">` +
			`<Relationship Id="r" Type="` + relations + `/officeDocument" Target="xl/workbook.xml"/></Relationships>`,
		"xl/_rels/workbook.xml.rels": `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships">` +
			`<Relationship Id="r" Type="` + relations + `/worksheet" Target="worksheets/sheet1.xml"/></Relationships>`,
		"xl/workbook.xml": `<workbook xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main" xmlns:r="` + relations + `">` +
			`<sheets><sheet name="a" sheetId="1" r:id="r"/></sheets></workbook>`,
		"xl/worksheets/sheet1.xml": "<worksheet><sheetData>" + rows + "</sheetData></worksheet>",
	} {
		must(io.WriteString(must(w.Create(name)), text))
	}
	must(0, w.Close())
	return out.Bytes()
}

const sheetRow = `<row><c><v>1</v></c><c><v>2</v></c></row>`

func TestDamagedWorkbooks(t *testing.T) {
	for rows, want := range map[string]string{
		sheetRow + sheetRow:                     "<nil>",
		sheetRow + "<row></c>" + sheetRow:       "not a valid xlsx file",
		sheetRow + `<row r="9999999999"></row>`: "not a valid xlsx file",
		strings.Repeat("<a>", 1000):             "nested too deeply",
		strings.Repeat(" ", 5<<20):              errExcessiveExpansion.Error(),

		`<row><c r="XFD1"><v>1</v></c></row>` + strings.Repeat(sheetRow, 300): errExcessiveExpansion.Error(),
	} {
		err := readAll(t, func() (*File, error) { return OpenWorkbook(makeWorkbook(rows), "") })
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.80s: got %v, want %s", rows, err, want)
		}
	}
}

func TestWorkbookGivesStoredValues(t *testing.T) {
	book := excelize.NewFile()
	for i, format := range []string{"0.0", "0%", `#,##0 "days"`, "[Red]0.00E+00", "dd.mm.yyyy", "h:mm"} {
		cell := string(rune('A'+i)) + "1"
		must(0, book.SetCellValue("Sheet1", cell, 43832.125))
		must(0, book.SetCellStyle("Sheet1", cell, cell, must(book.NewStyle(&excelize.Style{CustomNumFmt: &format}))))
	}
	must(book.NewSheet("empty"))
	const want = "43832.125|43832.125|43832.125|43832.125|2020-01-02|2020-01-02 03:00\n"
	if got := joinRows(t, must(OpenWorkbook(must(book.WriteToBuffer()).Bytes(), ""))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	must(0, book.SetCellValue("empty", "A1", "remark"))
	content := must(book.WriteToBuffer()).Bytes()
	if _, err := OpenWorkbook(content, ""); err == nil || !strings.Contains(err.Error(), "set problem.sheet: Sheet1 or empty") {
		t.Errorf("two sheets: %v", err)
	}
	if got := joinRows(t, must(OpenWorkbook(content, "Empty"))); got != "remark\n" {
		t.Errorf("the chosen sheet has %q", got)
	}
}

// Records with different fields describe a table that is far larger than the file.
func TestJSONBomb(t *testing.T) {
	var text []byte
	for i := range 10000 {
		text = fmt.Appendf(text, "{\"%d\":1}\n", i)
	}
	if err := readAll(t, func() (*File, error) { return OpenJSON(textSource(text), 1000) }); !errors.Is(err, errExcessiveExpansion) {
		t.Error(err)
	}
}

func FuzzParquet(f *testing.F) {
	for _, file := range must(filepath.Glob("testdata/*.parquet")) {
		f.Add(must(os.ReadFile(file)))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		readAll(t, func() (*File, error) { return OpenParquet(content) }) //nolint:errcheck // most inputs are invalid
	})
}

func FuzzWorkbook(f *testing.F) {
	f.Add(makeWorkbook(sheetRow))
	f.Add([]byte(`<row r="2"><c r="B2" t="inlineStr"><is><t>a</t></is></c><c t="b" s="1"><v>1</v></c></row>` + sheetRow))
	f.Fuzz(func(t *testing.T, content []byte) {
		if !bytes.HasPrefix(content, []byte("PK")) { // few changes of an archive keep its checksums
			content = makeWorkbook(string(content))
		}
		readAll(t, func() (*File, error) { return OpenWorkbook(content, "") }) //nolint:errcheck // most inputs are invalid
	})
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte(`{"a": [1, NaN], "b": {"c": "\"x"}}` + "\n" + `{"a": null, "d": true}`))
	f.Add([]byte(`[{"a": 1}, {"a": 2.5}]`))
	f.Add([]byte(`{"users": ["u"], "user_data": {"u": {"x": [[1, 2], [3, 4]], "y": [0, 1]}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		open := OpenJSON
		if IsLEAF(text) {
			open = OpenLEAF
		}
		readAll(t, func() (*File, error) { return open(textSource(text), int64(len(text))) }) //nolint:errcheck // most inputs are invalid
	})
}
