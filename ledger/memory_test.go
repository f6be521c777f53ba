package ledger

import (
	"math"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/outer"
)

// Three clients with f_i = (x - c_i)^2 / 2, local steps of 1/10 and cycles of 1, 3/5 and 1/5 s; a
// version every half second moves the model by all of H, its own updates included.
func TestWorkedMemoryInWindows(t *testing.T) {
	c := compress.DefaultConfig()
	c.Feedback = compress.EF21{ServerMemory: compress.ServerMemory{Memory: "mean"}}
	m, err := NewModel(c, 1, outer.Default, []float64{0})
	if err != nil {
		t.Fatal(err)
	}
	m.enableUpdateMemory(aggregate.MeanMemory{})
	optima := []float64{6, 0, 3}
	encoder := m.Codec().NewEncoder()
	base := make([]float64, len(optima)) // the model that each client works from
	memory := make([]*compress.Memory[float64], len(optima))
	for i := range memory {
		memory[i] = m.Codec().NewMemory(0)
	}
	for version, want := range []float64{1. / 10, 119. / 300, 6151. / 9000, 252239. / 270000, 9530731. / 8100000} {
		arrived := []uint32{0, 1, 2}
		if version%2 == 0 {
			arrived = arrived[2:]
		}
		for _, i := range arrived {
			id := compress.ID{Client: i, Seq: uint64(version), Base: uint64(version)}
			update, _, err := encoder.Encode(nil, id, memory[i], []float64{(base[i] - optima[i]) / 10})
			if err != nil {
				t.Fatal(err)
			}
			frames, err := m.Codec().Frames(nil, update)
			if err != nil {
				t.Fatal(err)
			}
			m.Decode(frames, 1, 1)
		}
		m.updateMemory.Fresh = float64(len(arrived)) / float64(len(optima)) // their share of H
		m.Commit(1, 1, float64(len(optima)))
		for _, i := range arrived {
			base[i] = m.Newest().X[0]
		}
		if got := m.Newest().X[0]; math.Abs(got-want) > 1e-12 {
			t.Errorf("version %d is %.15f, want %.15f", version+1, got, want)
		}
	}
}

// The server's memory does not grow with the clients, but for a few bytes each.
func TestServerMemoryOfManyClients(t *testing.T) {
	const dim, clients, each = 1000, 10_000, 64
	c := compress.DefaultConfig()
	c.Feedback = compress.EF21{ServerMemory: compress.ServerMemory{Memory: "mean"}}
	m, err := NewModel(c, 1, outer.Default, make([]float32, dim))
	if err != nil {
		t.Fatal(err)
	}
	m.enableUpdateMemory(aggregate.MeanMemory{Fresh: .5})
	encoder := m.Codec().NewEncoder()
	g := make([]float32, dim)
	for i := range uint32(clients) {
		g[i%dim]++
		update, _, err := encoder.Encode(nil, compress.ID{Client: i}, m.Codec().NewMemory(0), g)
		if err != nil {
			t.Fatal(err)
		}
		frames, err := m.Codec().Frames(nil, update)
		if err != nil {
			t.Fatal(err)
		}
		m.Decode(frames, 1, 1)
		if i%10 == 9 {
			m.Commit(.1, 1, clients)
		}
	}
	const vectors = 3 * 4 * dim // the model, the window's sum and the memory
	if size := len(m.AppendSnapshot(nil)); size > vectors+each*clients {
		t.Errorf("a snapshot of %d parameters and %d clients has %d bytes", dim, clients, size)
	} else {
		t.Logf("%d bytes for each client", (size-vectors)/clients)
	}
}
