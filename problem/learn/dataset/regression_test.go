package dataset

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"weir/problem"
)

func TestTaskFollowsFromTheLabels(t *testing.T) {
	days := func(i int) string { return strconv.Itoa(i * i % 163) }
	for _, c := range []struct {
		name   string
		rows   int
		header string
		label  func(i int) string
		opt    Options
		want   string
	}{
		{"fractions", 20, "a;target", func(i int) string { return fmt.Sprint(i%3, ".5") }, Options{}, Regression},
		{"decimal commas", 20, "a;target", func(i int) string { return fmt.Sprint(i%3, ",5") }, Options{}, Regression},
		{"days", 442, "a;days", days, Options{}, Regression},
		{"days in 0.2.0", 442, "a;days", days, Options{Unchecked: true}, Classification},
		{"codes by request", 442, "a;days", days, Options{Task: Classification}, Classification},
		{"40 persons with 8 photos", 320, "a;label", func(i int) string { return strconv.Itoa(i % 40) }, Options{}, Classification},
		{"grades", 100, "a;label", func(i int) string { return strconv.Itoa(i % 6) }, Options{}, Classification},
		{"grades by request", 100, "a;label", func(i int) string { return strconv.Itoa(i % 6) }, Options{Task: Regression}, Regression},
		{"doses", 100, "a;label", func(i int) string { return fmt.Sprint(i%3, ".5 mg") }, Options{}, Classification},
		{"words by request", 9, "a;label", func(i int) string { return "abc"[i%3:][:1] }, Options{Task: Regression}, `"a" is not one`},
		{"a remark", 200, "a;label", func(i int) string { return strings.Replace(fmt.Sprint(i, ".5"), "77.5", "n.d.", 1) }, Options{}, `"n.d."`},
		{"no names", 100, "1;2;3.5", func(i int) string { return fmt.Sprint(i%2, ";", i, ".5") }, Options{}, "set problem.label: 2 or 3"},
	} {
		set, err := openTable(t, makeTable(c.header, c.rows, func(i int) string { return fmt.Sprint(i*7%101, ";", c.label(i)) }), c.opt)
		got := fmt.Sprint(err)
		if err == nil {
			got = map[bool]string{true: Regression, false: Classification}[set.IsRegression()]
		}
		if got != c.want && (err == nil || c.want == Regression || c.want == Classification || !strings.Contains(got, c.want)) {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestTargetsFollowAModel(t *testing.T) {
	set, err := openTable(t, "a,target\n1,0.5\n2,4.5\n", Options{})
	if err != nil || *set.Preprocessing.Target != (problem.Target{Column: "target", Mean: 2.5, Scale: 0.5}) {
		t.Fatalf("read %+v, %v", set, err)
	}
	model := set.Preprocessing
	model.Target = &problem.Target{Column: "target", Mean: 0.5, Scale: 10}
	adapted, _, err := set.Adapt(model)
	if err != nil {
		t.Fatal(err)
	}
	if got := adapted.WithTestSamples([]int32{1}).Test.(Targets).Target(0); math.Abs(float64(got)-40) > 1e-5 {
		t.Errorf("4.5 became %g, want 40", got)
	}
	if _, _, err := set.Adapt(problem.Preprocessing{Classes: []string{"no", "yes"}}); err == nil {
		t.Error("took a classifier")
	}
	digest := set.Digest()
	if set.Train.(*denseSamples).targets[0]++; set.Digest() == digest {
		t.Error("the digest does not cover the targets")
	}
}

// The oracle is the reader of a single table, given the rows of all sites.
func TestSitesAgreeOnATarget(t *testing.T) {
	const head = "dose,target\n"
	a, b := siteRows(40, "%d,%s", "1.5", "7", "30"), siteRows(20, "%d,%s", "-2.5", "4")
	schema, err := agreeOn(t, head+a, head+b, head+"1,3\n2,5\n")
	if err != nil {
		t.Fatal(err)
	}
	pooled, err := openTable(t, head+a+b, Options{})
	if err != nil {
		t.Fatal(err)
	}
	want := pooled.Preprocessing.Target
	if got := schema.Target; math.Abs(got.Mean-want.Mean) > 1e-12 || math.Abs(got.Scale-want.Scale) > 1e-12 {
		t.Errorf("the target is %v, want %v", got, want)
	}
	small, _, err := readSite(t, head+"1,3\n2,5\n").Encode(schema)
	if err != nil || math.Abs(float64(small.Train.(Targets).Target(1))-(5-want.Mean)*want.Scale) > 1e-6 {
		t.Errorf("the small site has %+v, %v", small, err)
	}
	_, err = agreeOn(t, head+a, head+siteRows(40, "%d,%s", "0", "1"))
	if err == nil || !strings.Contains(err.Error(), "set problem.task") {
		t.Errorf("classes at one site: %v", err)
	}
}
