package dataset

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"strconv"
	"strings"

	"weir/kind"
)

const (
	maxLineBytes = 1 << 24
	maxFeatures  = 1 << 25 // a model has at least one parameter per feature
)

// minValuesPerNonZero sets when a set counts as sparse: at most 1 in this many values is non-zero.
// For denser sets, dense matrix products are just as fast.
const minValuesPerNonZero = 32

// sparseSamples stores the samples of a libsvm file in CSR form. It implements Sparse.
type sparseSamples struct {
	featureIndices []int32 // feature index of each entry
	featureValues  []float32
	rowEnds        []int // end offset of each sample's entries
	classes        []uint16
}

func (s *sparseSamples) Len() int        { return len(s.rowEnds) }
func (s *sparseSamples) Label(i int) int { return int(s.classes[i]) }
func (s *sparseSamples) Read(x []float32, i int) {
	clear(x)
	row := s.Row(i)
	for at, j := range row.Index {
		x[j] = row.Value[at]
	}
}

func (s *sparseSamples) Row(i int) Row {
	low := 0
	if i > 0 {
		low = s.rowEnds[i-1]
	}
	return Row{s.featureIndices[low:s.rowEnds[i]], s.featureValues[low:s.rowEnds[i]]}
}

// svmFile is the content of a libsvm file. Each line is a sample, "LABEL INDEX:VALUE ...", with
// increasing indices from 1, or from 0 as scikit-learn writes them.
type svmFile struct {
	sparseSamples
	labels      []float64
	numFeatures int  // the largest index plus 1
	isZeroBased bool // some index is 0, so the file's indices are zero-based
}

// Libsvm is the libsvm format: a file of rows and, optionally, a second file with .t added to the
// name as the test split.
type Libsvm struct{}

var libsvmKind = kind.Kind[Format]{
	Name: "libsvm", Doc: "rows: a file of lines LABEL INDEX:VALUE ...; FILE.t is the test set", Default: Libsvm{},
}

func (Libsvm) relatedFiles(path string) []string { return []string{path + ".t"} }

// Read implements Format.
func (Libsvm) Read(path string, _ Options) (*Set, error) {
	var train, test svmFile
	if _, err := readText(path, train.decode); err != nil {
		return nil, err
	}
	testPath := path + ".t"
	_, err := readText(testPath, test.decode)
	hasTest := !errors.Is(err, fs.ErrNotExist)
	if hasTest && err != nil {
		return nil, err
	}
	set := &Set{Unit: "rows", Features: max(train.numFeatures, test.numFeatures), Train: &train.sparseSamples}
	if !train.isZeroBased && !test.isZeroBased {
		train.makeZeroBased()
		test.makeZeroBased()
		set.Features--
	}
	if set.Features > maxFeatures {
		return nil, fmt.Errorf("%s: has the feature index %d: must be at most %d", path, set.Features, maxFeatures)
	}
	set.Sparse = len(train.featureIndices) <= train.Len()*set.Features/minValuesPerNonZero
	if hasTest {
		set.Test = &test.sparseSamples
	}
	var labels []string
	train.classes, test.classes, labels, err = encodeLabels(
		fileLabels[float64]{path, train.labels}, fileLabels[float64]{testPath, test.labels})
	set.Classes, set.Preprocessing.Classes = len(labels), labels
	return set, err
}

// makeZeroBased converts one-based feature indices to zero-based.
func (s *svmFile) makeZeroBased() {
	for i := range s.featureIndices {
		s.featureIndices[i]--
	}
}

// scanLinesAnyEnding is like bufio.ScanLines, but a lone carriage return also ends a line.
func scanLinesAnyEnding(data []byte, atEOF bool) (advance int, line []byte, err error) {
	advance, line, err = bufio.ScanLines(data, atEOF)
	if advance == 0 {
		line = data[:max(0, len(data)-1)] // a line feed may follow the last byte
	}
	if i := bytes.IndexByte(line, '\r'); i >= 0 {
		return i + 1, line[:i], nil
	} else if advance == 0 {
		return 0, nil, err
	}
	return advance, line, err
}

// decode reads a file line by line.
func (s *svmFile) decode(r io.Reader) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 1<<16), maxLineBytes)
	lines.Split(scanLinesAnyEnding)
	number := 0
	for lines.Scan() {
		number++
		if err := s.parseLine(lines.Text()); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("line %d: %w", number+1, err)
	}
	return nil
}

func (s *svmFile) parseLine(text string) error {
	text, _, _ = strings.Cut(text, "#") // a comment
	fields := strings.Fields(text)
	if len(fields) == 0 {
		return nil
	}
	label, err := strconv.ParseFloat(fields[0], 64)
	if err != nil || math.IsNaN(label) || math.IsInf(label, 0) {
		return fmt.Errorf("label %.20q: must be a number", fields[0])
	}
	entries := fields[1:]
	if len(entries) > 0 && strings.HasPrefix(entries[0], "qid:") { // skip the query id of a ranking data set
		entries = entries[1:]
	}
	next := 0
	for _, entry := range entries {
		before, after, found := strings.Cut(entry, ":")
		index, err := strconv.ParseInt(before, 10, 32)
		if !found || err != nil || index < 0 || index == math.MaxInt32 {
			return fmt.Errorf("entry %.20q: must be INDEX:VALUE", entry)
		}
		if int(index) < next {
			return fmt.Errorf("entry %.20q: indices must increase", entry)
		}
		value, err := strconv.ParseFloat(after, 32)
		if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
			return fmt.Errorf("entry %.20q: must have a finite number as its value", entry)
		}
		s.isZeroBased = s.isZeroBased || index == 0
		next = int(index) + 1
		s.featureIndices = append(s.featureIndices, int32(index))
		s.featureValues = append(s.featureValues, float32(value))
	}
	s.numFeatures = max(s.numFeatures, next)
	s.labels = append(s.labels, label)
	s.rowEnds = append(s.rowEnds, len(s.featureIndices))
	return nil
}
