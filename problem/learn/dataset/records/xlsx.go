package records

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/xuri/excelize/v2"

	"weir/kind"
)

// A workbook may unpack to maxUnzipRatio times its size, the limit of Apache POI. Any workbook may
// unpack to minUnzipBytes, and none to more than maxUnzipBytes.
const (
	maxUnzipRatio = 100
	minUnzipBytes = 1 << 22
	maxUnzipBytes = 1 << 30
	maxXMLDepth   = 100
)

// OpenWorkbook opens a sheet of an Excel workbook (xlsx). If sheet is empty, the workbook must have
// data in only one visible sheet.
func OpenWorkbook(content []byte, sheet string) (_ *File, err error) {
	defer recoverCorruptFilePanic("xlsx", &err)
	limit := min(maxUnzipBytes, max(minUnzipBytes, maxUnzipRatio*int64(len(content))))
	merged, err := checkArchive(content, limit)
	if err != nil {
		return nil, err
	}
	// With equal limits, excelize creates no temporary files, so the workbook needs no closing.
	options := excelize.Options{UnzipSizeLimit: limit, UnzipXMLSizeLimit: limit, ShortDatePattern: "yyyy-mm-dd"}
	book, err := excelize.OpenReader(bytes.NewReader(content), options)
	if err != nil {
		return nil, corruptFileError("xlsx", err)
	}
	keepOnlyDateFormats(book)
	w := workbook{book, int64(len(content))}
	if sheet, err = w.chooseSheet(sheet); err != nil {
		return nil, err
	}
	var ranges []mergedRange
	return &File{
		Rows: func(visit func(int, []string) error) error { return w.scanSheet(sheet, ranges, visit) },
		useDeclaredTypes: func(bool) error {
			ranges = merged[w.findSheetPart(sheet)]
			return nil
		},
	}, nil
}

// checkArchive verifies the size of a workbook, and the checksums and syntax of its parts. excelize
// would end a sheet at a syntax error without reporting it. checkArchive returns the merged cells, by
// the lower-case name of their part.
func checkArchive(content []byte, limit int64) (map[string][]mergedRange, error) {
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, corruptFileError("xlsx", err)
	}
	remaining, merged := uint64(limit), map[string][]mergedRange{}
	for _, part := range archive.File {
		if part.UncompressedSize64 > remaining { // package zip stops reading at the declared size
			return nil, errExcessiveExpansion
		}
		remaining -= part.UncompressedSize64
	}
	for _, part := range archive.File {
		if name := strings.ToLower(part.Name); strings.HasSuffix(name, ".xml") && strings.HasPrefix(name, "xl") {
			if merged[name], err = checkXML(part); err != nil {
				return nil, corruptFileError("xlsx", fmt.Errorf("%s: %w", part.Name, err))
			}
		}
	}
	return merged, nil
}

func checkXML(part *zip.File) (merged []mergedRange, err error) {
	r, err := part.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close() //nolint:errcheck // nothing was written
	d := xml.NewDecoder(r)
	for depth := 0; depth <= maxXMLDepth; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return merged, nil
		} else if err != nil {
			return nil, err
		}
		switch element := token.(type) {
		case xml.StartElement:
			if depth++; element.Name.Local != "mergeCell" {
				break
			}
			if cells, spansRows := parseMergedRange(element); spansRows {
				merged = append(merged, cells)
			}
		case xml.EndElement:
			depth--
		}
	}
	return nil, errors.New("is nested too deeply")
}

// Number formats by their id in ECMA-376, part 1, section 18.8.30.
const (
	excelDateFormatID     = 14
	excelDateTimeFormatID = 22
	rawValueFormatID      = -1 // an id without a format, for which excelize returns the stored value
)

// formatLiteralPattern matches the parts of a number format that are no placeholders: quoted and
// escaped text, spacing, colours and currencies.
var formatLiteralPattern = regexp.MustCompile(`"[^"]*"|[\\_*].|\[[^\]]*\]`)

// keepOnlyDateFormats makes cells return their stored values, and not the rounded ones that Excel
// displays. Dates, which are stored as numbers of days, become text as in the other formats.
func keepOnlyDateFormats(book *excelize.File) {
	if book.Styles == nil || book.Styles.CellXfs == nil {
		return
	}
	codes := map[int]string{}
	if book.Styles.NumFmts != nil {
		for _, format := range book.Styles.NumFmts.NumFmt {
			codes[format.NumFmtID] = strings.ToLower(formatLiteralPattern.ReplaceAllString(format.FormatCode, ""))
		}
		book.Styles.NumFmts = nil
	}
	for i, style := range book.Styles.CellXfs.Xf {
		if style.NumFmtID == nil {
			book.Styles.CellXfs.Xf[i].NumFmtID = new(rawValueFormatID)
			continue
		}
		id := *style.NumFmtID
		code, isCustom := codes[id]
		switch {
		case strings.ContainsAny(code, "hs") || !isCustom && (id >= 18 && id <= 22 || id >= 45 && id <= 47):
			*style.NumFmtID = excelDateTimeFormatID
		case strings.ContainsAny(code, "ymd") || !isCustom && (id >= 14 && id <= 17 || id >= 27 && id <= 36 || id >= 50 && id <= 58):
			*style.NumFmtID = excelDateFormatID
		default:
			*style.NumFmtID = rawValueFormatID
		}
	}
}

type workbook struct {
	*excelize.File
	size int64
}

// maxSheets limits the sheets that are searched for data.
const maxSheets = 100

// chooseSheet returns the name of the wanted sheet, or of the only visible sheet with data.
func (w workbook) chooseSheet(wanted string) (string, error) {
	all := w.GetSheetList()
	if i := slices.IndexFunc(all, func(name string) bool { return strings.EqualFold(name, wanted) }); i >= 0 && wanted != "" {
		return all[i], nil
	}
	if len(all) > maxSheets {
		return "", fmt.Errorf("has %d sheets; set problem.sheet to the name of one", len(all))
	}
	var filled []string
	hasData := errors.New("has data")
	for _, name := range all {
		if visible, err := w.GetSheetVisible(name); err != nil || !visible {
			continue
		}
		if err := w.scanSheet(name, nil, func(int, []string) error { return hasData }); errors.Is(err, hasData) {
			filled = append(filled, name)
		} else if err != nil {
			return "", err
		}
	}
	switch {
	case len(filled) == 0:
		return "", errors.New("has no visible sheet with data")
	case wanted != "":
		return "", fmt.Errorf("has no sheet %q; set problem.sheet: %s", wanted, kind.Or(filled))
	case len(filled) > 1:
		return "", fmt.Errorf("has data in several sheets; set problem.sheet: %s", kind.Or(filled))
	}
	return filled[0], nil
}

// scanSheet calls visit with each row that has cells.
func (w workbook) scanSheet(name string, merged []mergedRange, visit func(int, []string) error) (err error) {
	defer recoverCorruptFilePanic("xlsx", &err)
	rows, err := w.Rows(name)
	if err != nil {
		return corruptFileError("xlsx", err)
	}
	remaining, width, fillMerged := newCellBudget(w.size), 0, newMergedCellFiller(merged)
	for line := 1; rows.Next(); line++ {
		cells, err := rows.Columns()
		switch {
		case err != nil:
			return corruptFileError("xlsx", err)
		case line > excelize.TotalRows:
			return corruptFileError("xlsx", excelize.ErrMaxRows)
		case len(cells) == 0:
			continue
		}
		cells = fillMerged(line, cells)
		width = max(width, len(cells)) // shorter rows are padded
		if err := remaining.deductRowCells(cells, width); err != nil {
			return err
		}
		if err := visit(line, cells); err != nil {
			return err
		}
	}
	if err := rows.Error(); err != nil {
		return corruptFileError("xlsx", err)
	}
	return nil
}
