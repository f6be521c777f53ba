package dataset

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/internal/suite"
)

func TestOpenSaysWhatWouldBeRight(t *testing.T) {
	for name, want := range map[string]string{
		"fashion-mnst": "must be synthetic, a9a, fashion-mnist, mnist, shakespeare, w8a, or csv:PATH, parquet:PATH, jsonl:PATH, xlsx:PATH, leaf:PATH, idx:PATH, libsvm:PATH, npz:PATH or text:PATH",
		"arff:x":       `unknown data set format "arff": must be one of [csv parquet jsonl xlsx leaf idx libsvm npz text]`,
		"w8a": "neither nowhere/w8a/w8a nor nowhere/w8a/w8a.gz exists; get it with: weir data get w8a " +
			"(or set the data folder with --data DIR or WEIR_DATA)",
	} {
		if _, err := Open(name, Options{Folder: "nowhere"}); err == nil || err.Error() != want {
			t.Errorf("%s: got  %v\nwant %s", name, err, want)
		}
	}
}

// A run's folder keeps digests of these files.
func TestFilesOfASet(t *testing.T) {
	dir := folder(t, map[string][]byte{"x.npy": nil, "notes.txt": nil})
	for name, want := range map[Name][]string{
		"mnist":              nil,
		"csv:a/train.csv.gz": {"a/train.csv", "a/test.csv", "a/train.csv.gz", "a/test.csv.gz"},
		"libsvm:a9a":         {"a9a", "a9a.t", "a9a.gz", "a9a.t.gz"},
		"text:play":          {"play", "play.gz"},
		"npz:" + Name(dir):   {dir, filepath.Join(dir, "x.npy"), dir + ".gz", filepath.Join(dir, "x.npy.gz")},
	} {
		if got := name.Files(); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestSyntheticIsDrawnFromTheSeed(t *testing.T) {
	x, y := make([]float32, syntheticFeatures), make([]float32, syntheticFeatures)
	first, same, other := generateSyntheticSet(1), generateSyntheticSet(1), generateSyntheticSet(2)
	first.Test.Read(x, 5)
	if same.Test.Read(y, 5); x[0] != y[0] {
		t.Error("the same seed draws another sample")
	}
	if other.Test.Read(y, 5); x[0] == y[0] {
		t.Error("another seed draws the same sample")
	}
}

// The nearest of all modes says the class about as well as anything can.
func TestSyntheticClassesOverlapALittle(t *testing.T) {
	random := rand.New(rand.NewPCG(3, syntheticRandomStream))
	centres := drawClusterCentres(random)
	samples := drawSamples(centres, 2000, random)
	x := make([]float32, syntheticFeatures)
	right := 0
	for i := range samples.Len() {
		samples.Read(x, i)
		best, least := 0, float32(1e9)
		for mode := range syntheticClasses * syntheticModesPerClass {
			d := float32(0)
			for j, c := range centres[mode*syntheticFeatures:][:syntheticFeatures] {
				d += (x[j] - c) * (x[j] - c)
			}
			if d < least {
				best, least = mode/syntheticModesPerClass, d
			}
		}
		if best == samples.Label(i) {
			right++
		}
	}
	if share := float64(right) / float64(samples.Len()); share < .93 || share > .99 {
		t.Errorf("the nearest mode is right for %.3f of the samples", share)
	}
}

// The real sets have the shapes that their publishers give.
func TestRealSets_Data(t *testing.T) {
	for _, want := range []struct {
		name                                   string
		features, classes, train, test, owners int
	}{
		{"fashion-mnist", 784, 10, 60000, 10000, 0},
		{"mnist", 784, 10, 60000, 10000, 0},
		{"a9a", 123, 2, 32561, 16281, 0},
		{"w8a", 300, 2, 49749, 0, 0},
		{"shakespeare", 16, 65, 925324, 102653, 141},
	} {
		t.Run(want.name, func(t *testing.T) {
			set, err := Open(want.name, Options{Folder: suite.Data(t, want.name), Context: 16})
			if err != nil {
				t.Fatal(err)
			}
			got := want
			got.features, got.classes, got.train, got.test, got.owners = set.Features, set.Classes, set.Train.Len(), 0, len(set.Owners)
			if set.Test != nil {
				got.test = set.Test.Len()
			}
			if got != want || strings.Contains(set.Name, ":") {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}
