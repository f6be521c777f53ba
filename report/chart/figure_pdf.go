package chart

import (
	"bytes"
	"strings"
	"time"
	"unicode"

	"codeberg.org/go-fonts/liberation/liberationsansregular"
	"codeberg.org/go-pdf/fpdf"
)

// EncodePDF returns the figure as a PDF file with its font embedded, as publishers require. The font
// has Latin, Greek and Cyrillic letters.
func (f Figure) EncodePDF() ([]byte, error) {
	pdf := fpdf.NewCustom(&fpdf.InitType{UnitStr: "pt", Size: fpdf.SizeType{Wd: figureWidth, Ht: f.measureHeight()}})
	pdf.SetCatalogSort(true) // with the fixed dates, the same figure gives the same bytes
	pdf.SetCreationDate(time.Unix(0, 0).UTC())
	pdf.SetModificationDate(time.Unix(0, 0).UTC())
	setPDFFont(pdf)
	pdf.AddPage()
	pdf.SetLineJoinStyle("round")
	f.drawOn(pdfSurface{pdf})
	var out bytes.Buffer
	err := pdf.Output(&out)
	return out.Bytes(), err
}

func setPDFFont(pdf *fpdf.Fpdf) {
	pdf.AddUTF8FontFromBytes("sans", "", bytes.Clone(liberationsansregular.TTF)) // the library writes to its argument
	pdf.SetFont("sans", "", figureFontSize)
}

// maxPDFRune is the last character that the library handles: it indexes its tables by 16 bits.
const maxPDFRune = 0xffff

// ListMissingPDFGlyphs returns the characters of a text that the font of EncodePDF lacks.
func ListMissingPDFGlyphs(text string) string {
	pdf := fpdf.NewCustom(&fpdf.InitType{})
	setPDFFont(pdf)
	// The library tells a missing character only by its width, which a few letters share.
	missingWidth := pdf.GetStringSymbolWidth("\u4e00")
	return strings.Map(func(r rune) rune {
		isCovered := unicode.In(r, unicode.Latin, unicode.Greek, unicode.Cyrillic)
		if r > maxPDFRune || pdf.GetStringSymbolWidth(string(r)) == missingWidth && !isCovered {
			return r
		}
		return -1
	}, text)
}

// pdfSurface implements surface.
type pdfSurface struct{ pdf *fpdf.Fpdf }

func (s pdfSurface) tracePath(points []point) {
	s.pdf.MoveTo(points[0].x, points[0].y)
	for _, p := range points[1:] {
		s.pdf.LineTo(p.x, p.y)
	}
}

func (s pdfSurface) strokePath(points []point, with pen) {
	s.pdf.SetDrawColor(with.color.red, with.color.green, with.color.blue)
	s.pdf.SetLineWidth(with.width)
	s.pdf.SetDashPattern(with.dashes, 0)
	s.tracePath(points)
	s.pdf.DrawPath("D")
}

func (s pdfSurface) fillPolygon(points []point, color rgb, opacity float64) {
	s.pdf.SetFillColor(color.red, color.green, color.blue)
	s.pdf.SetAlpha(opacity, "Normal")
	s.tracePath(points)
	s.pdf.DrawPath("F")
	s.pdf.SetAlpha(1, "Normal")
}

func (s pdfSurface) writeCaption(c caption) {
	text := strings.Map(func(r rune) rune {
		if r > maxPDFRune {
			return '?'
		}
		return r
	}, c.text)
	s.pdf.SetFontSize(c.size)
	s.pdf.SetFillColor(black.red, black.green, black.blue)
	s.pdf.TransformBegin()
	if c.isVertical {
		s.pdf.TransformRotate(90, c.at.x, c.at.y)
	}
	s.pdf.Text(c.at.x-c.anchor*s.pdf.GetStringWidth(text), c.at.y, text)
	s.pdf.TransformEnd()
}
