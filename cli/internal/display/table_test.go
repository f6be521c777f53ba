package display

import (
	"strings"
	"testing"
)

// A table that is too wide is turned, and then written run by run. Where there is no terminal, it
// always has the first form.
func TestTablesFitTheTerminal(t *testing.T) {
	rows := [][]string{{"CONFIG", "BYTES UP", "VERSIONS", "BIAS"}, {"fedavg", "12 kB", "7", "0.2"}, {"fedbuff", "3 kB", "90", "0.1"}}
	wide, turned, narrow := FormatAligned(rows), FormatAligned(Transpose(rows)), FormatRowsAsLists(rows)
	if want := "CONFIG    fedavg  fedbuff\nBYTES UP  12 kB   3 kB\nVERSIONS  7       90\nBIAS      0.2     0.1\n"; turned != want {
		t.Errorf("turned:\n%s", turned)
	}
	if want := "fedavg\n  BYTES UP  12 kB\n  VERSIONS  7\n  BIAS      0.2\n"; !strings.HasPrefix(narrow, want) {
		t.Errorf("one by one:\n%s", narrow)
	}
	for width, want := range map[int]string{0: wide, 80: wide, 33: wide, 32: turned, 25: turned, 24: narrow, 5: narrow} {
		if got := ChooseTableLayout(width, wide, turned, narrow); got != want {
			t.Errorf("%d columns:\n%s", width, got)
		}
	}
}
