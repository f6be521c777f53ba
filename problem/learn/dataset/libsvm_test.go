package dataset

import (
	"bufio"
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func TestReadLibsvm(t *testing.T) {
	dir := folder(t, map[string][]byte{
		"set.gz": []byte("-1 1:0.5 3:-2\n\n+1 2:1e-3\r\n-1 \n"),
		"set.t":  []byte("1 4:7"),
	})
	for _, name := range []string{"set", "set.gz"} {
		set, err := Open("libsvm:"+filepath.Join(dir, name), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if set.Features != 4 || set.Classes != 2 || set.Train.Len() != 3 || set.Test.Len() != 1 {
			t.Errorf("read %+v", set)
		}
		x := make([]float32, 4)
		for i, want := range [][]float32{{.5, 0, -2, 0}, {0, .001, 0, 0}, {0, 0, 0, 0}} {
			set.Train.Read(x, i)
			if !slices.Equal(x, want) || set.Train.Label(i) != i%2 {
				t.Errorf("sample %d is %v of class %d, want %v of class %d", i, x, set.Train.Label(i), want, i%2)
			}
		}
	}
}

func TestClassesAreTheLabelsInOrder(t *testing.T) {
	dir := folder(t, map[string][]byte{"set": []byte("7 1:1\n3 1:1\n9 1:1\n3 1:1\n")})
	set, err := Open("libsvm:"+filepath.Join(dir, "set"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []int{1, 0, 2, 0} {
		if set.Train.Label(i) != want {
			t.Errorf("sample %d is of class %d, want %d", i, set.Train.Label(i), want)
		}
	}
	if set.Test != nil {
		t.Error("a set without a test part has one")
	}
}

// What people find in files of this format.
func TestLibsvmInTheWild(t *testing.T) {
	for name, test := range map[string]struct {
		text string
		want []float32 // of the second sample
	}{
		"comments":         {"# made by hand\n1 1:1 # first\n2 2:5 # second\n", []float32{0, 5}},
		"queries":          {"1 qid:1 1:1\n2 qid:1 2:5\n", []float32{0, 5}},
		"indices from 0":   {"1 0:1\n2 1:5\n", []float32{0, 5}},
		"byte order mark":  {"\ufeff1 1:1\n2 2:5\n", []float32{0, 5}},
		"Windows newlines": {"1 1:1\r\n2 2:5\r\n", []float32{0, 5}},
	} {
		dir := folder(t, map[string][]byte{"set": []byte(test.text)})
		set, err := Open("libsvm:"+filepath.Join(dir, "set"), Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		x := make([]float32, set.Features)
		if set.Train.Read(x, 1); !slices.Equal(x, test.want) || set.Train.Len() != 2 || set.Classes != 2 {
			t.Errorf("%s: %v of %+v", name, x, set)
		}
	}
}

func TestDamagedLibsvm(t *testing.T) {
	var many strings.Builder
	for i := range 100 {
		fmt.Fprintf(&many, "%d 1:1\n", i)
	}
	for text, want := range map[string]string{
		"1 1:1\nx 1:1":          `DIR: line 2: label "x": must be a number`,
		"nan 1:1":               `DIR: line 1: label "nan": must be a number`,
		"1 1:1\n\n2 -1:1":       `DIR: line 3: entry "-1:1": must be INDEX:VALUE`,
		"1 1":                   `DIR: line 1: entry "1": must be INDEX:VALUE`,
		"1 9999999999:1":        `DIR: line 1: entry "9999999999:1": must be INDEX:VALUE`,
		"1 2:1 2:1":             `DIR: line 1: entry "2:1": indices must increase`,
		"1 1:":                  `DIR: line 1: entry "1:": must have a finite number as its value`,
		"1 1:inf":               `DIR: line 1: entry "1:inf": must have a finite number as its value`,
		"1 1:1\n2 2000000000:1": `DIR: has the feature index 2000000000: must be at most 33554432`,
		"24.1 1:1\n21 1:2":      `DIR: has the label 24.1: must be classes, not fractions; regression needs a table and problem.task: regression`,
		many.String():           `DIR: has 100 distinct labels in 100 samples: must be classes, of which there may be at most 50`,
		"":                      `has no training samples`,
		"1\n2\n":                `has samples without features`,
		"1 1:1\n1 1:2":          `has samples of one class only: classification needs at least two`,
	} {
		expect(t, "libsvm:", filepath.Join(folder(t, map[string][]byte{"set": []byte(text)}), "set"), want)
	}
	dir := folder(t, map[string][]byte{"set": []byte("1 1:1\n2 1:1"), "set.t": []byte("3 1:1")})
	expect(t, "libsvm:", filepath.Join(dir, "set"), "DIR.t: sample 1 has the label 3, which no training sample has")
	expect(t, "libsvm:", filepath.Join(dir, "other"), "neither DIR nor DIR.gz exists")
}

func FuzzLibsvm(f *testing.F) {
	f.Add([]byte("-1 1:0.5 3:-2\n\n+1 2:1e-3\r\n-1 \n"))
	f.Add([]byte("1 qid:3 0:1 1073741824:1 # x"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var s svmFile
		if s.decode(bytes.NewReader(text)) != nil || s.numFeatures > 1000 {
			return
		}
		// Nothing is lost: what is not zero adds up.
		var entries, all float64
		for _, v := range s.featureValues {
			entries += float64(v)
		}
		x := make([]float32, s.numFeatures)
		for i := range s.Len() {
			s.Read(x, i)
			for _, v := range x {
				all += float64(v)
			}
		}
		if s.Len() != len(s.labels) || entries != all {
			t.Errorf("%d samples with the sum %v became %d with %v", len(s.labels), entries, s.Len(), all)
		}
	})
}

func TestLinesEndAsAnySystemEndsThem(t *testing.T) {
	for _, text := range []string{"a\n\nbc\n", "a\r\n\r\nbc\r\n", "a\r\rbc\r", "a\r\rbc"} {
		lines := bufio.NewScanner(iotest.OneByteReader(strings.NewReader(text)))
		lines.Split(scanLinesAnyEnding)
		var got []string
		for lines.Scan() {
			got = append(got, lines.Text())
		}
		if strings.Join(got, ",") != "a,,bc" {
			t.Errorf("%q: %q", text, got)
		}
	}
}
