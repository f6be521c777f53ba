package dataset

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go"
)

// A pattern keeps the features that it had in release 0.3.0, a folder those of 0.4.0, and the start
// model of either release decides how its columns are read.
func TestParquetFeatures(t *testing.T) {
	type row struct {
		Stage string  `parquet:"stage"`
		Age   float64 `parquet:"age"`
		Label int     `parquet:"label"`
	}
	dir := t.TempDir()
	for _, year := range []string{"year=2023", "year=2024"} {
		var rows []row
		for i := range 40 {
			rows = append(rows, row{fmt.Sprint(1 + i%2), float64(i) + 0.5, i / 20})
		}
		if err := os.Mkdir(filepath.Join(dir, year), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := parquet.WriteFile(filepath.Join(dir, year, "part.parquet"), rows); err != nil {
			t.Fatal(err)
		}
	}
	pattern := filepath.Join(dir, "*", "*.parquet")
	for _, c := range []struct {
		path string
		opt  Options
		want []string
	}{
		{pattern, Options{}, []string{"stage", "age"}},
		{dir, Options{}, []string{"year", "stage", "age"}},
		{pattern, Options{GuessesFreely: true}, []string{"year", "stage", "age"}},
		{pattern, Options{StartColumns: []string{"year", "stage", "age"}}, []string{"year", "stage", "age"}},
		{pattern, Options{Categories: Columns}, []string{"stage_1", "stage_2", "age"}},
		{pattern, Options{Categories: Columns, StartColumns: []string{"stage", "age"}}, []string{"stage", "age"}},
	} {
		set, err := Open("parquet:"+c.path, c.opt)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(set.Preprocessing.Columns, c.want) {
			t.Errorf("%s with %+v: the features are %q", c.path, c.opt, set.Preprocessing.Columns)
		}
	}
}
