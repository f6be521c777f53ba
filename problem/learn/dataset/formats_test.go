package dataset

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestJSONEqualsCSV(t *testing.T) {
	want, err := openTable(t, "a,b.c,x_0,x_1,label\n1.5,True,1,2,no\n,False,3,4,yes\n2.5,True,,1e3,no\n", Options{Missing: Mean})
	if err != nil {
		t.Fatal(err)
	}
	records := []string{
		`{"a": 1.5, "b": {"c": true}, "x": [1, 2], "label": "no"}`,
		`{"label": "yes", "x": [3, 4], "b": {"c": false}}`,
		`{"a": "2.5", "b": {"c": true}, "x": [NaN, 1e3], "label": "no"}`,
	}
	for _, text := range []string{
		strings.Join(records, "\n"),
		"\ufeff" + strings.Join(records, "\r\n\r\n") + "\r\n",
		"[\n" + strings.ReplaceAll(strings.Join(records, ",\n"), ", ", ",\n  ") + "\n]\n",
	} {
		if got, err := openTable(t, text, Options{Missing: Mean}); err != nil || got.Digest() != want.Digest() {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	if set, err := openTable(t, strings.Join(records, "\n"), Options{Unchecked: true}); err == nil {
		t.Errorf("a run of 0.2.0 read JSON: %+v", set)
	}
}

func TestDamagedJSON(t *testing.T) {
	const good = `{"a": 1, "label": 0}` + "\n"
	for text, want := range map[string]string{
		good + good + `{"a": 1, "lab`:               "line 3: is not valid JSON",
		good + `{"a": 1, "a": 2}`:                   "line 2: is not valid JSON: duplicate",
		good + `{"a.b": 1, "a": {"b": 2}}`:          "two values for the column a.b",
		good + "// a comment\n" + good:              "line 2: is not valid JSON",
		good + "[1, 2]\n":                           "line 2: must be a record",
		good + "\n" + `{"a": null, "label": 1}`:     "line 3, column a",
		"[" + good + "," + good:                     "is not valid JSON",
		good + strings.Repeat(`{"a":`, 5000):        "longer than 1024 bytes",
		`{"user_data": {"u": {"x": ["to be"]}}}`:    "need a trainer",
		`{"user_data": {"u": {"x": [1], "y": []}}}`: "1 samples in x, but 0 labels",

		`{"user_data": {"u": {"x": [[1, 2], [3]], "y": [0, 1]}}}`: "a sample of 1 values: must be 2",
	} {
		if _, err := openTable(t, text, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %s", text, err, want)
		}
	}
}

func TestUsersOfLEAFAreClients(t *testing.T) {
	leaf := func(a, b string, from int) string {
		return fmt.Sprintf(`{"users": [%[1]q, %[2]q], "num_samples": [2, 1], "user_data": {
			%[1]q: {"y": [0, 1], "x": [[%[3]d, 2], [2, 1]]}, %[2]q: {"x": [[0.5, %[3]d]], "y": [1]}}}`, a, b, from)
	}
	dir := writeTables(t, map[string]string{
		"train/all_data_0_train_9.json": leaf("f0", "f1", 1),
		"test/all_data_0_test_9.json":   strings.ReplaceAll(leaf("f0", "f1", 5), "2, 1]]", "7, 7]]"),
		"train/all_data_1_train_9.json": leaf("f2", "f3", 3), "all_data/all_data_0.json": leaf("f0", "f1", 1),
	})
	set, err := Open(DetectTableFormat(dir)+":"+dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(set.Owners, set.Preprocessing.Columns, set.Test.Len())
	if got != "[{f0 [0 1]} {f1 [2]} {f2 [3 4]} {f3 [5]}] [x_0 x_1] 3" {
		t.Errorf("read %s", got)
	}
	if files := Name("leaf:" + dir).Files(); !slices.Contains(files, filepath.Join(dir, "test", "all_data_0_test_9.json")) {
		t.Errorf("the test file is not among %v", files)
	}
	if _, err := Open("csv:"+dir, Options{}); err == nil || !strings.Contains(err.Error(), "use leaf:"+dir) {
		t.Errorf("as csv: %v", err)
	}
}

func TestSimilarCategoriesGetANote(t *testing.T) {
	set, err := openTable(t, "city,label\nBern,0\nOslo,1\nbern,1\n", Options{Categories: Columns})
	if err != nil || !slices.Equal(set.Notes, []string{`column city has "Bern" and "bern" as separate categories`}) {
		t.Errorf("read %+v, %v", set, err)
	}
}

func TestImageFolderIsNamed(t *testing.T) {
	dir := writeTables(t, map[string]string{"cat/1.JPG": "x", "dog/1.JPG": "x"})
	if _, err := Open("csv:"+dir, Options{}); err == nil || !strings.Contains(err.Error(), "image folder: load images in a trainer") {
		t.Errorf("got %v", err)
	}
}

func TestOneTableFindsItsTestTable(t *testing.T) {
	for train, test := range map[string]string{"Train.csv": "Test.csv", "TRAIN_a.csv": "test_a.CSV", "myTraining.csv": "myTest.csv"} {
		dir := writeTables(t, map[string]string{train: "a,label\n1,0\n2,1\n", test: "a,label\n3,0\n", "Test_b.csv": "a,label\n4,0\n5,0\n"})
		train, test = filepath.Join(dir, train), filepath.Join(dir, test)
		if set, err := Open("csv:"+train, Options{}); err != nil || set.Test == nil || set.Test.Len() != 1 {
			t.Errorf("%s: %+v, %v", train, set, err)
		}
		set, err := Open("csv:"+train, Options{Unchecked: true})
		if err != nil || set.Test != nil || !IsNewTestFile(test, []string{train}) {
			t.Errorf("%s as in 0.2.0: %+v, %v", train, set, err)
		}
		if set, err := Open("csv:"+train+", csv:"+test, Options{}); err != nil || set.Test != nil || set.Train.Len() != 3 {
			t.Errorf("%s, listed with its test table: %+v, %v", train, set, err)
		}
		if files := Name("csv:" + train).Files(); !slices.Contains(files, test) {
			t.Errorf("%s is not among %v", test, files)
		}
	}
}

func TestExcludedColumns(t *testing.T) {
	const text = "age,lab_a,Lab_b,class,sick,remark\n1,\"1,5\",?,1,no,a\n2,2.5,x,2,yes,\n3,3,4,3,no,c\n"
	for _, c := range []struct {
		opt  Options
		want string
	}{
		{Options{Exclude: []string{"lab_*", "class", "remark"}}, "[age] sick"},
		{Options{Exclude: []string{"*a*b*", "s*", "remark"}, Label: "sick"}, "[age class] sick"},
		{Options{Exclude: []string{"lab"}}, `has no column "lab", which problem.exclude names`},
		{Options{Exclude: []string{"*"}}, "leaves 0 of its 6 columns"},
	} {
		set, err := openTable(t, text, c.opt)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(set.Preprocessing.Columns, " ", set.Column)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%v: got %s, want %s", c.opt.Exclude, got, c.want)
		}
	}
	if _, err := Open("synthetic", Options{Exclude: []string{"a"}}); err == nil || !strings.Contains(err.Error(), "problem.exclude") {
		t.Errorf("not a table: %v", err)
	}
}
