package dataset

import (
	"math"
	"slices"
	"strings"
	"testing"

	"weir/problem"
)

func TestAdaptAppliesTheModelsPreprocessing(t *testing.T) {
	model := problem.Preprocessing{
		Columns: []string{"age", "sex_female", "sex_male", "ward_a", "ward_b", "ward_c", "dose"},
		Mean:    []float64{60, .5, .5, .25, .25, .5, 1}, Scale: []float64{.1, 2, 2, 4, 4, 2, 3},
		Classes: []string{"cured", "sick", "well"},
	}
	// This site has another order, only women, one dose, no ward b, an extra column and two classes.
	set, err := openTable(t, "dose,ward,crp,age,sex,label\n2,a,1.5,70,female,well\n2,c,2.5,85,female,sick\n2,a,0.5,64,female,well\n",
		Options{Categories: Columns})
	if err != nil {
		t.Fatal(err)
	}
	got, unused, err := set.Adapt(model)
	if err != nil || !slices.Equal(unused, []string{"crp"}) || got.Classes != 3 {
		t.Fatalf("unused %v, %v", unused, err)
	}
	for i, raw := range [][]float64{{70, 1, 0, 1, 0, 0, 2}, {85, 1, 0, 0, 0, 1, 2}, {64, 1, 0, 1, 0, 0, 2}} {
		for j, v := range sample(got, i) {
			if want := (raw[j] - model.Mean[j]) * model.Scale[j]; math.Abs(float64(v)-want) > 1e-5 {
				t.Errorf("row %d, %s: got %v, want %v", i, model.Columns[j], v, want)
			}
		}
		if label, want := model.Classes[got.Train.Label(i)], []string{"well", "sick", "well"}[i]; label != want {
			t.Errorf("row %d: class %s, want %s", i, label, want)
		}
	}
	for _, same := range []problem.Preprocessing{set.Preprocessing, {}} {
		if got, _, err := set.Adapt(same); got != set || err != nil {
			t.Errorf("%+v changed the set: %v", same, err)
		}
	}
	for want, other := range map[string]problem.Preprocessing{
		"expects the column weight, which": {Columns: []string{"weight"}},
		"has no class well":                {Classes: []string{"sick", "dead"}},
		"has 2 means and 0 scales":         {Columns: []string{"age"}, Mean: []float64{1, 2}},
	} {
		if _, _, err := set.Adapt(other); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAModelWithOtherNamesIsMatchedByPosition(t *testing.T) {
	set, err := openTable(t, "a,b,label\n1.5,7,no\n2.5,3,yes\n0.5,4,no\n", Options{})
	if err != nil {
		t.Fatal(err)
	}
	scaled := func(classes []string, columns ...string) problem.Preprocessing {
		ones := slices.Repeat([]float64{1}, len(columns))
		return problem.Preprocessing{Classes: classes, Columns: columns, Mean: ones, Scale: ones}
	}
	own, foreign := []string{"no", "yes"}, []string{"cat", "dog"}
	for _, c := range []struct {
		model     problem.Preprocessing
		warnings  int
		isRefused bool
	}{
		{model: scaled(own, "b", "a")},
		{model: scaled(foreign, "a", "b"), warnings: 1},
		{model: scaled(foreign, "x", "y"), warnings: 2},
		{model: scaled(own, "x", "y", "z"), isRefused: true},
		{model: scaled([]string{"cat", "dog", "owl"}, "a", "b"), isRefused: true},
	} {
		model, warnings := set.DropForeignNames(c.model)
		got, _, err := set.Adapt(model)
		if len(warnings) != c.warnings || (err != nil) != c.isRefused {
			t.Errorf("%+v: warnings %q, error %v", c.model, warnings, err)
		}
		if c.warnings == 2 && (!slices.Equal(sample(got, 1), sample(set, 1)) || got.Train.Label(1) != set.Train.Label(1)) {
			t.Errorf("%+v changed the table's own reading", c.model)
		}
	}
}
