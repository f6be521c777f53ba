package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"weir/internal/json"
)

// Env is a randomly generated benchmark scenario: data set, clients and hyperparameters.
type Env struct {
	ID, Train, Clients, AtWork, Epochs, Steps, Batch, Hidden int
	Data, Speed, Split, Compress                             string
	Noise, LR, Horizon                                       float64 // Horizon is the run length in cycle times of the median client
	Seed                                                     int
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func generateEnv(id int) Env {
	r := rand.New(rand.NewPCG(uint64(id), 20261222))
	e := Env{ID: id, Seed: 1 + id%7}
	e.Data = pick(r, "mixture", "mixture", "mixture", "fashion-mnist", "fashion-mnist", "mnist")
	e.Clients = pick(r, 2, 3, 4, 5, 6, 6, 8, 8, 10, 12, 16, 20, 30, 40, 60, 100, 100, 200, 300)
	e.AtWork = e.Clients
	if e.Clients >= 6 {
		few := max(3, e.Clients/10)
		e.AtWork = pick(r, e.Clients, e.Clients, e.Clients, e.Clients/2, max(2, e.Clients/4), few, few)
	}
	e.Train = min(6000, max(pick(r, 600, 1200, 2400), 8*e.Clients))
	e.Speed = pick(r, "{kind: fixed}", "{kind: fixed}", "{kind: uniform, spread: 0.3}", "{kind: lognormal, sigma: 0.5}",
		"{kind: lognormal, sigma: 1}", "{kind: lognormal, sigma: 1}", "{kind: two-class, slow: 0.15, factor: 10}")
	e.Split = pick(r, "iid", "unequal", "dirichlet 1", "dirichlet 0.3", "dirichlet 0.3",
		"dirichlet 0.1", "dirichlet 0.1", "shards 2", "sorted")
	e.Batch = pick(r, 8, 16, 32)
	e.LR = pick(r, .02, .05, .1, .1, .2, .4)
	e.Epochs = pick(r, 1, 1, 1, 2, 5)
	if r.IntN(5) == 0 {
		e.Steps = pick(r, 1, 4, 20)
	}
	e.Hidden = pick(r, 0, 16, 32, 64)
	if r.IntN(4) == 0 {
		e.Compress = "{kind: topk, density: 0.03}"
	}
	if e.Data == "mixture" {
		e.Noise = pick(r, 0, 0, .2)
	}
	e.Horizon = pick(r, 25., 50.) * math.Sqrt(float64(e.Clients)/float64(e.AtWork))
	return e
}

const imageWidth, testSamples, numClasses = 14, 500, 10

// images returns Train + testSamples images of imageWidth^2 bytes, with their labels.
func (e Env) images(dir string) (x [][]byte, y []byte) {
	r := rand.New(rand.NewPCG(uint64(e.ID), 7))
	n := e.Train + testSamples
	if e.Data != "mixture" {
		pixels := readGzip(filepath.Join(dir, e.Data, "train-images-idx3-ubyte.gz"))[16:]
		labels := readGzip(filepath.Join(dir, e.Data, "train-labels-idx1-ubyte.gz"))[8:]
		for _, i := range r.Perm(len(labels))[:n] {
			image, small := pixels[i*784:], make([]byte, imageWidth*imageWidth)
			for k := range small {
				at := k/imageWidth*56 + k%imageWidth*2
				small[k] = byte((int(image[at]) + int(image[at+1]) + int(image[at+28]) + int(image[at+29])) / 4)
			}
			x, y = append(x, small), append(y, labels[i])
		}
		return x, y
	}
	var centres [2 * numClasses][imageWidth * imageWidth]float64 // two cluster centres per class, in a low-dimensional subspace
	basis := make([][imageWidth * imageWidth]float64, 12)
	for i := range basis {
		for j := range basis[i] {
			basis[i][j] = r.NormFloat64()
		}
	}
	for i := range centres {
		for _, b := range basis {
			c := r.NormFloat64()
			for j := range b {
				centres[i][j] += 7 * c * b[j]
			}
		}
	}
	for range n {
		c := r.IntN(2 * numClasses)
		sample := make([]byte, imageWidth*imageWidth)
		var z [12]float64
		for k := range z {
			z[k] = 9 * r.NormFloat64()
		}
		for j := range sample {
			v := 128 + centres[c][j] + 12*r.NormFloat64()
			for k := range z {
				v += z[k] * basis[k][j] * .5
			}
			sample[j] = byte(min(255, max(0, v)))
		}
		label := byte(c / 2)
		if len(x) < e.Train && r.Float64() < e.Noise {
			label = byte(r.IntN(numClasses))
		}
		x, y = append(x, sample), append(y, label)
	}
	return x, y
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

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// writeDataset writes the data set into dir, and returns the environment's config overrides.
func (e Env) writeDataset(data, dir string) []string {
	x, y := e.images(data)
	for _, part := range []struct {
		name     string
		from, to int
	}{{"train", 0, e.Train}, {"t10k", e.Train, e.Train + testSamples}} {
		var images, labels bytes.Buffer
		must(0, binary.Write(&images, binary.BigEndian, []uint32{0x803, uint32(part.to - part.from), imageWidth, imageWidth}))
		must(0, binary.Write(&labels, binary.BigEndian, []uint32{0x801, uint32(part.to - part.from)}))
		for i := part.from; i < part.to; i++ {
			images.Write(x[i])
			labels.WriteByte(y[i])
		}
		must(0, os.WriteFile(filepath.Join(dir, part.name+"-images-idx3-ubyte"), images.Bytes(), 0o600))
		must(0, os.WriteFile(filepath.Join(dir, part.name+"-labels-idx1-ubyte"), labels.Bytes(), 0o600))
	}
	kind, number, _ := strings.Cut(e.Split, " ")
	split := "{kind: " + kind + "}"
	switch kind {
	case "dirichlet":
		split = "{kind: dirichlet, alpha: " + number + "}"
	case "shards":
		split = "{kind: shards, shards: " + number + "}"
	case "unequal": // sizes by Zipf's law
		parts, total := make([][]int, e.Clients), 0.
		for i := range parts {
			total += 1 / float64(i+1)
		}
		at, sum := 0, 0.
		for i := range parts {
			sum += 1 / float64(i+1)
			for end := max(at+1, int(sum/total*float64(e.Train-e.Clients))+i+1); at < min(end, e.Train); at++ {
				parts[i] = append(parts[i], at)
			}
		}
		path := filepath.Join(dir, "clients.json")
		must(0, os.WriteFile(path, must(json.Marshal(parts)), 0o600))
		split = "{kind: file, file: " + path + "}"
	}
	model := "{kind: logistic}"
	if e.Hidden > 0 {
		model = fmt.Sprintf("{kind: mlp, hidden: [%d]}", e.Hidden)
	}
	work := fmt.Sprintf("epochs: %d", e.Epochs)
	if e.Steps > 0 {
		work = fmt.Sprintf("steps: %d", e.Steps)
	}
	sets := []string{
		fmt.Sprintf("problem={kind: learn, dataset: 'idx:%s', model: %s, partition: %s}", dir, model, split),
		fmt.Sprintf("clients={count: %d, concurrency: %d, speed: %s}", e.Clients, e.AtWork, e.Speed),
		fmt.Sprintf("local={lr: %g, batch: %d, %s}", e.LR, e.Batch, work),
		fmt.Sprintf("stop.time=%gs", e.Horizon), fmt.Sprintf("evaluate.every=%gs", e.Horizon/curvePoints), "checkpoint.every=0s",
		fmt.Sprintf("seed=%d", e.Seed),
	}
	if e.Compress != "" {
		sets = append(sets, "compress="+e.Compress)
	}
	return sets
}
