package dataset

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"weir/problem"
)

// Adapt returns the set as a trained model expects it: with the columns, the standardisation and
// the order of classes that the model was trained with. What the model does not say stays as it
// is. It also returns the names of the columns that the model does not take. The result is s itself
// if nothing differs. Errors continue a sentence about the model.
func (s *Set) Adapt(model problem.Preprocessing) (adapted *Set, unused []string, err error) {
	own := &s.Preprocessing
	if len(model.Classes) == 0 || len(own.Classes) == 0 {
		model.Classes = own.Classes
	}
	if len(model.Columns) == 0 && len(model.Mean) == 0 {
		model.Columns, model.Mean, model.Scale = own.Columns, own.Mean, own.Scale
	}
	if reflect.DeepEqual(model, *own) {
		return s, nil, nil
	}
	if s.Symbols > 0 { // the inputs are numbers of symbols, too
		return nil, nil, fmt.Errorf("has other symbols than %s: must be a model of a text with the same characters", s.Name)
	}
	out := *s
	out.Preprocessing = model
	classes, err := s.mapClasses(model.Classes)
	if err != nil {
		return nil, nil, err
	}
	out.Classes = cmp.Or(len(model.Classes), s.Classes)
	var inputs []input
	if !slices.Equal(model.Columns, own.Columns) || !slices.Equal(model.Mean, own.Mean) || !slices.Equal(model.Scale, own.Scale) {
		if inputs, unused, err = s.mapInputs(&model); err != nil {
			return nil, nil, err
		}
		out.Features, out.Sparse = len(inputs), false
	}
	out.Train = s.convert(s.Train, inputs, classes)
	if s.Test != nil {
		out.Test = s.convert(s.Test, inputs, classes)
	}
	return &out, unused, nil
}

// mapClasses returns the model's number of each of the set's classes.
func (s *Set) mapClasses(model []string) ([]int, error) {
	if len(model) > maxClasses {
		return nil, fmt.Errorf("has %d classes: must be at most %d", len(model), maxClasses)
	}
	classes := make([]int, s.Classes)
	for i := range classes {
		classes[i] = i
	}
	for i, label := range s.Preprocessing.Classes {
		if classes[i] = slices.Index(model, label); classes[i] < 0 {
			return nil, fmt.Errorf("has no class %s, which %s has: its classes are %s", label, s.Name, some(model))
		}
	}
	return classes, nil
}

// input is one input of a model: feature*factor + offset.
type input struct {
	feature        int
	factor, offset float64
}

// mapInputs returns the inputs of a model, and the set's columns that are not among them.
func (s *Set) mapInputs(model *problem.Preprocessing) (inputs []input, unused []string, err error) {
	own, n := &s.Preprocessing, cmp.Or(len(model.Columns), s.Features)
	if len(model.Mean) != len(model.Scale) || len(model.Mean) > 1 && len(model.Mean) != n {
		return nil, nil, fmt.Errorf("has %d means and %d scales for %d inputs", len(model.Mean), len(model.Scale), n)
	}
	byName := len(model.Columns) > 0 && len(own.Columns) > 0 && !slices.Equal(model.Columns, own.Columns)
	if !byName && n != s.Features {
		return nil, nil, fmt.Errorf("takes %d columns, and %s has %d features", n, s.Name, s.Features)
	}
	if n > maxValues/max(1, s.Train.Len()) && byName {
		return nil, nil, fmt.Errorf("takes %d columns: too many for %d rows", n, s.Train.Len())
	}
	for i := range n {
		raw := input{feature: i}
		if byName {
			if raw, err = s.findColumn(model.Columns[i]); err != nil {
				return nil, nil, err
			}
		}
		if raw.feature >= 0 { // undo the set's own standardisation
			raw.offset = element(own.Mean, raw.feature, 0)
			if scale := element(own.Scale, raw.feature, 1); scale != 0 {
				raw.factor = 1 / scale
			}
		}
		scale := element(model.Scale, i, 1)
		inputs = append(inputs, input{max(0, raw.feature), raw.factor * scale, (raw.offset - element(model.Mean, i, 0)) * scale})
	}
	if byName {
		unused = slices.DeleteFunc(slices.Clone(own.Columns), func(name string) bool { return slices.Contains(model.Columns, name) })
	}
	return inputs, unused, nil
}

// element returns the mean or scale of a feature: its own, that of all, or else none.
func element(values []float64, feature int, none float64) float64 {
	if len(values) == 0 {
		return none
	}
	return values[min(feature, len(values)-1)]
}

// findColumn returns the feature with a name. For the column of a word that no row or every row
// has, it returns the feature -1 and the constant as the offset.
func (s *Set) findColumn(name string) (input, error) {
	names := s.Preprocessing.Columns
	if i := slices.Index(names, name); i >= 0 {
		if slices.Contains(names[i+1:], name) {
			return input{}, fmt.Errorf("takes the column %q, which %s has twice: give its columns the model's order", name, s.Name)
		}
		return input{feature: i}, nil
	}
	for _, c := range s.Columns {
		word, ofColumn := strings.CutPrefix(name, c.Name+"_")
		only, constant := strings.CutPrefix(c.Use, "left out: always ")
		switch {
		case c.Name == name:
			return input{}, fmt.Errorf("takes the column %s, which is not a number in %s (%s)", name, s.Name, c.Use)
		case ofColumn && constant && word == only:
			return input{feature: -1, offset: 1}, nil
		case ofColumn && (constant || strings.Contains(c.Use, " columns: ")):
			return input{feature: -1}, nil
		}
	}
	return input{}, fmt.Errorf("takes the column %s, which %s lacks: it has %s", name, s.Name, some(names))
}

// convert returns samples with other inputs and classes. Nil inputs are the samples' own.
func (s *Set) convert(from Samples, inputs []input, classes []int) Samples {
	labels := make([]uint16, from.Len())
	for i := range labels {
		labels[i] = uint16(classes[from.Label(i)])
	}
	if inputs == nil {
		return relabelled{from, labels}
	}
	values, x := make([]float32, 0, len(labels)*len(inputs)), make([]float32, s.Features)
	for i := range labels {
		from.Read(x, i)
		for _, in := range inputs {
			values = append(values, float32(float64(float64(x[in.feature])*in.factor)+in.offset))
		}
	}
	return &rows{values, len(inputs), labels}
}

// relabelled are samples whose classes have other numbers.
type relabelled struct {
	Samples
	labels []uint16
}

func (r relabelled) Label(i int) int { return int(r.labels[i]) }
func (r relabelled) Row(i int) Row   { return r.Samples.(Sparse).Row(i) }
