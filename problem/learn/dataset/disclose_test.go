package dataset

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/json"
)

// tabulateVisits returns a table of 60 patients with twelve visits each. Only the first has the rare
// job, the rare disease and a dose.
func tabulateVisits() string {
	text := "patient,surname,job,dose,age,label\n"
	for i := range 60 * 12 {
		patient, job, dose, label := i/12, "clerk", 0, []string{"well", "ill"}[i%2]
		if patient == 0 {
			job, dose, label = "SECRETjob", 77, "SECRETdisease"
		}
		text += fmt.Sprintf("SECRETid%d,SECRET%d,%s,%d,%d,%s\n", patient, patient%30, job, dose, 20+patient, label)
	}
	return text
}

// collectDisclosures returns all that a run learns of a site's files: the error, or the summary and the notes.
func collectDisclosures(t *testing.T, opt Options, train, test string) string {
	t.Helper()
	opt.Folder = t.TempDir()
	for name, text := range map[string]string{"train.csv": train, "test.csv": test} {
		if text == "" {
			continue
		}
		if err := os.WriteFile(filepath.Join(opt.Folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	table, err := ReadOwn("train.csv", opt)
	if err != nil {
		return err.Error()
	}
	summary := table.Summarise(0)
	text, _ := json.Marshal(summary)
	schema, err := AgreeSchema([]SiteTable{{"a", summary}})
	if err != nil {
		return fmt.Sprint(string(text), err)
	}
	set, _, err := table.Encode(schema)
	if err != nil {
		return fmt.Sprint(string(text), err)
	}
	return fmt.Sprint(string(text), set.Notes)
}

func TestASiteDisclosesOnlyWhatEnoughPeopleShare(t *testing.T) {
	visits := tabulateVisits()
	const clerks, noDoses = `"clerk","Rows":708`, `{"Name":"dose"}`
	open := collectDisclosures(t, Options{Categories: Columns}, visits, "")
	if !strings.Contains(open, "SECRET1") || !strings.Contains(open, "SECRETdisease") {
		t.Fatalf("the search finds nothing at a site without limits: %s", open)
	}
	for name, c := range map[string]struct {
		opt        Options
		test       string
		has, lacks string
	}{
		"rows":            {opt: Options{MinRows: 50}, has: clerks},
		"people":          {opt: Options{PersonColumn: "Patient"}, has: clerks, lacks: "patient"},
		"one's number":    {opt: Options{PersonColumn: "patient"}, has: noDoses},
		"one's target":    {opt: Options{PersonColumn: "patient", Label: "dose", Task: Regression}, has: `"Target":` + noDoses},
		"names as labels": {opt: Options{PersonColumn: "patient", Label: "surname"}, has: "has 0 classes"},
		"few people":      {opt: Options{PersonColumn: "patient", MinRows: 61}, has: "fewer than 61 people", lacks: "Rows"},
		"few test people": {
			opt: Options{PersonColumn: "patient"}, test: visits[:strings.Index(visits, "SECRETid3")],
			has: "left out the test", lacks: "HasTest",
		},
		"no such person":  {opt: Options{PersonColumn: "case"}, has: "leaves.person", lacks: "Rows"},
		"person as label": {opt: Options{PersonColumn: "patient", Label: "patient"}, has: "has no column"},
		"listed":          {opt: Options{UsableColumns: []string{"AGE", "label"}, MinRows: 13}, has: `"age"`, lacks: "surname"},
		"listed, exclude": {opt: Options{UsableColumns: []string{"age", "label"}, MinRows: 13, Exclude: []string{"job"}}, has: `"age"`},
		"unlisted label":  {opt: Options{UsableColumns: []string{"age", "dose"}, Label: "job"}, has: "has dose, age", lacks: "surname"},
		"none listed":     {opt: Options{UsableColumns: []string{"pulse"}}, has: "leaves.columns", lacks: "surname"},
	} {
		c.opt.Categories = Columns
		got := collectDisclosures(t, c.opt, visits, c.test)
		if strings.Contains(got, "SECRET") || !strings.Contains(got, c.has) || c.lacks != "" && strings.Contains(got, c.lacks) {
			t.Errorf("%s: want %q without %q: %s", name, c.has, c.lacks, got)
		}
	}
}

func TestErrorsAndNotesOfAnOwnTableQuoteNoCell(t *testing.T) {
	const secret = "4711"
	head, rows := "dose,label\n", siteRows(40, "%d,%s", "no", "yes")
	numbers := siteRows(40, "%d,%s", "1.5", "2.5", "3.5")
	for name, c := range map[string]struct {
		opt              Options
		train, test, has string
	}{
		"text column": {train: "name,label\n" + siteRows(40, "x4711%d,%s", "no", "yes"), has: "line 2, column name: must be a number"},
		"odd number":  {train: head + rows + "x4711,no\n" + rows, has: "line 42, column dose"},
		"in the test": {train: head + rows, test: head + rows + ",no\n" + rows, has: "its test table: line 42, column dose: missing"},
		"separators":  {train: "dose;label\n" + siteRows(40, "%d,5;%s", "no", "yes") + "4711.5;no\n1,5;no\n", has: "train.csv: line "},
		"target":      {opt: Options{Task: Regression}, train: head + numbers + "1,x4711\n" + numbers, has: "must be numbers"},
		"test target": {
			opt: Options{Task: Regression}, train: head + numbers, test: head + numbers + "1,x4711\n",
			has: "must be numbers",
		},
		"footer": {train: head + rows + "\nseen by x4711\n", has: "weir data show"},
		"spellings": {
			opt: Options{Categories: Columns}, train: "w," + head + siteRows(40, "a,%d,%s", "no", "yes") + "x4711,1,no\nX4711,1,no\n",
			has: "weir data show",
		},
		"constant": {
			opt: Options{Categories: Drop}, train: "w," + head + siteRows(40, "x4711,%d,%s", "no", "yes"),
			has: "left out the columns w",
		},
		"a missing cell": {
			opt: Options{Missing: Drop}, train: head + rows + ",no\n" + rows,
			has: "left out some rows with missing values",
		},
	} {
		if got := collectDisclosures(t, c.opt, c.train, c.test); strings.Contains(got, secret) || !strings.Contains(got, c.has) {
			t.Errorf("%s: want %q: %s", name, c.has, got)
		}
	}
}
