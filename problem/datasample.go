package problem

import (
	"fmt"
	"maps"
	"math"
	"slices"
)

// DataSample summarises what all processes of a run must share, although it is never sent: a few samples of a prepared
// script's training data, and the model's frozen parameters.
type DataSample struct {
	Client uint32 // whose script has read them
	Fields []DataField
	Frozen []DataField `json:",omitzero"`
}

// DataField is a part of the samples, such as their labels, with one number for each sample. Or it is a group of frozen tensors.
type DataField struct {
	Name   string
	Values []float64
}

const (
	maxDataFields  = 8
	maxDataSamples = 16
	// dataTolerance allows for the rounding of other processors and image decoders. Other samples differ by about 1.
	dataTolerance = 0.02
)

// NewDataSample returns a bounded copy of what a client's program has reported, or nil if that is nothing.
func NewDataSample(client uint32, data, frozen map[string][]float64) *DataSample {
	s := &DataSample{Client: client, Fields: copyDataFields(data), Frozen: copyDataFields(frozen)}
	if s.Fields == nil && s.Frozen == nil {
		return nil
	}
	return s
}

func copyDataFields(reported map[string][]float64) (fields []DataField) {
	for _, name := range slices.Sorted(maps.Keys(reported)) {
		values := reported[name][:min(len(reported[name]), maxDataSamples)]
		isFinite := !slices.ContainsFunc(values, func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
		if isFinite && len(fields) < maxDataFields {
			fields = append(fields, DataField{Brief(name), slices.Clone(values)})
		}
	}
	return fields
}

// Difference explains how s differs from the reference, or returns "". Both may be nil.
func (s *DataSample) Difference(reference *DataSample) string {
	if s == nil || reference == nil {
		return ""
	}
	if _, differing, count := findDifferingField(s.Fields, reference.Fields); differing > 0 {
		return fmt.Sprintf("the training data of machine %d differ from those of machine %d, at %d of %d compared samples: "+
			"use one copy of the data, list files with sorted(), and import weir before any random split. "+
			"If each machine is meant to have a part of its own, add weir.per_machine(dataset)", s.Client, reference.Client, differing, count)
	}
	if name, differing, _ := findDifferingField(s.Frozen, reference.Frozen); differing > 0 {
		return fmt.Sprintf("the frozen parameters differ between the processes, in %s, so there is no single model: load them from the same "+
			"file everywhere, or build them from one seed. If they are meant to differ, add weir.per_machine(module)", name)
	}
	return ""
}

// findDifferingField returns the first field whose values differ. A field or a value that only one side has shows nothing:
// a program leaves out what is random, or takes too long to read.
func findDifferingField(fields, reference []DataField) (name string, differing, count int) {
	for _, own := range fields {
		i := slices.IndexFunc(reference, func(f DataField) bool { return f.Name == own.Name })
		if i < 0 {
			continue
		}
		count = min(len(own.Values), len(reference[i].Values))
		for j := range count {
			if math.Abs(own.Values[j]-reference[i].Values[j]) > dataTolerance {
				differing++
			}
		}
		if differing > 0 {
			return own.Name, differing, count
		}
	}
	return "", 0, 0
}
