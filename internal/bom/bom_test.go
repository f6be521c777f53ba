package bom

import (
	"io"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestReader(t *testing.T) {
	for text, want := range map[string]string{
		"\xef\xbb\xbfa: ä":                  "a: ä",
		"\xff\xfea\x00:\x00 \x00\xe4\x00":   "a: ä", // UTF-16, as Notepad and PowerShell write it
		"\xfe\xff\x00a\x00:\x00 \x00\xe4":   "a: ä",
		"a: \xe4 \xef\xbb\xbf":              "a: \xe4 \xef\xbb\xbf", // without a mark: any bytes
		"":                                  "",
		"\xef\xbb\xbf":                      "",
		strings.Repeat("0123456789", 10000): strings.Repeat("0123456789", 10000),
	} {
		got, err := io.ReadAll(Reader(strings.NewReader(text)))
		if err != nil || string(got) != want {
			t.Errorf("%.20q: %.20q %v, want %.20q", text, got, err, want)
		}
	}
}

func TestText(t *testing.T) {
	long := strings.Repeat("0123456789", 1000)
	for text, want := range map[string]string{
		"\xef\xbb\xbfa: ä":                "a: ä",
		"\xff\xfea\x00:\x00 \x00\xe4\x00": "a: ä",
		"f\xfcr \x80 5":                   "für € 5",
		"für":                             "für",
		long + "ü" + long:                 long + "ü" + long,
		long[:4095] + "ü" + long:          long[:4095] + "ü" + long, // across the border of a buffer
		long[:4095] + "\xfc" + long:       long[:4095] + "ü" + long,
		"end\xc3":                         "endÃ",
	} {
		r := NewText(strings.NewReader(text))
		got, err := io.ReadAll(r)
		foreign := text[0] != 0xff && !utf8.ValidString(text)
		if err != nil || string(got) != want || r.UsedWindows1252() != foreign {
			t.Errorf("%.20q: %.20q %v, foreign %v; want %.20q", text, got, err, r.UsedWindows1252(), want)
		}
	}
}
