package dataset

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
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

var imageExtensions = []string{".png", ".jpg", ".jpeg", ".bmp", ".tif", ".tiff", ".webp", ".dcm"}

const imageFileAdvice = "load images in a trainer (weir init), or save them as arrays for npz:"

// unsupportedFormats is searched in order: formats with the same magic bytes, most specific first.
var unsupportedFormats = []unsupportedFormat{
	{"an Arrow file", []string{".arrow", ".feather"}, regexp.MustCompile(`^ARROW1`), adviseConversion("pandas.read_feather(FILE)")},
	{
		"a spreadsheet in another format than xlsx, or one with a password",
		[]string{".xls", ".xlsb", ".ods"},
		nil,
		"save it as xlsx or CSV, or " + adviseConversion("pandas.read_excel(FILE)"),
	},
	{"an HDF5 file", []string{".h5", ".hdf5"}, nil, "load it in a trainer (weir init), or " + adviseConversion("pandas.read_hdf(FILE)")},
	{"an image", imageExtensions, nil, imageFileAdvice},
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
	isWorkbook := hasExtensionOf("xlsx", path)
	switch {
	case s.path != path && (hasParquetMagic(start) || isWorkbook):
		return fmt.Errorf("%s: is compressed twice: unpack it with gunzip", s.path)
	case isWorkbook && bytes.HasPrefix(start, zipMagic):
		return readErr
	case isWorkbook && bytes.HasPrefix(start, []byte("\xd0\xcf\x11\xe0")): // the container of xls, and of encrypted workbooks
		suffix = ".xls"
	}
	for _, f := range unsupportedFormats {
		if len(start) > 0 && (slices.Contains(f.suffixes, suffix) || f.magic != nil && f.magic.Match(start)) {
			return fmt.Errorf("%s: is %s, which weir does not read as a table: %s", path, f.name, f.advice)
		}
	}
	return readErr
}

// describeOtherFiles returns advice for a folder without tables of this format, or "".
func (c CSV) describeOtherFiles(folder string) string {
	format, hasImages := inspectFolder(folder)
	switch {
	case format != "" && format != c.fileFormat:
		return fmt.Sprintf("; for its other tables, use %s:%s", format, folder)
	case hasImages:
		return "; it is an image folder: " + imageFileAdvice
	}
	return ""
}

// inspectFolder looks at the first files below a folder. It returns the format of the first table
// that is not delimited text, and whether there are images.
func inspectFolder(folder string) (format string, hasImages bool) {
	remaining := 1000
	fs.WalkDir(os.DirFS(folder), ".", func(name string, _ fs.DirEntry, _ error) error { //nolint:errcheck // the result is only advice
		hasImages = hasImages || slices.Contains(imageExtensions, strings.ToLower(filepath.Ext(name)))
		if remaining--; remaining == 0 || format != "" {
			return fs.SkipAll
		}
		if dir := filepath.Dir(name); dir == "." || dir == "train" {
			format = detectFileFormat(filepath.Join(folder, name))
		}
		return nil
	})
	return format, hasImages
}
