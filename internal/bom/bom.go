// Package bom decodes text files to UTF-8. It detects the encoding by the byte order mark (BOM),
// and can fall back to Windows-1252 for files without one.
package bom

import (
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Reader returns the text of r in UTF-8 without a byte order mark. Windows programs often write a
// BOM, and sometimes UTF-16. Text without a BOM is passed through unchanged.
func Reader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Text is like Reader, for user-supplied files. Bytes that are not valid UTF-8 are decoded as
// Windows-1252, the encoding of Excel's plain CSV.
type Text struct {
	io.Reader
	fallback windows1252Fallback
}

// NewText returns a reader that decodes r to UTF-8.
func NewText(r io.Reader) *Text {
	t := new(Text)
	t.Reader = transform.NewReader(r, unicode.BOMOverride(&t.fallback))
	return t
}

// UsedWindows1252 reports whether any of the text read so far was Windows-1252.
func (t *Text) UsedWindows1252() bool { return t.fallback.used }

// windows1252Fallback passes valid UTF-8 through, and decodes all other bytes as Windows-1252.
type windows1252Fallback struct {
	transform.NopResetter
	used bool
}

// Transform implements transform.Transformer.
func (w *windows1252Fallback) Transform(dst, src []byte, atEOF bool) (to, from int, err error) {
	if n := min(len(dst), len(src)); utf8.Valid(src[:n]) { // fast path: almost all input is valid UTF-8
		copy(dst, src[:n])
		if n < len(src) {
			err = transform.ErrShortDst
		}
		return n, n, err
	}
	for from < len(src) {
		if !atEOF && !utf8.FullRune(src[from:]) {
			return to, from, transform.ErrShortSrc
		}
		r, size := utf8.DecodeRune(src[from:])
		invalidUTF8 := r == utf8.RuneError && size == 1
		if invalidUTF8 {
			r = charmap.Windows1252.DecodeByte(src[from])
		}
		if utf8.RuneLen(r) > len(dst)-to {
			return to, from, transform.ErrShortDst
		}
		w.used = w.used || invalidUTF8
		to += utf8.EncodeRune(dst[to:], r)
		from += size
	}
	return to, from, nil
}
