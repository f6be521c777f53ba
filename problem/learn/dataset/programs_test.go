package dataset

import (
	"path/filepath"
	"testing"
)

// Ten rows as pandas, NumPy, R, LibreOffice, Excel, databases, Kaggle and UCI write them are one
// data set, as text and in the other file formats.
//
// The files of Excel, PostgreSQL and MySQL follow their documentation; the others were
// written by these programs.
func TestProgramsWriteTheSameTable(t *testing.T) {
	files, err := filepath.Glob("testdata/programs/*")
	if err != nil || len(files) < 20 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	const want = "39bc330f0403a724b367bad49cbbe85c"
	for _, file := range files {
		set, err := Open("csv:"+file, Options{Categories: Columns})
		if err != nil {
			t.Error(err)
		} else if got := set.Digest(); got != want {
			t.Errorf("%s: digest %s, want %s: %+v", file, got, want, set.Columns)
		}
	}
}
