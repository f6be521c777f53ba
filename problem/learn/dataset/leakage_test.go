package dataset

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func makeTable(header string, rows int, row func(i int) string) string {
	lines := []string{header}
	for i := range rows {
		lines = append(lines, row(i))
	}
	return strings.Join(lines, "\n") + "\n"
}

func writeTables(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte(content), 0o666)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestHeldOutTablesAreNotTrainedOn(t *testing.T) {
	for _, c := range []struct {
		files                  string
		train, test, unchecked int // tables
	}{
		{"train.csv validation.csv test.csv", 1, 1, 2},
		{"train.csv dev.csv", 1, 0, 2},
		{"Train.csv Test.csv", 1, 1, 2},
		{"TRAIN_a.csv TEST_a.csv VAL_a.csv", 1, 1, 3},
		{"osloTrain.csv osloValid.csv bern-training.csv bern-testing.csv", 2, 1, 3},
		{"oslo.csv bern.csv oslo_val.csv", 2, 0, 3},
		{"val-de-marne.csv valencia.csv devon.csv latest.csv", 4, 0, 4},
	} {
		files := map[string]string{}
		for n, name := range strings.Fields(c.files) {
			files[name] = makeTable("a,label", 4, func(i int) string { return fmt.Sprintf("%d.5,%d", 10*n+i, i%2) })
		}
		name := "csv:" + writeTables(t, files)
		set, err := Open(name, Options{})
		if err != nil {
			t.Fatalf("%s: %v", c.files, err)
		}
		if set.Train.Len() != 4*c.train || (set.Test == nil) != (c.test == 0) || set.Test != nil && set.Test.Len() != 4*c.test {
			t.Errorf("%s: %d training rows, test %v", c.files, set.Train.Len(), set.Test)
		}
		if told := strings.Contains(fmt.Sprint(set.Notes), "held-out"); told != (c.train+c.test < len(files)) {
			t.Errorf("%s: notes %q", c.files, set.Notes)
		}
		if set, err = Open(name, Options{Unchecked: true}); err != nil || set.Train.Len() != 4*c.unchecked {
			t.Errorf("%s as in 0.2.0: %v, %v", c.files, set, err)
		}
	}
}

func TestOneHotLabelsAreNotFeatures(t *testing.T) {
	oneHot := func(i int) string { return []string{"1,0,0", "0,1,0", "0,0,1"}[i%3] }
	for _, c := range []struct {
		header string
		row    func(i int) string
		want   []string
	}{
		{"x,male,cat,dog,bird", func(i int) string { return fmt.Sprintf("%d.5,%d,%s", i, i%2, oneHot(i)) }, []string{"x", "male"}},
		{"mel,nv,bcc,x,target", func(i int) string { return fmt.Sprintf("%s,%d.5,%d", oneHot(i), i, i%3) }, []string{"x"}},
		{ // a category that tells something about the class is a feature
			"red,green,blue,x,target", func(i int) string { return fmt.Sprintf("%s,%d.5,%d", oneHot(i), i, min(i%3, 1)) },
			[]string{"red", "green", "blue", "x"},
		},
	} {
		dir := writeTables(t, map[string]string{"t.csv": makeTable(c.header, 30, c.row)})
		set, err := Open("csv:"+filepath.Join(dir, "t.csv"), Options{})
		if err != nil {
			t.Fatalf("%s: %v", c.header, err)
		}
		if !slices.Equal(set.Preprocessing.Columns, c.want) {
			t.Errorf("%s: learns from %v, want %v", c.header, set.Preprocessing.Columns, c.want)
		}
	}
}

func TestSuspiciousTablesGetANote(t *testing.T) {
	table := func(rows, from, values, classes int) string {
		return makeTable("a,label", rows, func(i int) string { return fmt.Sprintf("%d.5,%d", (from+i)%values, i%classes) })
	}
	for _, c := range []struct{ name, train, test, note string }{
		{"a measured label", table(400, 0, 1000, 150), table(2, 500, 1000, 2), "set problem.task: classification"},
		{"many classes with enough rows", table(1000, 0, 2000, 50), table(2, 1500, 2000, 2), ""},
		{"test rows among the training rows", table(100, 0, 1000, 2), table(20, 90, 1000, 2), "10 of 20 test rows are also training rows"},
		{"few different rows", table(100, 0, 5, 2), table(20, 0, 5, 2), ""},
	} {
		set, err := Open("csv:"+writeTables(t, map[string]string{"train.csv": c.train, "test.csv": c.test}), Options{})
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if notes := strings.Join(set.Notes, "; "); !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: got %q, want %q", c.name, notes, c.note)
		}
	}
}

func TestForeignFormatsAreNamed(t *testing.T) {
	for _, c := range [][3]string{
		{"t.csv", "PAR1\x15\x04\"\x00,\x15", "not a valid Parquet file"},
		{"t.xlsx", "PK\x03\x04\x14\x00", "not a valid xlsx file"},
		{"t.xlsx", "\xd0\xcf\x11\xe0\xa1\xb1", "password"},
		{"t.ods", "PK\x03\x04\x14\x00", "spreadsheet"},
		{"t.feather", "ARROW1\x00\x00", "read_feather"},
		{"t.pkl", "\x80\x04\x95", "pickle"},
		{"t.png", "\x89PNG\r\n", "images in a trainer"},
		{"t.dat", "PK\x03\x04\x14\x00", "zip"},
		{"t.txt", "% a\n@RELATION r\n@attribute a numeric\n@data\n1\n", "ARFF"},
		{"t.json", `{"users": ["u0"], "user_data": {}}`, "LEAF"},
		{"t.json", `{"a": {"0": 1.5, "1": 2}, "label": {"0": 0, "1": 1}}`, "pandas.read_json"},
		{"t.csv", "a,b,label\n1,2,0\n3,x\"y,1\n4,5,0\n", "line 3"},
	} {
		_, err := Open("csv:"+filepath.Join(writeTables(t, map[string]string{c[0]: c[1]}), c[0]), Options{})
		if err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q: got %v, want an error with %s", c[1], err, c[2])
		}
	}
}

// A name that all tables share, or that is one department among others, marks no held-out data.
func TestHeldOutNamesMustSetTablesApart(t *testing.T) {
	for names, trainedIn030 := range map[string]int{"oslo_stress_test bern_stress_test": 0, "sales dev ops hr": 3} {
		files := map[string]string{}
		for n, name := range strings.Fields(names) {
			files[name+".csv"] = makeTable("a,label", 4, func(i int) string { return fmt.Sprintf("%d.5,%d", 10*n+i, i%2) })
		}
		name := "csv:" + writeTables(t, files)
		if set, err := Open(name, Options{FileOwners: len(files)}); err != nil || set.Train.Len() != 4*len(files) || set.Test != nil {
			t.Errorf("%s: %v, %v", names, set, err)
		}
		set, err := Open(name, Options{HoldsOutByWord: true})
		if (err != nil) != (trainedIn030 == 0) || err == nil && set.Train.Len() != 4*trainedIn030 {
			t.Errorf("%s as in 0.3.0: %v, %v", names, set, err)
		}
	}
}

func TestAColumnNamedForClassesHoldsClasses(t *testing.T) {
	for i, column := range []string{"days", "target", "class", "Species", "class_id", "label"} {
		wantClasses := i >= 2
		table := makeTable("a,"+column, 240, func(i int) string { return fmt.Sprintf("%d.5,%d", i, i%(33+i%5)) })
		name := "csv:" + writeTables(t, map[string]string{"t.csv": table})
		if set, err := Open(name, Options{Label: column}); err != nil || set.IsRegression() == wantClasses {
			t.Errorf("%s: the wrong task, or %v", column, err)
		}
		if set, err := Open(name, Options{Label: column, IgnoresClassNames: true}); err != nil || !set.IsRegression() {
			t.Errorf("%s as in 0.3.0: no regression, or %v", column, err)
		}
	}
}

// Release 0.3.0 read all these labels for regression, and 0.4.0 as classes.
func TestTheEndOfANameMakesNoClassesOfCounts(t *testing.T) {
	codes, counts := func(i int) int { return i % (33 + i%5) }, func(i int) int { return 20 + i%(33+i%5) }
	for _, c := range []struct {
		column      string
		label       func(int) int
		testLabel   string
		wantClasses bool
	}{
		{"n_species", counts, "", false},
		{"n_species", codes, "", false},
		{"missed_classes", codes, "", false},
		{"minutes_in_class", counts, "", false},
		{"class", counts, "99", false},
		{"class", counts, "20", true},
		{"product_category", codes, "", true},
	} {
		header := "a," + c.column
		files := map[string]string{"train.csv": makeTable(header, 240, func(i int) string { return fmt.Sprintf("%d.5,%d", i, c.label(i)) })}
		if c.testLabel != "" {
			files["test.csv"] = header + "\n0.25," + c.testLabel + "\n"
		}
		name := "csv:" + writeTables(t, files)
		if set, err := Open(name, Options{Label: c.column}); err != nil || set.IsRegression() == c.wantClasses {
			t.Errorf("%s: the wrong task, or %v", c.column, err)
		}
		if set, err := Open(name, Options{Label: c.column, GuessesFreely: true}); err == nil && set.IsRegression() {
			t.Errorf("%s: a run that 0.4.0 began changes its task", c.column)
		}
	}
}

func TestALoneDevTableIsHeldOutOrAsked(t *testing.T) {
	for _, c := range []struct {
		files  string
		opt    Options
		tables int // 0 if the run must ask
	}{
		{"part1.csv part2.csv dev.csv", Options{}, 2},
		{"oslo.csv bern.csv dev.csv", Options{FileOwners: 2}, 2},
		{"sales.csv ops.csv dev.csv", Options{FileOwners: 3}, 3},
		{"sales.csv ops.csv dev.csv", Options{}, 0},
		{"sales.csv ops.csv development.csv", Options{}, 3},
		{"sales.csv ops.csv validation.csv", Options{}, 2},
		{"sales.csv ops.csv dev.csv", Options{HoldsOutByWord: true, GuessesFreely: true}, 2},
		{"part1.csv part2.csv dev.csv", Options{GuessesFreely: true}, 3},
	} {
		files := map[string]string{}
		for n, name := range strings.Fields(c.files) {
			files[name] = makeTable("a,label", 4, func(i int) string { return fmt.Sprintf("%d.5,%d", 10*n+i, i%2) })
		}
		set, err := Open("csv:"+writeTables(t, files), c.opt)
		if c.tables == 0 && !strings.Contains(fmt.Sprint(err), "dev.csv may be") ||
			c.tables > 0 && (err != nil || set.Train.Len() != 4*c.tables) {
			t.Errorf("%s with %+v: %v, %v", c.files, c.opt, set, err)
		}
	}
}
