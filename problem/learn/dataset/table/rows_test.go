package table

import (
	"fmt"
	"strings"
	"testing"
)

func TestSheetWithHeadingsAndTotal(t *testing.T) {
	const sheet = "|Exported: 2024-05-01\n|Rows:|3\n\n|age|crp|label\n|50|1.5|no\n|60|2.125\n|70|3|yes\n|Total|6.625"
	got, err := ReadSheet(func(visit func(int, []string) error) error {
		for i, row := range strings.Split(sheet, "\n") {
			if err := visit(i+1, strings.Split(row, "|")); err != nil {
				return err
			}
		}
		return nil
	}, func(*Layout) ([]int, error) { return nil, nil })
	if err != nil {
		t.Fatal(err)
	}
	const want = "[age crp label] 3 [60 2.125 NaN] 6 [left out 2 lines above the table left out 1 line below the table (Total)]"
	if text := fmt.Sprint(got.Names, got.Rows, got.Row(1), got.Columns[2].Gap.Line, got.Notes); text != want {
		t.Errorf("got %s, want %s", text, want)
	}
}
