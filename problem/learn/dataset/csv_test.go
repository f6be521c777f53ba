package dataset

import (
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/problem"
)

func TestReadCSV(t *testing.T) {
	// Two features, 1 2 3 and 10 20 60, and the classes 0 1 0.
	for name, text := range map[string]string{
		"header, words":            "length,width,species\n1,10,ant\n2,20,bee\n3,60,ant\n",
		"no header":                "1,10,-1\n2,20,1\n3,60,-1\n",
		"tabs, a label first":      "Label\ta\tb\n3\t1\t10\n4.0\t2\t20\n3\t3\t60\n",
		"semicolons, decimal ones": "a;b;c\r\n1,0;10;x\r\n2,0;20;y\r\n3,0;60;x\r\n",
		"of pandas":                ",a,b,label\n0,1,10,False\n1,2,20,True\n2,3,60,False\n",
		"spaces, a mark, quotes":   "\ufeffa, b, class\n1, 10, x\n2, 20, y\n3, 60, x",
	} {
		dir := folder(t, map[string][]byte{"set.csv.gz": []byte(text)})
		set, err := Open("csv:"+filepath.Join(dir, "set.csv"), Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if set.Features != 2 || set.Classes != 2 || set.Train.Len() != 3 || set.Test != nil {
			t.Errorf("%s: read %+v", name, set)
			continue
		}
		x := make([]float32, 2)
		for i, want := range []float64{-1.224745, 0, 1.224745} {
			set.Train.Read(x, i)
			if math.Abs(float64(x[0])-want) > 1e-6 || set.Train.Label(i) != i%2 {
				t.Errorf("%s: sample %d is %v of class %d", name, i, x, set.Train.Label(i))
			}
		}
	}
}

// The test part is standardised by the training part, and has its classes. Its columns may have
// another order.
func TestCSVTestPart(t *testing.T) {
	dir := folder(t, map[string][]byte{
		"my_train.csv": []byte("a,same,label\n1,7,x\n3,7,y\n"),
		"my_test.csv":  []byte("label,same,a\ny,8,5\n"),
	})
	set, err := Open("csv:"+filepath.Join(dir, "my_train.csv"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	x := make([]float32, 2)
	if set.Test.Read(x, 0); !slices.Equal(x, []float32{3, 0}) || set.Test.Label(0) != 1 {
		t.Errorf("the test sample is %v of class %d", x, set.Test.Label(0))
	}
	want := problem.Preprocessing{
		Columns: []string{"a", "same"}, Mean: []float64{2, 7}, Scale: []float64{1, 0},
		Classes: []string{"x", "y"},
	}
	if !reflect.DeepEqual(set.Preprocessing, want) {
		t.Errorf("for others to use: got %v, want %v", set.Preprocessing, want)
	}
}

// The column client says whose the rows are, and is no feature. Rows keep their order, since a
// partition file counts them.
func TestCSVOwners(t *testing.T) {
	dir := folder(t, map[string][]byte{
		"train.csv": []byte("a,b,sick,Client\n1,2,no,Oslo\n2,3,yes,7\n3,1,no,\n4,1,no,Oslo\n"),
		"test.csv":  []byte("client,a,b,sick\nBern,5,1,yes\n"),
	})
	set, err := Open("csv:"+filepath.Join(dir, "train.csv"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := []Owner{{"Oslo", []int32{0, 3}}, {"7", []int32{1}}}
	if set.Features != 2 || set.Column != "sick" || set.Train.Label(1) != 1 || set.Test.Len() != 1 || !reflect.DeepEqual(set.Owners, want) {
		t.Errorf("read %+v, want the owners %v", set, want)
	}
}

func TestDamagedCSV(t *testing.T) {
	for text, want := range map[string]string{
		"a,b,c\n1,2,x\n1,?,y":   `DIR: line 3, column b: "?": missing value; set problem.missing: drop (skip such rows) or mean (impute the column mean)`,
		"a,b,c\n1,2,x\n1,2,":    `DIR: line 3, column c: "": missing label; set problem.missing: drop (skip such rows)`,
		"a,b,c\n1,2,x\n1,y":     `DIR: line 3: has 2 columns: must be 3, as in most lines`,
		"a,price\n1,2.5\n2,2.5": `DIR: the target is constant, or its values are too large (column price; set problem.label to use another column)`,
		"client\n1\n":           `DIR: has one column: must have several, separated by commas, semicolons, tabs or spaces`,
		"":                      `has no training samples`,
		"age,crp,species\n":     `has no training samples`,
	} {
		expect(t, "csv:", filepath.Join(folder(t, map[string][]byte{"set.csv": []byte(text)}), "set.csv"), want)
	}
}

// Kaggle gives a test.csv without labels.
func TestCSVTestPartWithoutLabels(t *testing.T) {
	dir := folder(t, map[string][]byte{"train.csv": []byte("a,b,label\n1,1,2\n2,1,3"), "test.csv": []byte("a,b\n5,1\n")})
	set, err := Open("csv:"+filepath.Join(dir, "train.csv"), Options{})
	if err != nil || set.Test != nil || !slices.Equal(set.Notes, []string{"test.csv has no labels, so it is not used as test data"}) {
		t.Errorf("read %+v, %v", set, err)
	}
}

// sample returns the features of a training sample, rounded to thousandths.
func sample(s *Set, i int) []float32 {
	x := make([]float32, s.Features)
	s.Train.Read(x, i)
	for j := range x {
		x[j] = float32(math.Round(float64(x[j])*1000) / 1000)
	}
	return x
}

// openTable opens a table with the given text.
func openTable(t *testing.T, text string, opt Options) (*Set, error) {
	t.Helper()
	return Open("csv:"+filepath.Join(folder(t, map[string][]byte{"set.csv": []byte(text)}), "set.csv"), opt)
}

func TestMissingValuesAndWords(t *testing.T) {
	const text = "Id,size,colour,note,state\n1,1,red,a,ill\n2,3,,a,well\n3,?,blue,a,ill\n4,5,red,a,\n5,3,blue,a,well\n"
	for _, c := range []struct {
		opt     Options
		columns []string
		rows    int
	}{
		{Options{Missing: Drop, Categories: Columns}, []string{"size", "colour_blue", "colour_red"}, 2},
		{Options{Missing: Mean, Categories: Columns}, []string{"size", "colour_blue", "colour_red"}, 4},
		{Options{Missing: Drop, Categories: Drop}, []string{"size"}, 3},
	} {
		set, err := openTable(t, text, c.opt)
		if err != nil {
			t.Errorf("%+v: %v", c.opt, err)
			continue
		}
		if !slices.Equal(set.Preprocessing.Columns, c.columns) || set.Train.Len() != c.rows || len(set.Notes) != 2 {
			t.Errorf("%+v: %d rows of %v, %q; want %d of %v", c.opt, set.Train.Len(), set.Preprocessing.Columns,
				set.Notes, c.rows, c.columns)
		}
		if c.opt.Missing == Mean && (sample(set, 1)[1] != 0 || sample(set, 2)[0] != 0) {
			t.Errorf("missing values are %v and %v, not the means", sample(set, 1), sample(set, 2))
		}
	}
}

// Where several columns may have the classes, the answer is asked for.
func TestWhichColumnHasTheClasses(t *testing.T) {
	rows := func(format string) (text string) {
		for i := range 20 {
			text += strings.NewReplacer("N", strconv.Itoa(20+i*i), "B", strconv.Itoa(i/2%2), "T", []string{"True", "False"}[i%2], "F",
				[]string{"False", "True"}[i%2]).Replace(format)
		}
		return text
	}
	for text, want := range map[string]string{
		"age,diagnosis,sex_f,sex_m\n" + rows("N,B,T,F\n"):      "",
		"age,ward,married\n" + rows("N,B,T\n"):                 "",
		"Survived,age,port\n" + rows("B,N,B\n"):                "",
		"survived,class,port\n" + rows("B,N,B\n"):              "",
		"age,ward,sick\n" + rows("N,B,B\n"):                    "sick",
		"age,smoker,sick\n" + rows("N,T,F\n"):                  "sick",
		"age,port,Outcome\n" + rows("N,B,B\n"):                 "Outcome",
		"bill,smoker,size\n" + rows("N,T,N\n"):                 "",
		"bill,smoker,quality\n" + rows("N,T,N\n"):              "quality",
		"bill,tip,price\n" + rows("N,N.5,1BB\n") + "1,2.5,7\n": "price",
		"bill,tip,year\n" + rows("N,N.5,N\n"):                  "",
		"age,sick,Remarks\n" + rows("N,B,ok\n"):                "sick",
	} {
		set, err := openTable(t, text, Options{})
		switch asks := err != nil && strings.Contains(err.Error(), "cannot detect the label column; set problem.label: "); {
		case asks != (want == ""), !asks && (err != nil || set.Column != want):
			t.Errorf("%.30q: %+v, %v; want column %q", text, set, err, want)
		}
	}
	set, err := openTable(t, "age,Diagnosis,sex\n1,a,0\n2,b,1\n3,a,1\n", Options{Label: "diagnosis"})
	if err != nil || set.Column != "Diagnosis" || set.Features != 2 {
		t.Errorf("%+v, %v", set, err)
	}
}

// Seconds since 1970 are standardised as they are. In float32 they would be equal.
func TestLargeNumbers(t *testing.T) {
	set, err := openTable(t, "time,label\n1700000001,a\n1700000002,b\n1700000003,a\n", Options{})
	if err != nil || sample(set, 0)[0] != -1.225 || sample(set, 1)[0] != 0 || sample(set, 2)[0] != 1.225 {
		t.Errorf("%v %v %v, %v", sample(set, 0), sample(set, 1), sample(set, 2), err)
	}
}

// Labels that differ only in how they are typed are one class, unless all do, or they are letters.
// Codes with zeros are not numbers.
func TestLabels(t *testing.T) {
	for text, want := range map[string][]string{
		"a,label\n1,ill\n2,well\n3,Ill\n4,ill\n5,ill.\n":                                  {"ill", "well"},
		"a,label\n1,01\n2,1\n3,01\n4,1\n":                                                 {"01", "1"},
		"a,label\n1,-0\n2,1.0\n3,0\n4,1\n":                                                {"0", "1"},
		"a,label\n1,A\n2,a\n3,A\n4,a\n":                                                   {"A", "a"},
		"a,label\n1,Yes\n2,yes\n3,no\n4,yes.\n5,NO\n6,no\n7,Yes\n":                        {"Yes", "no"},
		"a,label\n1,m\n2,M\n3,f\n4,f\n5,m\n":                                              {"f", "m"},
		"a,label\n1," + strings.Join(strings.Split("aAbBcCdDeEfFgGhHiIjJkK", ""), "\n1,"): strings.Split("ABCDEFGHIJKabcdefghijk", ""),
	} {
		if set, err := openTable(t, text, Options{}); err != nil || !slices.Equal(set.Preprocessing.Classes, want) {
			t.Errorf("%q: %+v, %v; want %q", text, set, err, want)
		}
	}
}

// Each client may have a table of its own.
func TestATableForEachClient(t *testing.T) {
	dir := folder(t, map[string][]byte{
		"oslo.csv": []byte("a,b,label\n1,2,x\n2,3,y\n"), "bern.csv": []byte("B;Label;A\n2,5;x;1,5\n"), "notes.md": []byte("#"),
	})
	list := Name("csv:oslo.csv, csv:bern.csv")
	list.Move(func(path string) string { return filepath.Join(dir, path) })
	for _, name := range []Name{Name("csv:" + dir), Name("csv:" + filepath.Join(dir, "*.csv")), list} {
		set, err := Open(string(name), Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		owners := map[string]int{}
		for _, o := range set.Owners {
			owners[o.Name] = len(o.Samples)
		}
		if set.Train.Len() != 3 || owners["oslo"] != 2 || owners["bern"] != 1 ||
			!slices.Equal(slices.Sorted(slices.Values(set.Preprocessing.Mean)), []float64{1.5, 2.5}) {
			t.Errorf("%s: owners %v, means %v", name, owners, set.Preprocessing.Mean)
		}
		if files := name.Files(); !slices.Contains(files, filepath.Join(dir, "bern.csv")) {
			t.Errorf("%s: its files are %q", name, files)
		}
	}
}
