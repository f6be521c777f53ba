package problem

import (
	"maps"
	"math"
	"slices"

	"weir/internal/finding"
)

// DataSample summarises a few samples of a prepared script's training data. A difference is only warned of.
type DataSample struct {
	Client uint32 // whose script has read them
	Fields []DataField
}

// DataField is a part of the samples, such as their labels, with one number for each sample.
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

// NewDataSample returns a bounded copy of what a client's script has reported, or nil if that is nothing.
func NewDataSample(client uint32, fields map[string][]float64) *DataSample {
	s := &DataSample{Client: client}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		values := fields[name][:min(len(fields[name]), maxDataSamples)]
		isFinite := !slices.ContainsFunc(values, func(v float64) bool { return math.IsNaN(v) || math.IsInf(v, 0) })
		if isFinite && len(s.Fields) < maxDataFields {
			s.Fields = append(s.Fields, DataField{Brief(name), slices.Clone(values)})
		}
	}
	if len(s.Fields) == 0 {
		return nil
	}
	return s
}

// Compare returns a warning if s shows other data than the reference. Both may be nil. A field or a sample that
// only one of them has shows nothing: a script leaves out what is random, or takes too long to read.
func (s *DataSample) Compare(reference *DataSample) error {
	if s == nil || reference == nil {
		return nil
	}
	for _, own := range s.Fields {
		i := slices.IndexFunc(reference.Fields, func(f DataField) bool { return f.Name == own.Name })
		if i < 0 {
			continue
		}
		other, differing := reference.Fields[i].Values, 0
		count := min(len(own.Values), len(other))
		for j := range count {
			if math.Abs(own.Values[j]-other[j]) > dataTolerance {
				differing++
			}
		}
		if differing > 0 {
			evidence := finding.Evidence{"reference": int(reference.Client), "differing": differing, "samples": count}
			return finding.New(finding.SamplesDiffer, evidence).Of(s.Client)
		}
	}
	return nil
}
