package dataset

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// npy is a file of numpy.save with the given elements.
func npy(form, order, shape string, elements any) []byte {
	header := fmt.Sprintf("{'descr': '%s', 'fortran_order': %s, 'shape': (%s), }", form, order, shape)
	header = fmt.Sprintf("%-117s\n", header)
	b := binary.LittleEndian.AppendUint16([]byte("\x93NUMPY\x01\x00"), uint16(len(header)))
	var end binary.ByteOrder = binary.LittleEndian
	if form[0] == '>' {
		end = binary.BigEndian
	}
	b, err := binary.Append(append(b, header...), end, elements)
	if err != nil {
		panic(err)
	}
	return b
}

// savez writes a file of numpy.savez_compressed.
func savez(t *testing.T, files map[string][]byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "set.npz")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	archive := zip.NewWriter(f)
	for name, content := range files {
		w, err := archive.Create(name)
		if err == nil {
			_, err = w.Write(content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return path
}

// Three samples of two features, 1 2, 3 4 and 5 6, of the classes 0 1 0.
func TestReadNPZ(t *testing.T) {
	y := npy("<i8", "False", "3,", []int64{3, 7, 3})
	for name, x := range map[string][]byte{
		"float32":     npy("<f4", "False", "3, 2", []float32{1, 2, 3, 4, 5, 6}),
		"float64":     npy("<f8", "False", "3, 2", []float64{1, 2, 3, 4, 5, 6}),
		"big endian":  npy(">i2", "False", "3, 2", []int16{1, 2, 3, 4, 5, 6}),
		"by column":   npy("<f8", "True", "3, 2", []float64{1, 3, 5, 2, 4, 6}),
		"of one line": npy("<u4", "False", "3, 1, 2, 1", []uint32{1, 2, 3, 4, 5, 6}),
	} {
		files := map[string][]byte{"X.npy": x, "y.npy": y, "other.npy": nil}
		for _, path := range []string{savez(t, files), folder(t, files)} {
			set, err := Open("npz:"+path, Options{})
			if err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			got := make([]float32, 2)
			for i, want := range [][]float32{{1, 2}, {3, 4}, {5, 6}} {
				if set.Train.Read(got, i); !slices.Equal(got, want) || set.Train.Label(i) != i%2 {
					t.Errorf("%s: sample %d is %v of class %d", name, i, got, set.Train.Label(i))
				}
			}
			if set.Test != nil || set.Classes != 2 || set.Features != 2 {
				t.Errorf("%s: read %+v", name, set)
			}
		}
	}
	if a, err := readArray(bytes.NewReader(npy("|i1", "True", "2, 3, 2", []int8{0, 6, 2, 8, 4, 10, 1, 7, 3, 9, 5, -11})),
		1000); err != nil ||
		!slices.Equal(decodeElements[float64](a), []float64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, -11}) {
		t.Errorf("three dimensions by column: %v, %v", decodeElements[float64](a), err)
	}
}

// Images of bytes are the same set in both formats.
func TestImagesOfNPZAreThoseOfIDX(t *testing.T) {
	want, err := Open("idx:"+folder(t, small()), Options{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := Open("npz:"+savez(t, map[string][]byte{
		"x_train.npy": npy("|u1", "False", "3, 2, 2", []byte{0, 0, 0, 0, 255, 255, 255, 255, 0, 255, 0, 255}),
		"y_train.npy": npy("|u1", "False", "3,", []byte{0, 2, 1}),
		"x_test.npy":  npy("|u1", "False", "1, 2, 2", []byte{0, 0, 255, 255}),
		"y_test.npy":  npy("|u1", "False", "1,", []byte{1}),
	}), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got.Height != 2 || got.Width != 2 || got.Classes != 3 || got.Test.Label(0) != 1 {
		t.Errorf("read %+v", got)
	}
	x, y := make([]float32, 4), make([]float32, 4)
	for i := range 3 {
		want.Train.Read(x, i)
		if got.Train.Read(y, i); !slices.Equal(x, y) {
			t.Errorf("image %d is %v, want %v", i, y, x)
		}
	}
}

// Arrays may have the names of NumPy, scikit-learn and public data sets, and the set says so.
func TestNamesOfArrays(t *testing.T) {
	x, y := npy("<f4", "False", "2, 2", []float32{1, 2, 3, 4}), npy("<i8", "False", "2,", []int64{0, 1})
	for _, c := range []struct {
		x, y  string
		tests bool
		notes int
	}{
		{"arr_0", "arr_1", false, 2},
		{"data", "target", false, 2},
		{"train_images", "train_labels", false, 2},
		{"X_Train", "Y_Train", false, 0},
		{"test_x", "test_y", true, 2},
	} {
		files := map[string][]byte{c.x + ".npy": x, c.y + ".npy": y}
		if c.tests {
			files["train_x.npy"], files["train_y.npy"], c.notes = x, y, 4
		}
		set, err := Open("npz:"+savez(t, files), Options{})
		if err != nil || set.Train.Len() != 2 || (set.Test != nil) != c.tests || len(set.Notes) != c.notes {
			t.Errorf("%s and %s: %+v, %v", c.x, c.y, set, err)
		}
	}
	mixed := map[string][]byte{"x.npy": x, "y.npy": y, "test_x.npy": x, "test_y.npy": y}
	if set, err := Open("npz:"+savez(t, mixed), Options{}); err != nil || set.Test == nil {
		t.Errorf("x and y beside test_x and test_y: %+v, %v", set, err)
	}
}

func TestDamagedNPZ(t *testing.T) {
	x, y := npy("<f4", "False", "2, 2", []float32{1, 2, 3, 4}), npy("<i8", "False", "2,", []int64{0, 1})
	for want, files := range map[string]map[string][]byte{
		"has the arrays [images]: must have x_train and y_train, or x and y":                                                                       {"images.npy": x},
		"x.npy: is not a .npy file written by numpy.save":                                                                                          {"x.npy": []byte("PK"), "y.npy": y},
		"x.npy: has the type |O: must be integers or floats; convert text labels with numpy.unique(y, return_inverse=True)[1] before splitting y":  {"x.npy": npy("|O", "False", "2, 2", x), "y.npy": y},
		"y.npy: has the type <U3: must be integers or floats; convert text labels with numpy.unique(y, return_inverse=True)[1] before splitting y": {"x.npy": x, "y.npy": npy("<U3", "False", "2,", x)},
		"x.npy: has the shape (1000000, 1000000): too large, or the file is cut short":                                                             {"x.npy": npy("<f4", "False", "1000000, 1000000", x), "y.npy": y},
		"x.npy: has the shape (100, 2): too large, or the file is cut short":                                                                       {"x.npy": npy("<f4", "False", "100, 2", []float32{1}), "y.npy": y},
		"x.npy: has the shape (0, 2): must not be empty":                                                                                           {"x.npy": npy("<f4", "False", "0, 2", []byte{}), "y.npy": y},
		"x has the shape [4]: must have the features of a sample in each row":                                                                      {"x.npy": npy("<f4", "False", "4,", []float32{1, 2, 3, 4}), "y.npy": y},
		"y has the shape [2 2]: must have a label for each of 2 samples; convert one-hot vectors with numpy.argmax(y, 1)":                          {"x.npy": x, "y.npy": x},
		"sample 1 has the value NaN: must be finite":                                                                                               {"x.npy": npy("<f4", "False", "2, 2", []uint32{0, 0, 0x7fc00000, 0}), "y.npy": y},
		"x has the shape [2 2] and the type <f4, x_test [2 1] and <f4: must differ only in the number of samples":                                  {"x.npy": x, "y.npy": y, "x_test.npy": npy("<f4", "False", "2, 1", []float32{1, 2}), "y_test.npy": y},
	} {
		expect(t, "npz:", folder(t, files), "DIR: "+want)
	}
	expect(t, "npz:", filepath.Join(t.TempDir(), "none"), "DIR does not exist")
	expect(t, "npz:", filepath.Join(folder(t, map[string][]byte{"a": x}), "a"),
		"DIR: is neither a numpy.savez file nor a folder: zip: not a valid zip file")
}

func FuzzNPY(f *testing.F) {
	f.Add(npy("<f8", "True", "3, 2", []float64{1, 3, 5, 2, 4, 6}))
	f.Add(npy("|b1", "False", "", []byte{1}))
	f.Add(npy("|b1", "False", "1,", []byte{1}))
	f.Fuzz(func(t *testing.T, text []byte) {
		a, err := readArray(bytes.NewReader(text), int64(len(text)))
		if err == nil && len(decodeElements[float32](a)) != elementCount(a.shape) {
			t.Errorf("the shape %v has %d elements", a.shape, len(decodeElements[float32](a)))
		}
	})
}
