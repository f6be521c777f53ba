package dataset

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/internal/capacity"
	"weir/internal/words"
	"weir/kind"
	"weir/problem/learn/dataset/records"
	"weir/problem/learn/dataset/table"
)

// The table formats besides CSV. A file's content decides how it is parsed. The format in the data
// set's name decides which files of a folder are read.
type (
	jsonlFormat   struct{ CSV }
	leafFormat    struct{ CSV }
	parquetFormat struct{ CSV }
	xlsxFormat    struct{ CSV }
)

var (
	jsonlKind   = kind.Kind[Format]{Name: "jsonl", Doc: "a table in JSON Lines", Default: jsonlFormat{CSV{"jsonl"}}}
	leafKind    = kind.Kind[Format]{Name: "leaf", Doc: "LEAF's JSON, whose users are the clients", Default: leafFormat{CSV{"leaf"}}}
	parquetKind = kind.Kind[Format]{Name: "parquet", Doc: "a table in a Parquet file", Default: parquetFormat{CSV{"parquet"}}}
	xlsxKind    = kind.Kind[Format]{Name: "xlsx", Doc: "a table in an Excel workbook", Default: xlsxFormat{CSV{"xlsx"}}}
)

// tableFormat is a Format of tables.
type tableFormat interface{ isTable() }

func (CSV) isTable() {}

// formatExtensions identifies each format's tables in a folder, with or without a further .gz.
var formatExtensions = map[string][]string{
	"":        {".csv", ".tsv", ".txt", ".data"},
	"jsonl":   {".jsonl", ".ndjson", ".json"},
	"leaf":    {".json"},
	"parquet": {".parquet", ".pq"},
	"xlsx":    {".xlsx", ".xlsm"},
}

func hasExtensionOf(format, path string) bool {
	return slices.Contains(formatExtensions[format], strings.ToLower(filepath.Ext(path)))
}

// DetectTableFormat returns the name of the format for a table, a pattern or a folder of tables.
func DetectTableFormat(path string) string { return cmp.Or(detectTableFormat(path), "csv") }

// detectTableFormat returns a key of formatExtensions.
func detectTableFormat(path string) string {
	if _, err := (CSV{}).resolveTablePaths(path); err != nil && isDir(path) {
		format, _ := inspectFolder(path)
		if format == "" && findPartitionFiles(path) != nil {
			return "parquet"
		}
		return format
	}
	return detectFileFormat(path)
}

// detectFileFormat returns the format that a file's name suggests, or "" for delimited text.
func detectFileFormat(path string) string {
	for _, format := range []string{"parquet", "xlsx", "jsonl"} {
		if path := strings.TrimSuffix(path, ".gz"); hasExtensionOf(format, path) {
			if start, err := readFirstLines(path); format == "jsonl" && err == nil && records.IsLEAF(start) {
				return "leaf"
			}
			return format
		}
	}
	return ""
}

// maxBinaryFileBytes limits the size of a Parquet or xlsx file, which is held in memory.
const maxBinaryFileBytes = 1 << 32

// jsonStartPattern matches the beginning of a record, or of a list of records.
var jsonStartPattern = regexp.MustCompile(`^[\s\x{feff}]*\[?\s*\{\s*(["}]|$)`)

// openRecords opens a table that is not delimited text. It returns nil for any other file.
func (f *dataFrame) openRecords(path string, text table.Source) (*records.File, error) {
	if f.Unchecked { // 0.1.0 and 0.2.0 took every file for delimited text
		return nil, nil
	}
	stored := path
	info, err := os.Stat(stored)
	if err != nil {
		stored += ".gz" // often a Parquet file whose pages are compressed with gzip
		info, err = os.Stat(stored)
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil //nolint:nilerr // reading the file as text reports the error
	}
	magic, err := readFirstBytes(stored)
	if err != nil {
		return nil, err
	}
	isParquet := hasParquetMagic(magic) || hasExtensionOf("parquet", path)
	if isParquet || bytes.HasPrefix(magic, zipMagic) && hasExtensionOf("xlsx", path) {
		if info.Size() > maxBinaryFileBytes {
			return nil, fmt.Errorf("is larger than %d GB: load it in a trainer (weir init)", maxBinaryFileBytes>>30)
		}
		if isParquet {
			if err := checkParquetSize(stored, info.Size()); err != nil {
				return nil, err
			}
		}
		content, err := os.ReadFile(stored)
		if err != nil {
			return nil, err
		} else if isParquet {
			return records.OpenParquet(content)
		}
		return records.OpenWorkbook(content, f.Sheet)
	}
	start, err := readFirstLines(path)
	switch {
	case err != nil:
		return nil, err
	case records.IsLEAF(start):
		return records.OpenLEAF(text, info.Size())
	case jsonStartPattern.Match(start) || hasExtensionOf("jsonl", path) && bytes.Contains(start, []byte("{")):
		return records.OpenJSON(text, info.Size())
	}
	return nil, nil
}

// checkParquetSize refuses a Parquet file that is too large, from its footer alone.
func checkParquetSize(path string, size int64) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	rows, columns, err := records.CountParquetCells(file, size)
	const bytesPerCell, advice = 8, "keep fewer rows or columns, or load it in a trainer (weir init)"
	cells, machine := float64(rows)*float64(columns), capacity.Measure("")
	switch {
	case err != nil:
		return err
	case cells > table.MaxCells:
		return fmt.Errorf("the table is too large: %d rows of %d columns are more than %d values: %s", rows, columns, table.MaxCells, advice)
	case machine.Memory > 0 && cells*bytesPerCell > float64(machine.Memory+machine.Swap):
		return fmt.Errorf("the table is too large: %d rows of %d columns need over %s of memory, and there are %s: %s",
			rows, columns, words.Bytes(uint64(cells*bytesPerCell)), words.Bytes(uint64(machine.Memory)), advice)
	}
	return nil
}

var zipMagic = []byte("PK\x03\x04")

// hasParquetMagic tells a Parquet file from a table whose first column is named PAR1: metadata in
// Thrift's compact protocol follows, which begins with a control character.
func hasParquetMagic(start []byte) bool {
	return len(start) > 4 && bytes.HasPrefix(start, []byte("PAR1")) && start[4] == 0x15
}

// readFirstBytes returns the first bytes of a file as it is stored.
func readFirstBytes(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	start, err := io.ReadAll(io.LimitReader(file, 8))
	return start, errors.Join(err, file.Close())
}

// readFirstLines returns the first lines of a text file, in UTF-8.
func readFirstLines(path string) (start []byte, err error) {
	_, err = readText(path, func(r io.Reader) (err error) {
		start, err = io.ReadAll(io.LimitReader(r, 1<<12))
		return err
	})
	return start, err
}

// parseTable reads the table at path in whichever format it has.
func (f *dataFrame) parseTable(path string, text table.Source, textColumns func(*table.Layout) ([]int, error)) (*table.Table, error) {
	file, err := f.openRecords(path, text)
	switch {
	case errors.Is(err, records.ErrNoRecords):
		return nil, fmt.Errorf("is a JSON file, but not a sequence of records: %s", adviseConversion("pandas.read_json(FILE)"))
	case err != nil:
		return nil, err
	case f.Sheet != "" && (file == nil || file.Names != nil):
		return nil, errors.New("is not a workbook: remove problem.sheet")
	case file == nil:
		return table.Read(text, textColumns)
	}
	if !f.IgnoresDeclaredTypes {
		if err := file.UseDeclaredTypes(f.Categories == Columns); err != nil {
			return nil, err
		}
	}
	f.addPartitionColumns(file, path)
	if f.Categories == Columns {
		file.Categorical = append(file.Categorical, f.partitionColumns...)
	}
	// A model that takes a column as a number was trained by a reader that did so.
	file.Categorical = slices.DeleteFunc(file.Categorical, func(name string) bool { return slices.Contains(f.StartColumns, name) })
	return file.Read(textColumns)
}
