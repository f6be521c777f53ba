// Package dataset holds labelled samples in memory, read from files or generated from a seed.
//
// A sample is a row of float32 features and a class or a regression target. The features of an
// image are its standardised grey values, row by row. The features of a text sample are the indices
// of the symbols that precede the symbol to predict.
package dataset

import (
	"fmt"

	"weir/kind"
	"weir/problem"
)

// Samples is a list of labelled samples, safe for concurrent use.
type Samples interface {
	Len() int
	// Label is the class of sample i.
	Label(i int) int
	// Read copies the features of sample i into x, which has the length Features.
	Read(x []float32, i int)
}

// Set is a data set.
type Set struct {
	Name     string
	Unit     string // plural noun for the samples, such as images or rows
	Features int    // features per sample
	Classes  int    // at least 2; for regression, see IsRegression
	Column   string // name of the label column, for a table
	Height   int    // image height; 0 if the samples are not images
	Width    int
	Sparse   bool // most features are 0, and Train and Test implement Sparse
	Symbols  int  // vocabulary size of a text, whose features are indices below Symbols; otherwise 0
	Train    Samples
	Test     Samples // nil if the set has no test split
	Owners   []Owner // natural owners of the training samples, ordered by first sample; nil if there are none

	Preprocessing problem.Preprocessing // the preprocessing already applied to the samples

	Columns []Column               // how each column is used, for a table
	Notes   []string               // notes for the user on what was guessed or dropped
	Guesses []kind.ResolvedSetting // the keys that were guessed from the table

	TestWarnings    []string // what is wrong with the test samples that remain
	UnknownTestRows int      // test samples that were left out, because no training sample has their label

	HasGuessedTestTable bool // the name of the test table is not that of the training table with test for train
}

// ClientUse is the Use of the column that has the owners.
const ClientUse = "client"

// Column says what a column of a table is used for.
type Column struct {
	Name  string
	Use   string   // for display
	First []string // the first few values, as written in the file

	isOneHot         bool   // each category of the column is a feature
	isEmpty          bool   // the column was left out because it has no values
	constantCategory string // the column's only category, if it was left out for that reason
}

// Sparse is implemented by Samples that store only their non-zero features.
type Sparse interface {
	// Row returns the non-zero features of sample i, read-only.
	Row(i int) Row
}

// Row is a sparse vector: feature indices in increasing order, and their values.
type Row struct {
	Index []int32
	Value []float32
}

// Owner is the owner of training samples, such as a speaker of a play.
type Owner struct {
	Name    string
	Samples []int32 // in increasing order
}

// denseSamples stores samples as a row-major matrix.
type denseSamples struct {
	values      []float32
	numFeatures int
	labels      []uint16
	targets     []float32 // nil unless the task is regression
}

func (r *denseSamples) Target(i int) float32 { return r.targets[i] }

func (r *denseSamples) Len() int        { return len(r.labels) }
func (r *denseSamples) Label(i int) int { return int(r.labels[i]) }
func (r *denseSamples) Read(x []float32, i int) {
	copy(x, r.values[i*r.numFeatures:(i+1)*r.numFeatures])
}

// imageSamples stores images as one byte per pixel, a quarter of the memory of float32 features.
type imageSamples struct {
	pixels             []byte
	featureByGreyLevel *[256]float32 // lookup table from grey value to standardised feature
	numFeatures        int
	labels             []uint16
}

func (g *imageSamples) Len() int        { return len(g.labels) }
func (g *imageSamples) Label(i int) int { return int(g.labels[i]) }
func (g *imageSamples) Read(x []float32, i int) {
	pixels, lookup := g.pixels[i*g.numFeatures:][:len(x)], g.featureByGreyLevel
	for ; len(x) >= 8 && len(pixels) >= 8; x, pixels = x[8:], pixels[8:] {
		x[0], x[1], x[2], x[3] = lookup[pixels[0]], lookup[pixels[1]], lookup[pixels[2]], lookup[pixels[3]]
		x[4], x[5], x[6], x[7] = lookup[pixels[4]], lookup[pixels[5]], lookup[pixels[6]], lookup[pixels[7]]
	}
	for j, v := range pixels {
		x[j] = lookup[v]
	}
}

// check returns an error if the set cannot be trained on. It also drops an empty test split.
func (s *Set) check() error {
	switch {
	case s.Train.Len() == 0:
		return fmt.Errorf("has no training samples")
	case s.Features < 1:
		return fmt.Errorf("has samples without features")
	case s.Classes < 2:
		return fmt.Errorf("has samples of one class only: classification needs at least two")
	case s.Test != nil && s.Test.Len() == 0:
		s.Test = nil
	}
	return nil
}
