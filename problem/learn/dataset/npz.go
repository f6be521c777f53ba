package dataset

import (
	"archive/zip"
	"bufio"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/kind"
)

// NPZ is the format of NumPy's arrays x_train and y_train, or x and y, in a file of numpy.savez or
// in a folder of files of numpy.save. The test split is x_test and y_test. The first dimension of
// an array indexes the samples. Floats are used unchanged; bytes are grey values, standardised as
// in IDX.
type NPZ struct{}

var npzKind = kind.Kind[Format]{
	Name: "npz", Doc: "NumPy arrays x_train, y_train, x_test, y_test, or x and y: a numpy.savez file, or a folder of .npy files",
	Default: NPZ{},
}

// npzReader reads NumPy arrays from a folder or a zip archive.
type npzReader struct {
	fs.FS
	fileNames    map[string]string // file names, keyed by lower-case array name and by canonical name, such as y_train
	notes        []string          // notes for the user on arrays found under other names
	maxFileBytes int64             // upper bound on the size of a file

	isLegacy bool // Options.FirstReader
}

func (NPZ) relatedFiles(folder string) (files []string) {
	entries, _ := os.ReadDir(folder) //nolint:errcheck // the path may be an archive
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".npy") {
			files = append(files, filepath.Join(folder, e.Name()))
		}
	}
	return files
}

// Read implements Format.
func (NPZ) Read(path string, opt Options) (*Set, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("%s does not exist%w", path, messagelessError{err})
	}
	all := npzReader{FS: os.DirFS(path), maxFileBytes: math.MaxInt64, isLegacy: opt.FirstReader}
	if !info.IsDir() {
		archive, err := zip.OpenReader(path)
		if err != nil {
			return nil, fmt.Errorf("%s: is neither a numpy.savez file nor a folder: %w", path, err)
		}
		defer archive.Close() //nolint:errcheck // nothing was written
		all.FS, all.maxFileBytes = archive, min(info.Size(), 1<<40)*maxDeflateRatio
	}
	set, err := all.readSet()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return set, nil
}

// readSet reads the data set.
func (a *npzReader) readSet() (*Set, error) {
	suffix, err := a.indexArrays()
	if err != nil {
		return nil, err
	}
	train, err := a.readSplit(suffix)
	if err != nil {
		return nil, err
	}
	sample := train.x.shape[1:]
	var test npzSplit
	if a.hasSplit("_test") {
		if test, err = a.readSplit("_test"); err != nil {
			return nil, err
		}
		if !slices.Equal(test.x.shape[1:], sample) || test.x.isUint8() != train.x.isUint8() {
			return nil, fmt.Errorf("x%s has the shape %v and the type %s, x_test %v and %s: must differ only in the number of samples",
				suffix, train.x.shape, train.x.dtype, test.x.shape, test.x.dtype)
		}
	}
	set := &Set{Unit: "rows", Features: elementCount(sample), Notes: a.notes}
	if len(sample) == 3 && sample[0] == 1 && sample[2] > 1 && !a.isLegacy { // PyTorch's channels-first layout, with one channel
		sample = sample[1:]
	}
	if len(sample) == 2 || len(sample) == 3 && sample[2] == 1 { // other shapes, including colour images, are treated as flat rows
		set.Unit, set.Height, set.Width = "images", sample[0], sample[1]
	}
	trainClasses, testClasses, labels, err := encodeLabels(
		fileLabels[float64]{"y" + suffix, train.labels}, fileLabels[float64]{"y_test", test.labels})
	if err != nil {
		return nil, err
	}
	set.Classes, set.Preprocessing.Classes = len(labels), labels
	var grey [256]float32
	if train.x.isUint8() {
		grey = set.standardisePixels(train.x.data)
	}
	if set.Train, err = train.toSamples(trainClasses, &grey); err == nil && a.hasSplit("_test") {
		set.Test, err = test.toSamples(testClasses, &grey)
	}
	return set, err
}

// indexArrays lists the arrays, and returns the name suffix of the training arrays.
func (a *npzReader) indexArrays() (suffix string, err error) {
	entries, err := fs.ReadDir(a, ".")
	if err != nil {
		return "", err
	}
	a.fileNames = map[string]string{}
	var found []string
	for _, e := range entries {
		if name, is := strings.CutSuffix(e.Name(), ".npy"); is {
			a.fileNames[strings.ToLower(name)] = e.Name()
			found = append(found, name)
		}
	}
	for _, suffix := range []string{"_train", ""} { // try the canonical names first
		if a.hasSplit(suffix) {
			if !a.isLegacy {
				a.resolveAliases(found, "_test")
			}
			return suffix, nil
		}
	}
	a.resolveAliases(found, "")
	for _, suffix := range []string{"_train", ""} {
		if a.hasSplit(suffix) {
			return suffix, nil
		}
	}
	return "", fmt.Errorf("has the arrays [%s]: must have x_train and y_train, or x and y", strings.Join(found, " "))
}

// arrayAliases maps the array names of scikit-learn, numpy.savez and public data sets to x and y.
var arrayAliases = map[string]string{
	"x": "x", "data": "x", "features": "x", "inputs": "x", "images": "x", "arr_0": "x",
	"y": "y", "target": "y", "targets": "y", "label": "y", "labels": "y", "arr_1": "y",
}

// resolveAliases finds x and y, or their splits, under unambiguous alternative names. It considers
// only the arrays whose split suffix ends in requiredSuffix.
func (a *npzReader) resolveAliases(found []string, requiredSuffix string) {
	candidates := map[string][]string{}
	for _, name := range found {
		what, suffix := strings.ToLower(name), ""
		for _, part := range []string{"train", "test"} {
			if rest := strings.TrimSuffix(strings.TrimPrefix(what, part+"_"), "_"+part); rest != what {
				what, suffix = rest, "_"+part
			}
		}
		if what = arrayAliases[what]; what != "" && strings.HasSuffix(suffix, requiredSuffix) {
			candidates[what+suffix] = append(candidates[what+suffix], name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(candidates)) {
		if len(candidates[name]) == 1 && a.fileNames[name] == "" {
			a.fileNames[name] = a.fileNames[strings.ToLower(candidates[name][0])]
			a.notes = append(a.notes, name+" is "+candidates[name][0])
		}
	}
}

// hasSplit reports whether the arrays x and y both exist with the given suffix.
func (a *npzReader) hasSplit(suffix string) bool {
	return a.fileNames["x"+suffix] != "" && a.fileNames["y"+suffix] != ""
}

// npzSplit holds the features and labels of the training or the test split.
type npzSplit struct {
	x      npyArray
	labels []float64
}

func (a *npzReader) readSplit(suffix string) (p npzSplit, err error) {
	if p.x, err = a.readNamedArray("x" + suffix); err != nil {
		return p, err
	}
	y, err := a.readNamedArray("y" + suffix)
	if err != nil {
		return p, err
	}
	if len(p.x.shape) < 2 {
		return p, fmt.Errorf("x%s has the shape %v: must have the features of a sample in each row", suffix, p.x.shape)
	}
	if n := p.x.shape[0]; elementCount(y.shape) != n || y.shape[0] != n {
		return p, fmt.Errorf("y%s has the shape %v: must have a label for each of %d samples; convert one-hot vectors with numpy.argmax(y, 1)", suffix, y.shape, n)
	}
	p.labels = decodeElements[float64](y)
	return p, nil
}

func (a *npzReader) readNamedArray(name string) (npyArray, error) {
	f, err := a.Open(a.fileNames[name])
	if err != nil {
		return npyArray{}, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	info, err := f.Stat()
	if err != nil {
		return npyArray{}, err
	}
	read, err := readArray(bufio.NewReaderSize(f, 1<<16), min(info.Size(), a.maxFileBytes))
	if err != nil {
		return npyArray{}, fmt.Errorf("%s: %w", a.fileNames[name], err)
	}
	return read, nil
}

// toSamples returns the split's samples with their classes. grey maps grey values to features.
func (p npzSplit) toSamples(classes []uint16, grey *[256]float32) (Samples, error) {
	features := elementCount(p.x.shape[1:])
	if p.x.isUint8() {
		return &imageSamples{p.x.data, grey, features, classes}, nil
	}
	r := &denseSamples{decodeElements[float32](p.x), features, classes, nil}
	for i, v := range r.values {
		if v-v != 0 { // NaN or infinite
			return nil, fmt.Errorf("sample %d has the value %g: must be finite", i/r.numFeatures, v)
		}
	}
	return r, nil
}
