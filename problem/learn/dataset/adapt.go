package dataset

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"weir/problem"
)

// Adapt returns the set as a pretrained model expects it: with the columns, standardisation and
// class order that the model was trained with. Anything the model does not specify is unchanged.
// Adapt also returns the names of the columns that the model does not use. The result is s itself
// if nothing differs. Error messages are written to follow the words "the model".
func (s *Set) Adapt(model problem.Preprocessing) (adapted *Set, unused []string, err error) {
	own := &s.Preprocessing
	if err := s.checkSameTask(&model); err != nil {
		return nil, nil, err
	}
	model.Target = cmp.Or(model.Target, own.Target)
	if len(model.Classes) == 0 || len(own.Classes) == 0 {
		model.Classes = own.Classes
	}
	if len(model.Columns) == 0 && len(model.Mean) == 0 {
		model.Columns, model.Mean, model.Scale = own.Columns, own.Mean, own.Scale
	}
	if reflect.DeepEqual(model, *own) {
		return s, nil, nil
	}
	if s.Symbols > 0 { // the features are symbol indices too, so classes cannot be remapped alone
		return nil, nil, fmt.Errorf("has a different vocabulary than %s: must be trained on a text with the same characters", s.Name)
	}
	out := *s
	out.Preprocessing = model
	classes, err := s.mapClasses(model.Classes)
	if err != nil {
		return nil, nil, err
	}
	out.Classes = cmp.Or(len(model.Classes), s.Classes)
	var inputs []inputMapping
	if !slices.Equal(model.Columns, own.Columns) || !slices.Equal(model.Mean, own.Mean) || !slices.Equal(model.Scale, own.Scale) {
		if inputs, unused, err = s.mapInputs(&model); err != nil {
			return nil, nil, err
		}
		out.Features, out.Sparse = len(inputs), false
	}
	out.Train = s.remapSamples(s.Train, inputs, classes, model.Target)
	if s.Test != nil {
		out.Test = s.remapSamples(s.Test, inputs, classes, model.Target)
	}
	return &out, unused, nil
}

// DropForeignNames returns the model's preprocessing without the classes or columns that have the
// set's number but other names. Adapt then matches them by position, as transfer to another task
// needs. The warnings are written to follow the words "the model".
func (s *Set) DropForeignNames(model problem.Preprocessing) (_ problem.Preprocessing, warnings []string) {
	own := &s.Preprocessing
	if _, err := s.mapClasses(model.Classes); err != nil && len(model.Classes) == s.Classes {
		warnings = append(warnings, fmt.Sprintf("has the classes %s, and %s has %s: they are matched by position",
			joinTruncated(model.Classes), s.Name, joinTruncated(own.Classes)))
		model.Classes = nil
	}
	if _, _, err := s.mapInputs(&model); err != nil && len(model.Columns) == s.Features && len(own.Columns) > 0 {
		warnings = append(warnings, fmt.Sprintf("has the columns %s, and %s has %s: they are matched by position, and standardised anew",
			joinTruncated(model.Columns), s.Name, joinTruncated(own.Columns)))
		model.Columns, model.Mean, model.Scale = nil, nil, nil
		if model.Target != nil && own.Target != nil && model.Target.Column != own.Target.Column {
			model.Target = own.Target
		}
	}
	return model, warnings
}

// mapClasses returns the model's class index for each of the set's classes.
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
			return nil, fmt.Errorf("has no class %s, which %s has: its classes are %s", label, s.Name, joinTruncated(model))
		}
	}
	return classes, nil
}

// inputMapping computes one model input from a feature: feature*factor + offset.
type inputMapping struct {
	feature        int
	factor, offset float64
}

// mapInputs returns the mapping for each model input, and the columns that the model does not use.
func (s *Set) mapInputs(model *problem.Preprocessing) (inputs []inputMapping, unused []string, err error) {
	own, n := &s.Preprocessing, cmp.Or(len(model.Columns), s.Features)
	if len(model.Mean) != len(model.Scale) || len(model.Mean) > 1 && len(model.Mean) != n {
		return nil, nil, fmt.Errorf("has %d means and %d scales for %d inputs", len(model.Mean), len(model.Scale), n)
	}
	byName := len(model.Columns) > 0 && len(own.Columns) > 0 && !slices.Equal(model.Columns, own.Columns)
	if !byName && n != s.Features {
		return nil, nil, fmt.Errorf("expects %d columns, but %s has %d features", n, s.Name, s.Features)
	}
	if n > maxDenseValues/max(1, s.Train.Len()) && byName {
		return nil, nil, fmt.Errorf("expects %d columns: too many to hold in memory for %d rows", n, s.Train.Len())
	}
	for i := range n {
		raw := inputMapping{feature: i}
		if byName {
			if raw, err = s.findColumn(model.Columns[i]); err != nil {
				return nil, nil, err
			}
		}
		if raw.feature >= 0 { // undo the set's own standardisation
			raw.offset = featureMeanOrScale(own.Mean, raw.feature, 0)
			if scale := featureMeanOrScale(own.Scale, raw.feature, 1); scale != 0 {
				raw.factor = 1 / scale
			}
		}
		scale := featureMeanOrScale(model.Scale, i, 1)
		inputs = append(inputs,
			inputMapping{max(0, raw.feature), raw.factor * scale, (raw.offset - featureMeanOrScale(model.Mean, i, 0)) * scale})
	}
	if byName {
		unused = slices.DeleteFunc(slices.Clone(own.Columns), func(name string) bool { return slices.Contains(model.Columns, name) })
	}
	return inputs, unused, nil
}

// featureMeanOrScale returns a feature's mean or scale: its own entry, the shared entry, or
// fallback.
func featureMeanOrScale(values []float64, feature int, fallback float64) float64 {
	if len(values) == 0 {
		return fallback
	}
	return values[min(feature, len(values)-1)]
}

// findColumn returns the feature with the given name. For a one-hot column whose category occurs in
// no row or in every row, it returns the feature -1 with the constant value as the offset.
func (s *Set) findColumn(name string) (inputMapping, error) {
	names := s.Preprocessing.Columns
	if i := slices.Index(names, name); i >= 0 {
		if slices.Contains(names[i+1:], name) {
			return inputMapping{}, fmt.Errorf("expects the column %q, which %s has twice: put the columns in the model's order", name, s.Name)
		}
		return inputMapping{feature: i}, nil
	}
	for _, c := range s.Columns {
		word, ofColumn := strings.CutPrefix(name, c.Name+"_")
		switch {
		case c.Name == name:
			return inputMapping{}, fmt.Errorf("expects the column %s, which is not a number in %s (%s)", name, s.Name, c.Use)
		case ofColumn && c.constantCategory != "" && word == c.constantCategory:
			return inputMapping{feature: -1, offset: 1}, nil
		case ofColumn && (c.constantCategory != "" || c.isOneHot):
			return inputMapping{feature: -1}, nil
		}
	}
	return inputMapping{}, fmt.Errorf("expects the column %s, which %s lacks: it has %s", name, s.Name, joinTruncated(names))
}

// remapSamples returns samples with remapped features, classes and targets. Nil inputs keep the
// features.
func (s *Set) remapSamples(from Samples, inputs []inputMapping, classes []int, target *problem.Target) Samples {
	labels, targets := make([]uint16, from.Len()), s.rescaleTargets(from, target)
	for i := range labels {
		labels[i] = uint16(classes[from.Label(i)])
	}
	if inputs == nil {
		return relabelledSamples{from, labels, targets}
	}
	values, x := make([]float32, 0, len(labels)*len(inputs)), make([]float32, s.Features)
	for i := range labels {
		from.Read(x, i)
		for _, in := range inputs {
			values = append(values, float32(float64(float64(x[in.feature])*in.factor)+in.offset))
		}
	}
	return &denseSamples{values, len(inputs), labels, targets}
}

// relabelledSamples wraps Samples, replacing their class indices and targets.
type relabelledSamples struct {
	Samples
	labels  []uint16
	targets []float32
}

func (r relabelledSamples) Label(i int) int      { return int(r.labels[i]) }
func (r relabelledSamples) Target(i int) float32 { return r.targets[i] }
func (r relabelledSamples) Row(i int) Row        { return r.Samples.(Sparse).Row(i) }
