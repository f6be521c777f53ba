// Package versioncost times the arithmetic of a run's updates and versions, for weir bench methods.
// It uses only what release 0.5.0 has, because scripts/size/cputime.py also builds it in that release.
package versioncost

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/vec"
)

const (
	clients        = 2    // each has one update in every version
	warmUpVersions = 2    // these allocate the buffers
	updateScale    = 0.05 // of an update's values, relative to the model's
)

// Stage is the median cost of one operation.
type Stage struct {
	Name   string  `json:"stage"`
	NS     int64   `json:"ns"`
	CPUNS  int64   `json:"cpu_ns"` // of all cores together; 0 if the system does not report it
	Copies float64 `json:"copies"` // CPUNS relative to that of the stage copy
}

// Result holds the costs of a config.
type Result struct {
	Name   string  `json:"name"`
	N      int     `json:"n"`
	Digest string  `json:"digest"` // of the last version; the same on every machine
	Stages []Stage `json:"stages"`
}

// Workload is a server's model, with the clients that update it and a worker that downloads it.
type Workload struct {
	Model   *ledger.Model[float32]
	Encoder *compress.Encoder[float32]

	memories          [clients]*compress.Memory[float32]
	random            *rand.Rand
	noise             []float32 // every update is a rotation of this vector
	delta, downloaded []float32
	update, whole     []byte
	watch             stopwatch
}

// New returns the workload of a config for a model of n Gaussian parameters.
func New(c config.Config, n int) (*Workload, error) {
	w := &Workload{random: rand.New(rand.NewPCG(1, 2)), noise: make([]float32, n), delta: make([]float32, n)}
	for i := range w.noise {
		w.noise[i] = float32(w.random.NormFloat64())
	}
	m, err := ledger.NewMachine(c.Ledger(), c.Compress, c.Outer.Optimiser, w.noise)
	if err != nil {
		return nil, err
	}
	vec.Scale(w.noise, updateScale)
	w.Model, w.Encoder, w.downloaded = m.Model, m.Model.Codec().NewEncoder(), vec.Clone(m.Model.Newest().X)
	for i := range w.memories {
		w.memories[i] = m.Model.Codec().NewMemory(0)
	}
	return w, nil
}

// UpdateBytes returns the size of the newest update.
func (w *Workload) UpdateBytes() int { return len(w.update) }

// Measure times the given number of versions.
func (w *Workload) Measure(ctx context.Context, name string, versions int) (Result, error) {
	for i := range warmUpVersions + versions {
		if ctx.Err() != nil {
			return Result{}, errors.New("interrupted")
		}
		if i == warmUpVersions {
			w.watch = nil
		}
		if err := w.makeVersion(); err != nil {
			return Result{}, err
		}
	}
	if len(w.Model.Delta()) > 0 && !slices.Equal(w.downloaded, w.Model.Newest().X) {
		return Result{}, errors.New("the downloaded model differs from the server's: please report this bug")
	}
	return Result{name, len(w.noise), w.Model.Digest(), w.watch.summariseStages()}, nil
}

func (w *Workload) makeVersion() (err error) {
	for client := range uint32(clients) {
		if err := w.sendUpdate(client); err != nil {
			return err
		}
	}
	w.watch.timeStage("commit", func() { w.Model.Commit(1, 1, clients) })
	if len(w.Model.Delta()) > 0 {
		if w.watch.timeStage("download", func() { err = w.applyDelta() }); err != nil {
			return err
		}
	}
	v := w.Model.Newest()
	w.watch.timeStage("whole", func() { w.whole, err = w.Model.VersionCodec().AppendWholeVersion(w.whole[:0], v.Number, v.X) })
	return err
}

func (w *Workload) sendUpdate(client uint32) (err error) {
	w.watch.timeStage("copy", func() { copy(w.delta, w.noise) })
	moved := copy(w.delta, w.noise[w.random.IntN(len(w.noise)):])
	copy(w.delta[moved:], w.noise)
	id := compress.ID{Client: client, Seq: w.Model.Newest().Number + 1}
	w.watch.timeStage("encode", func() { w.update, _, err = w.Encoder.Encode(w.update[:0], id, w.memories[client], w.delta) })
	if err == nil {
		w.watch.timeStage("update", func() { err = w.admitUpdate(id) })
	}
	return err
}

func (w *Workload) admitUpdate(id compress.ID) error {
	frames, why := w.Model.Check(ledger.Command{Kind: ledger.Admit, Client: id.Client, Seq: id.Seq}, w.update)
	if why != ledger.None {
		return fmt.Errorf("update %d failed verification: %v", id.Seq, why)
	}
	w.Model.Norm(frames)
	w.Model.Decode(frames, 1.0/clients, 1)
	return nil
}

func (w *Workload) applyDelta() error {
	codec := w.Model.VersionCodec()
	frames, err := codec.Delta.Frames(nil, w.Model.Delta())
	for _, f := range frames {
		codec.Delta.Add(w.downloaded, 1, f)
	}
	codec.RoundVersion(w.downloaded)
	return err
}

// stopwatch holds the times of each stage, in the order of first use.
type stopwatch []stageTimes

type stageTimes struct {
	name      string
	wall, cpu []time.Duration
}

func (s *stopwatch) timeStage(name string, run func()) {
	i := slices.IndexFunc(*s, func(t stageTimes) bool { return t.name == name })
	if i < 0 {
		i, *s = len(*s), append(*s, stageTimes{name: name})
	}
	t, began, used := &(*s)[i], time.Now(), readCPUTime()
	run()
	t.wall, t.cpu = append(t.wall, time.Since(began)), append(t.cpu, readCPUTime()-used)
}

// summariseStages returns the medians. The first stage is the unit of Copies.
func (s stopwatch) summariseStages() (stages []Stage) {
	for _, t := range s {
		cpu := findMedian(t.cpu)
		stages = append(stages, Stage{t.name, findMedian(t.wall), cpu, float64(cpu) / float64(max(1, findMedian(s[0].cpu)))})
	}
	return stages
}

func findMedian(times []time.Duration) int64 {
	return slices.Sorted(slices.Values(times))[len(times)/2].Nanoseconds()
}
