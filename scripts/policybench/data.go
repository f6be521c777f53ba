package main

import (
	"compress/gzip"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"weir/problem/learn/dataset"
	"weir/problem/learn/partition"
)

const (
	imageWidth  = 7 // images are averaged over 4 x 4 pixels, which keeps a run at a tenth of a second
	numFeatures = imageWidth * imageWidth
	numClasses  = 10
	testSamples = 500
)

// sampleTable holds labelled samples. It implements dataset.Samples.
type sampleTable struct {
	features [][numFeatures]float32
	labels   []int
}

func (t sampleTable) Len() int                { return len(t.labels) }
func (t sampleTable) Label(i int) int         { return t.labels[i] }
func (t sampleTable) Read(x []float32, i int) { copy(x, t.features[i][:]) }

// generateSamples returns Train training samples, Pretrain pretraining samples and testSamples test
// samples, with features of mean 0 and variance 1. Dir holds the public data sets.
func (e Env) generateSamples(dir string) sampleTable {
	r := rand.New(rand.NewPCG(uint64(e.ID), 7))
	count := e.Train + e.Pretrain + testSamples
	t := sampleTable{make([][numFeatures]float32, count), make([]int, count)}
	if e.Data == "mixture" || e.Data == "ratings" { // ratings use only the labels, for the clients' sizes
		e.sampleGaussianMixture(t, r)
	} else {
		sampleImages(t, filepath.Join(dir, e.Data), r)
	}
	var mean, squares float64
	n := float64(t.Len() * numFeatures)
	for i := range t.features {
		for _, v := range t.features[i] {
			mean, squares = mean+float64(v)/n, squares+float64(v*v)/n
		}
	}
	for i := range t.features {
		for k, v := range t.features[i] {
			t.features[i][k] = float32((float64(v) - mean) / math.Sqrt(squares-mean*mean))
		}
	}
	if e.Start == shiftedInputs {
		e.shiftPretrainingInputs(t, r)
	}
	return t
}

func sampleImages(t sampleTable, dir string, r *rand.Rand) {
	const width, block = 28, 28 / imageWidth
	pixels := readGzip(filepath.Join(dir, "train-images-idx3-ubyte.gz"))[16:]
	labels := readGzip(filepath.Join(dir, "train-labels-idx1-ubyte.gz"))[8:]
	for i, from := range r.Perm(len(labels))[:t.Len()] {
		for k, v := range pixels[from*width*width:][:width*width] {
			t.features[i][k/width/block*imageWidth+k%width/block] += float32(v)
		}
		t.labels[i] = int(labels[from])
	}
}

// sampleGaussianMixture draws two Gaussian clusters per class, in a low-dimensional subspace.
func (e Env) sampleGaussianMixture(t sampleTable, r *rand.Rand) {
	const rank = 12
	basis, centres := sampleNormal(r, rank*numFeatures, 1), sampleNormal(r, 2*numClasses*rank, 7)
	for i := range t.labels {
		c := r.IntN(2 * numClasses)
		copy(t.features[i][:], sampleNormal(r, numFeatures, 12))
		for k, z := range sampleNormal(r, rank, 4.5) {
			for j := range numFeatures {
				t.features[i][j] += (centres[c*rank+k] + z) * basis[k*numFeatures+j]
			}
		}
		if t.labels[i] = c / 2; i < e.Train && r.Float64() < e.Noise {
			t.labels[i] = r.IntN(numClasses)
		}
	}
}

func sampleNormal(r *rand.Rand, n int, deviation float64) []float32 {
	values := make([]float32, n)
	for i := range values {
		values[i] = float32(deviation * r.NormFloat64())
	}
	return values
}

var gzipCache = map[string][]byte{}

func readGzip(path string) []byte {
	if gzipCache[path] == nil {
		f := must(os.Open(path))
		defer f.Close()
		gzipCache[path] = must(io.ReadAll(must(gzip.NewReader(f))))
	}
	return gzipCache[path]
}

// splitSamples divides the training samples among the clients.
func (e Env) splitSamples(set *dataset.Set) *partition.Partition {
	var rule partition.Rule
	switch kind, alpha, _ := strings.Cut(e.Split, " "); kind {
	case "zipf":
		return e.splitBySize(func(i int) float64 { return 1 / float64(i+1) })
	case "dominant": // client 0 has three quarters of the data
		return e.splitBySize(func(i int) float64 { return 1 + float64((3*e.Clients-4)*max(0, 1-i)) })
	case "dirichlet":
		rule = partition.Dirichlet{Alpha: must(strconv.ParseFloat(alpha, 64))}
	default:
		rule = must(partition.Rules.Get(kind))
	}
	return must(rule.Assign(set, e.Clients, rand.New(rand.NewPCG(uint64(e.ID), 8))))
}

// splitBySize gives each client one sample, and divides the others in proportion to size.
func (e Env) splitBySize(size func(client int) float64) *partition.Partition {
	lists, total := make([][]int32, e.Clients), 0.
	for i := range lists {
		total += size(i)
	}
	next, sum := 0, 0.
	for i := range lists {
		sum += size(i)
		for end := int(sum/total*float64(e.Train-e.Clients)) + i + 1; next < end; next++ {
			lists[i] = append(lists[i], int32(next))
		}
	}
	return partition.New(lists)
}
