package dataset

import (
	"bytes"
	"io"
	"math"

	"weir/internal/bom"
)

// readLegacyText decodes a text file as release 0.1.0 did, without guessing its encoding.
func readLegacyText(path string, decode func(io.Reader) error) error {
	return readFile(path, func(r io.Reader, _ int64) error { return decode(bom.Reader(r)) })
}

// readLegacyTextSet reads a text data set as release 0.1.0 did: every byte is a symbol, and a line
// of spaces does not end a paragraph.
func readLegacyTextSet(path string, context int) (*Set, error) {
	var text []byte
	err := readLegacyText(path, func(r io.Reader) error {
		raw, err := io.ReadAll(io.LimitReader(r, math.MaxInt32+1))
		raw = bytes.ReplaceAll(raw, []byte("\r\n"), []byte("\n"))
		if err != nil {
			return err
		}
		for _, b := range raw {
			text = append(text, string(rune(b))...)
		}
		return checkTextLength(raw, context)
	})
	if err != nil {
		return nil, err
	}
	return newTextSet(text, splitSpeakers(text, ""), context)
}
