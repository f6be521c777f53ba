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
// in a folder of files of numpy.save. The test part is x_test and y_test. The first dimension of an
// array numbers the samples. Floats stay as they are; bytes are grey values, standardised as those
// of IDX.
type NPZ struct{}

var npzFile = kind.Kind[Format]{
	Name: "npz", Doc: "NumPy arrays x_train, y_train, x_test, y_test, or x and y: a file of numpy.savez, or a folder of .npy files",
	Default: NPZ{},
}

// arrays are arrays of NumPy in a folder or a zip archive.
type arrays struct {
	fs.FS
	names map[string]string // of the files, by their names in lower case without .npy; also by x, y_train and so on
	notes []string          // which arrays these are, if they have other names
	limit int64             // upper bound on the size of a file

	firstReader bool // Options.FirstReader
}

func (NPZ) others(folder string) (files []string) {
	entries, _ := os.ReadDir(folder) //nolint:errcheck // it may be an archive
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
		return nil, fmt.Errorf("%s is not there%w", path, silent{err})
	}
	all := arrays{FS: os.DirFS(path), limit: math.MaxInt64, firstReader: opt.FirstReader}
	if !info.IsDir() {
		archive, err := zip.OpenReader(path)
		if err != nil {
			return nil, fmt.Errorf("%s: is no file of numpy.savez, and no folder: %w", path, err)
		}
		defer archive.Close() //nolint:errcheck // nothing was written
		all.FS, all.limit = archive, min(info.Size(), 1<<40)*maxRatio
	}
	set, err := all.set()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return set, nil
}

// set reads the data set.
func (a *arrays) set() (*Set, error) {
	suffix, err := a.find()
	if err != nil {
		return nil, err
	}
	train, err := a.part(suffix)
	if err != nil {
		return nil, err
	}
	sample := train.x.shape[1:]
	var test part
	if a.has("_test") {
		if test, err = a.part("_test"); err != nil {
			return nil, err
		}
		if !slices.Equal(test.x.shape[1:], sample) || test.x.isBytes() != train.x.isBytes() {
			return nil, fmt.Errorf("x%s has the shape %v and the type %s, x_test %v and %s: must differ only in the number of samples",
				suffix, train.x.shape, train.x.form, test.x.shape, test.x.form)
		}
	}
	set := &Set{Unit: "rows", Features: size(sample), Notes: a.notes}
	if len(sample) == 3 && sample[0] == 1 && sample[2] > 1 && !a.firstReader { // as PyTorch has them
		sample = sample[1:]
	}
	if len(sample) == 2 || len(sample) == 3 && sample[2] == 1 { // else rows, or images in colour
		set.Unit, set.Height, set.Width = "images", sample[0], sample[1]
	}
	ofTrain, ofTest, labels, err := classify(labelled[float64]{"y" + suffix, train.labels}, labelled[float64]{"y_test", test.labels})
	if err != nil {
		return nil, err
	}
	set.Classes, set.Preprocessing.Classes = len(labels), labels
	var grey [256]float32
	if train.x.isBytes() {
		grey = set.standardised(train.x.memory)
	}
	if set.Train, err = train.samples(ofTrain, &grey); err == nil && a.has("_test") {
		set.Test, err = test.samples(ofTest, &grey)
	}
	return set, err
}

// find lists the arrays, and returns the suffix of those with the training samples.
func (a *arrays) find() (suffix string, err error) {
	entries, err := fs.ReadDir(a, ".")
	if err != nil {
		return "", err
	}
	a.names = map[string]string{}
	var found []string
	for _, e := range entries {
		if name, is := strings.CutSuffix(e.Name(), ".npy"); is {
			a.names[strings.ToLower(name)] = e.Name()
			found = append(found, name)
		}
	}
	for _, suffix := range []string{"_train", ""} { // first by their own names
		if a.has(suffix) {
			if !a.firstReader {
				a.rename(found, "_test")
			}
			return suffix, nil
		}
	}
	a.rename(found, "")
	for _, suffix := range []string{"_train", ""} {
		if a.has(suffix) {
			return suffix, nil
		}
	}
	return "", fmt.Errorf("has the arrays [%s]: must have x_train and y_train, or x and y", strings.Join(found, " "))
}

// usual are other names of x and y, which scikit-learn, numpy.savez and public data sets have.
var usual = map[string]string{
	"x": "x", "data": "x", "features": "x", "inputs": "x", "images": "x", "arr_0": "x",
	"y": "y", "target": "y", "targets": "y", "label": "y", "labels": "y", "arr_1": "y",
}

// rename finds x and y, or their parts, under other names, each of which must be the only one. It
// looks for the names with a suffix.
func (a *arrays) rename(found []string, only string) {
	of := map[string][]string{}
	for _, name := range found {
		what, suffix := strings.ToLower(name), ""
		for _, part := range []string{"train", "test"} {
			if rest := strings.TrimSuffix(strings.TrimPrefix(what, part+"_"), "_"+part); rest != what {
				what, suffix = rest, "_"+part
			}
		}
		if what = usual[what]; what != "" && strings.HasSuffix(suffix, only) {
			of[what+suffix] = append(of[what+suffix], name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(of)) {
		if len(of[name]) == 1 && a.names[name] == "" {
			a.names[name] = a.names[strings.ToLower(of[name][0])]
			a.notes = append(a.notes, name+" is "+of[name][0])
		}
	}
}

// has reports whether there are samples in the arrays x and y with a suffix.
func (a *arrays) has(suffix string) bool {
	return a.names["x"+suffix] != "" && a.names["y"+suffix] != ""
}

// part is the training or the test part of a set.
type part struct {
	x      array
	labels []float64
}

func (a *arrays) part(suffix string) (p part, err error) {
	if p.x, err = a.read("x" + suffix); err != nil {
		return p, err
	}
	y, err := a.read("y" + suffix)
	if err != nil {
		return p, err
	}
	if len(p.x.shape) < 2 {
		return p, fmt.Errorf("x%s has the shape %v: must have the features of a sample in each row", suffix, p.x.shape)
	}
	if n := p.x.shape[0]; size(y.shape) != n || y.shape[0] != n {
		return p, fmt.Errorf("y%s has the shape %v: must have a label for each of %d samples; numpy.argmax(y, 1) makes some of one-hot vectors", suffix, y.shape, n)
	}
	p.labels = numbersOf[float64](y)
	return p, nil
}

func (a *arrays) read(name string) (array, error) {
	f, err := a.Open(a.names[name])
	if err != nil {
		return array{}, err
	}
	defer f.Close() //nolint:errcheck // nothing was written
	info, err := f.Stat()
	if err != nil {
		return array{}, err
	}
	read, err := readArray(bufio.NewReaderSize(f, 1<<16), min(info.Size(), a.limit))
	if err != nil {
		return array{}, fmt.Errorf("%s: %w", a.names[name], err)
	}
	return read, nil
}

// samples returns the samples with their classes. Grey has the numbers of grey values.
func (p part) samples(classes []uint16, grey *[256]float32) (Samples, error) {
	features := size(p.x.shape[1:])
	if p.x.isBytes() {
		return &greys{p.x.memory, grey, features, classes}, nil
	}
	r := &rows{numbersOf[float32](p.x), features, classes}
	for i, v := range r.values {
		if v-v != 0 { // NaN or infinite
			return nil, fmt.Errorf("sample %d has the value %g: must be finite", i/r.features, v)
		}
	}
	return r, nil
}
