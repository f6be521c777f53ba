package spill

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"

	"weir/compress"
	"weir/ledger"
)

var _ ledger.Mirrors[float32] = (*Store[*compress.Mirror[float32]])(nil)

func codec(t *testing.T) *compress.Codec[float32] {
	t.Helper()
	cfg := compress.DefaultConfig()
	cfg.Compressor, cfg.Feedback = compress.TopK{Share: compress.Share{K: 3, Values: compress.FP32}},
		compress.EF21{ServerMemory: compress.PerClient}
	c, err := compress.NewCodec[float32](cfg, 20, 1)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// stores are a store of mirrors and one of memories.
type stores struct {
	mirrors  *Store[*compress.Mirror[float32]]
	memories *Store[*compress.Memory[float32]]
}

func open(c *compress.Codec[float32], config Config) stores {
	if config.Warn == nil {
		config.Warn = func(err error) { panic(err) }
	}
	fresh := func() *compress.Memory[float32] { return c.NewMemory(0) }
	return stores{New(config, c.NewMirror, c.RestoreMirror), New(config, fresh, c.RestoreMemory)}
}

// Stores with room for a few vectors hold the same as those with room for all, whatever is used in
// whatever order. Memories grow: they get a second vector when an update comes back.
func TestSpilledVectorsAreTheSame(t *testing.T) {
	c := codec(t)
	dir := t.TempDir()
	few := open(c, Config{Budget: 4 * 100, Dir: dir})
	all := open(c, Config{Budget: 1 << 30, Dir: dir})
	random := rand.New(rand.NewPCG(1, 2))
	encoder := c.NewEncoder()
	sum, g := make([]float32, 20), make([]float32, 20)
	for range 2000 {
		client := uint32(random.IntN(50))
		if few.mirrors.Has(client) != all.mirrors.Has(client) || few.memories.Has(client) != all.memories.Has(client) {
			t.Fatalf("client %d: one store knows it", client)
		}
		for i := range g {
			g[i] = float32(random.NormFloat64())
		}
		refused := random.IntN(5) == 0
		for _, s := range []stores{few, all} {
			m := s.memories.Take(client)
			update, _, err := encoder.Encode(nil, compress.ID{Client: client}, m, g)
			if err != nil {
				t.Fatal(err)
			}
			if refused {
				err = c.Return(m, update)
			} else if f, _, fault := c.Parse(update); fault == nil {
				c.Advance(s.mirrors.Get(client), sum, 1, f)
			} else {
				err = fault
			}
			if err != nil {
				t.Fatal(err)
			}
			s.memories.Set(client, m)
		}
		other := uint32(random.IntN(50))
		if few.memories.Has(other) && !bytes.Equal(few.memories.Append(nil, other), all.memories.Append(nil, other)) {
			t.Fatalf("client %d: the memories differ", other)
		}
		if a, b := few.mirrors.Get(client).Append(nil), all.mirrors.Get(client).Append(nil); !bytes.Equal(a, b) {
			t.Fatalf("client %d: the mirrors differ", client)
		}
	}
	if n := few.memories.lru.Len(); few.memories.usedBytes > 400 || n > 4 || all.memories.file != nil {
		t.Errorf("%d memories of %d bytes in memory with room for 400", n, few.memories.usedBytes)
	}
	for _, s := range []stores{few, all} {
		s.mirrors.Close()
		s.memories.Close()
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%d files are left", len(left))
	}
}

// When the disk refuses, vectors stay in memory. They move when there is room again.
func TestFullDiskLosesNothing(t *testing.T) {
	dir, warnings := t.TempDir()+"/missing", 0
	s := open(codec(t), Config{Dir: dir, Warn: func(error) { warnings++ }}).mirrors
	defer s.Close()
	first := s.Get(1)
	s.Get(2)
	if s.Get(3); s.Get(1) != first || s.lru.Len() != 3 {
		t.Error("a mirror that could not be written is gone")
	}
	if warnings != 2 {
		t.Errorf("%d warnings", warnings)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if s.Get(4); s.lru.Len() != 1 || !s.Has(1) {
		t.Errorf("%d mirrors in memory with room for none", s.lru.Len())
	}
}
