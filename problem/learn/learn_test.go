package learn

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/network"
	"weir/problem/learn/partition"
)

// setup is a run of a problem.
type setup struct {
	Config
	problem.Run
}

func defaults() setup {
	return setup{DefaultConfig(), problem.Run{Clients: 100, Seed: 1, Local: problem.Local{LR: .05, Batch: 32, Epochs: 1}}}
}

func (s setup) in(data string) (*Problem, error) {
	s.Data = data
	return s.open(s.Run)
}

// small is a run on the synthetic set with ten clients.
func small() setup {
	c := defaults()
	c.Model.Model = perceptron(8)
	c.Clients = 10
	return c
}

func open(tb testing.TB, c setup, data string) *Problem {
	tb.Helper()
	p, err := c.in(data)
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

func TestOpenSaysWhichKeyIsWrong(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
		return path
	}
	prose := dataset.Name("text:" + write("prose.txt", strings.Repeat("all work and no play. ", 100)))
	play := dataset.Name("text:" + write("play.txt", "JACK:\n"+strings.Repeat("all work and no play. ", 100)))
	for want, change := range map[string]func(*setup){
		`problem.dataset: must be synthetic, a9a, fashion-mnist, mnist, shakespeare, w8a, or csv:PATH, parquet:PATH, jsonl:PATH, xlsx:PATH, leaf:PATH, idx:PATH, libsvm:PATH, npz:PATH or text:PATH`: func(c *setup) { c.Dataset = "mnst" },
		`problem.dataset: neither DIR/w8a/w8a nor DIR/w8a/w8a.gz exists; get it with: weir data get w8a (or set the data folder with --data DIR or WEIR_DATA)`:                                       func(c *setup) { c.Dataset = "w8a" },
		`problem.model.kind: does not support the data set prose.txt, which has characters: must be char`:                                                                                            func(c *setup) { c.Dataset = prose },
		`problem.model.kind: does not support the data set synthetic, which has samples: must be logistic, mlp or cnn`:                                                                               func(c *setup) { c.Model.Model = char },
		`problem.model.kind: needs images of at least 16x16 pixels, which synthetic does not have: try mlp`:                                                                                          func(c *setup) { c.Model.Model = network.CNN{} },
		`problem.partition.kind: synthetic has no natural owners of its samples: must be another kind, or a table with a column called client`:                                                       func(c *setup) { c.Partition.Rule = partition.Natural{} },
		`clients.count: must be at most 1, the number of natural owners of the characters in play.txt`: func(c *setup) {
			c.Dataset, c.Model.Model, c.Partition.Rule = play, char, partition.Natural{}
		},
		`clients.count: too few samples: there are 10000 for 10001 clients in synthetic`: func(c *setup) { c.Clients = 10001 },
		`clients.count: too few samples: there are 10000 for 20000 shards of 10 clients in synthetic`: func(c *setup) {
			c.Partition = Partition{partition.Shards{Each: 2000}}
		},
		`problem.partition.file: no such file or directory`: func(c *setup) {
			c.Partition = Partition{partition.File{Path: kind.Path(filepath.Join(dir, "none.json"))}}
		},
		`clients.count: must be 2, the number of clients in DIR/two.json`: func(c *setup) {
			c.Partition = Partition{partition.File{Path: kind.Path(write("two.json", "[[1],[2]]"))}}
		},
		`problem.partition.file: client 0: sample 10000: must be a whole number between 0 and 9999`: func(c *setup) {
			c.Partition, c.Clients = Partition{partition.File{Path: kind.Path(write("far.json", "[[10000]]"))}}, 1
		},
		`problem.partition.file: must be a JSON list with one list of sample indices for each client: line 1: is an object: must be a list`: func(c *setup) {
			c.Partition = Partition{partition.File{Path: kind.Path(write("map.json", "{}"))}}
		},
	} {
		c := small()
		change(&c)
		_, err := c.in(dir)
		got := "no error"
		if err != nil {
			got = strings.NewReplacer(dir, "DIR", "unable to", "cannot").Replace(err.Error()) // the JSON library varies its words
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

var char = network.Char{MLP: perceptron(8), Context: 4, Embedding: 3}

// A partition from a file deals what it lists, and the other samples to nobody.
func TestPartitionFromFile(t *testing.T) {
	c := small()
	path := filepath.Join(t.TempDir(), "p.json")
	if err := os.WriteFile(path, []byte("[[5, 3], [9999]]"), 0o666); err != nil {
		t.Fatal(err)
	}
	c.Clients, c.Partition = 2, Partition{partition.File{Path: kind.Path(path)}}
	if p := open(t, c, ""); p.Samples[0] != 2 || p.Samples[1] != 1 || p.Clients() != 2 {
		t.Errorf("%d clients with %d and %d samples", p.Clients(), p.Samples[0], p.Samples[1])
	}
}

// The tensors that a network names are all its parameters, in order.
func TestTensorsCoverTheModel(t *testing.T) {
	for _, model := range []network.Model{network.Logistic{}, network.Default, network.MLP{Hidden: []int{7, 5}}} {
		c := small()
		c.Model.Model = model
		d := open(t, c, "").Describe()
		if err := d.Check(); err != nil {
			t.Fatal(err)
		}
		size := 0
		for _, tensor := range d.Tensors {
			size += tensor.Size()
		}
		if size != d.Dim || len(d.Tensors) < 2 {
			t.Errorf("%T: %d tensors with %d of %d parameters", model, len(d.Tensors), size, d.Dim)
		}
	}
}
