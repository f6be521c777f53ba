package dataset

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/internal/json"
	"weir/problem"
)

// siteRows returns n rows in format, whose verbs take the row's number and one of the labels in turn.
func siteRows(n int, format string, labels ...string) (text string) {
	for i := range n {
		text += fmt.Sprintf(format+"\n", i%17, labels[i%len(labels)])
	}
	return text
}

func readSite(t *testing.T, text string) *OwnTable {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "rows.csv"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := ReadOwn("rows.csv", Options{Folder: dir, Missing: Mean, Categories: Columns})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func agreeOn(t *testing.T, texts ...string) (*problem.Schema, error) {
	t.Helper()
	var sites []SiteTable
	for i, text := range texts {
		sites = append(sites, SiteTable{string(rune('a' + i)), readSite(t, text).Summarise(0)})
	}
	return AgreeSchema(sites)
}

// The oracle is the reader of a single table, given the rows of all sites.
func TestSitesEncodeAsThePooledTableDoes(t *testing.T) {
	const head = "dose,ward,label\n"
	a := head + siteRows(40, "%d.5,east,%s", "no", "yes") + siteRows(20, "-%d,west,%s", "maybe")
	b := siteRows(30, "1%d,north,%s", "no", "yes") + ",north,no\n"
	reordered := "Label,extra,WARD,dose\n" + siteRows(30, "%[2]s,%[1]d,north,1%[1]d", "No", "Yes") + "No,1,north,\n"
	schema, err := agreeOn(t, a, reordered)
	if err != nil {
		t.Fatal(err)
	}
	if want := "extra (not at a)"; len(schema.Warnings) != 1 || !strings.Contains(schema.Warnings[0], want) {
		t.Errorf("warnings %q, want %q", schema.Warnings, want)
	}
	path := filepath.Join(t.TempDir(), "pooled.csv")
	if err := os.WriteFile(path, []byte(a+b), 0o600); err != nil {
		t.Fatal(err)
	}
	pooled, err := Open("csv:"+path, Options{Missing: Mean, Categories: Columns})
	if err != nil {
		t.Fatal(err)
	}
	row, got, want := 0, make([]float32, pooled.Features), make([]float32, pooled.Features)
	for _, text := range []string{a, reordered} {
		set, _, err := readSite(t, text).Encode(schema)
		if err != nil {
			t.Fatal(err)
		}
		if p, q := set.Preprocessing, pooled.Preprocessing; !slices.Equal(p.Columns, q.Columns) || !slices.Equal(p.Classes, q.Classes) {
			t.Fatalf("preprocessing %v, want %v", p, q)
		}
		for i := range set.Train.Len() {
			set.Train.Read(got, i)
			pooled.Train.Read(want, row)
			isNear := slices.EqualFunc(got, want, func(x, y float32) bool { return math.Abs(float64(x-y)) < 1e-6 })
			if !isNear || set.Train.Label(i) != pooled.Train.Label(row) {
				t.Fatalf("row %d is %v, class %d; want %v, class %d", row, got, set.Train.Label(i), want, pooled.Train.Label(row))
			}
			row++
		}
	}
	if row != pooled.Train.Len() {
		t.Errorf("the sites have %d rows, want %d", row, pooled.Train.Len())
	}
}

func TestASummaryHidesWhatFewRowsHave(t *testing.T) {
	text := "dose,ward,height,label\n" + siteRows(40, "%d,east,,%s", "no", "yes") + siteRows(9, "%d,secret,187,%s", "rare")
	table := readSite(t, text)
	summary, _ := json.Marshal(table.Summarise(0))
	for _, hidden := range []string{"secret", "187", "rare"} {
		if strings.Contains(string(summary), `"`+hidden) || strings.Contains(string(summary), ":"+hidden) {
			t.Errorf("the summary discloses %s: %s", hidden, summary)
		}
	}
	if summary, _ = json.Marshal(table.Summarise(50)); strings.ContainsAny(string(summary), "0123456789") {
		t.Errorf("a table below the site's minimum discloses statistics: %s", summary)
	}
	schema, err := agreeOn(t, text)
	if err != nil {
		t.Fatal(err)
	}
	if set, _, err := table.Encode(schema); err != nil || set.Train.Len() != 40 {
		t.Errorf("got %v, want the 40 rows of the disclosed classes", err)
	}
}

func TestSitesThatDisagreeAreNamed(t *testing.T) {
	first := "dose,label\n" + siteRows(40, "%d,%s", "0", "1")
	schema, err := agreeOn(t, first)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ other, together, late string }{
		{"dose,label\n" + siteRows(40, "%d,%s", "no", "yes"), "labels of b (no, yes) have nothing in common with those of a", "labels no, yes"},
		{"dose,target\n" + siteRows(40, "%d,%s", "0", "1"), "is label at a, but target at b", "its label column is target"},
		{"dose,label\n" + siteRows(40, "d%.0T,%s", "0", "1"), "dose has numbers at a, but text at b", "its column dose has text"},
		{"size,label\n" + siteRows(40, "%d,%s", "0", "1"), "no usable column in common: dose (not at b)", "no usable column dose"},
		{"dose,label\n" + siteRows(40, "%d,%s", "1.0"), "", ""},
	} {
		_, together := agreeOn(t, first, c.other)
		_, _, late := readSite(t, c.other).Encode(schema)
		for i, err := range []error{together, late} {
			if want := []string{c.together, c.late}[i]; (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestAnOwnTableStaysInItsFolder(t *testing.T) {
	outside, rows := filepath.Join(t.TempDir(), "rows.csv"), []byte("dose,label\n"+siteRows(40, "%d,%s", "0", "1"))
	if err := os.WriteFile(outside, rows, 0o600); err != nil {
		t.Fatal(err)
	}
	names := map[string]string{"a.csv": "a.csv", "test.csv": "train.csv", "b.csv.gz": "b.csv", "c.csv": "*.csv", "d.csv": "."}
	for link, name := range names {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "train.csv"), rows, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(outside, filepath.Join(dir, link)); err != nil {
			t.Skip(err)
		}
		if _, err := ReadOwn(name, Options{Folder: dir}); !strings.Contains(fmt.Sprint(err), "leads out of") {
			t.Errorf("%s, with the link %s: got %v", name, link, err)
		}
		if _, err := ReadOwn(name, Options{Folder: dir, OtherFolders: []string{filepath.Dir(outside)}}); err != nil && link != "b.csv.gz" {
			t.Errorf("%s, with the link %s to another data folder: %v", name, link, err)
		}
	}
	if _, err := ReadOwn("rows.csv", Options{Folder: t.TempDir(), OtherFolders: []string{filepath.Dir(outside)}}); err != nil {
		t.Errorf("a table in the second data folder: %v", err)
	}
	for _, name := range []Name{"own:", "own:../rows.csv", "own:/etc/rows.csv", "own:a.csv, csv:/etc/rows.csv"} {
		if name.Check() == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

// A summary comes from another machine. Whatever passes CheckSummary gives an error or a finite schema.
func FuzzAgreeSchema(f *testing.F) {
	f.Add(`{"Label":"y","Classes":[{"Name":"0","Rows":10},{"Name":"1","Rows":20}],"Columns":[{"Name":"x","Rows":30,"Mean":1,"Squares":2},` +
		`{"Name":"w","Text":true,"Rows":30,"Categories":[{"Name":"a","Rows":12}]}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		s := new(problem.TableSummary)
		if json.Unmarshal([]byte(text), s) != nil || CheckSummary(s) != nil {
			return
		}
		schema, err := AgreeSchema([]SiteTable{{"a", s}, {"b", s}})
		isInvalid := func(in problem.Input) bool { return !(math.Abs(in.Mean)+in.Scale < math.Inf(1)) }
		if err == nil && slices.ContainsFunc(schema.Inputs, isInvalid) {
			t.Errorf("inputs %v", schema.Inputs)
		}
	})
}

func TestASiteNamesTheColumnOfUnknownTestCategories(t *testing.T) {
	const head = "dose,ward,label\n"
	train := head + siteRows(20, "%d,east,%s", "no", "yes") + siteRows(20, "%d,west,%s", "no", "yes")
	schema, err := agreeOn(t, train)
	if err != nil {
		t.Fatal(err)
	}
	for rows, isNamed := range map[int]bool{1: false, 20: true} {
		dir := t.TempDir()
		for name, text := range map[string]string{"train.csv": train, "test.csv": train + siteRows(rows, "%d,secret,%s", "no")} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		table, err := ReadOwn("train.csv", Options{Folder: dir, Categories: Columns})
		if err != nil {
			t.Fatal(err)
		}
		set, _, err := table.Encode(schema)
		if err != nil {
			t.Fatal(err)
		}
		if notes := strings.Join(set.Notes, "; "); strings.Contains(notes, "column ward") != isNamed || strings.Contains(notes, "secret") {
			t.Errorf("%d rows: %s", rows, notes)
		}
	}
}
