package dataset

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// unsupportedFormat is a file format that users may pass as a table, but that weir cannot read.
type unsupportedFormat struct {
	name     string
	suffixes []string
	magic    *regexp.Regexp // matches the first bytes; may be nil
	advice   string
}

func adviseConversion(read string) string {
	return "convert it in Python: " + read + `.to_csv("table.csv", index=False)`
}

// unsupportedFormats is searched in order: formats with the same magic bytes, most specific first.
var unsupportedFormats = []unsupportedFormat{
	{"a Parquet file", []string{".parquet", ".pq"}, regexp.MustCompile(`^PAR1`), adviseConversion("pandas.read_parquet(FILE)")},
	{"an Arrow file", []string{".arrow", ".feather"}, regexp.MustCompile(`^ARROW1`), adviseConversion("pandas.read_feather(FILE)")},
	{"a spreadsheet", []string{".xlsx", ".xls", ".ods"}, nil, "save it as CSV, or " + adviseConversion("pandas.read_excel(FILE)")},
	{"NumPy data", []string{".npz", ".npy"}, nil, "use npz: instead of csv:, with the .npz file or the folder of the .npy files"},
	{"a PyTorch file", []string{".pt", ".pth"}, nil, "load it in a trainer (weir init)"},
	{"a pickle", []string{".pkl", ".pickle"}, nil, "load it in a trainer (weir init), or " + adviseConversion("pandas.read_pickle(FILE)")},
	{"a zip archive", []string{".zip"}, regexp.MustCompile(`^PK\x03\x04`), "unpack it, and give the path of the table or folder"},
	{
		"an ARFF file",
		[]string{".arff"},
		regexp.MustCompile(`(?im)^@relation\s`),
		adviseConversion("pandas.DataFrame(scipy.io.arff.loadarff(FILE)[0])"),
	},
	{"LEAF's JSON", nil, regexp.MustCompile(`^\s*\{\s*"(users|num_samples|user_data)"\s*:\s*[\[{]`), "load it in a trainer (weir init)"},
	{
		"JSON Lines",
		[]string{".jsonl", ".ndjson"},
		regexp.MustCompile(`^\{.*\}\r?\n\{`),
		adviseConversion("pandas.read_json(FILE, lines=True)"),
	},
	{"a JSON file", []string{".json"}, regexp.MustCompile(`^\s*\[?\s*\{\s*"`), adviseConversion("pandas.read_json(FILE)")},
}

// explainUnsupportedFormat improves the error for a file that could not be read as a table. If it
// recognises the format, the error names it and gives advice. Otherwise it returns readErr.
func explainUnsupportedFormat(path string, readErr error) error {
	s, err := openFile(path)
	if err != nil {
		return readErr
	}
	defer s.close()
	start, _ := s.Peek(4096) //nolint:errcheck // a shorter file, or a folder, has fewer bytes
	start = bytes.TrimPrefix(start, []byte("\ufeff"))
	suffix := strings.ToLower(filepath.Ext(path))
	for _, f := range unsupportedFormats {
		if len(start) > 0 && (slices.Contains(f.suffixes, suffix) || f.magic != nil && f.magic.Match(start)) {
			return fmt.Errorf("%s: is %s, not a CSV table: %s", path, f.name, f.advice)
		}
	}
	return readErr
}
