package fleet

import (
	"bytes"
	"os"
	"runtime"
	"testing"
)

// A file of machines keeps its bytes and its digest, which stands in the configs of runs.
func TestWrittenMachinesKeepTheirDigest(t *testing.T) {
	text, err := os.ReadFile("testdata/machines.yaml")
	if err != nil {
		t.Fatal(err)
	}
	m, ok := ParseWritten(append([]byte("# measured\n#\n"), text...))
	if !ok || len(m.Clients) != 40 || m.Seed != 1<<64-1 {
		t.Fatalf("cannot be read: %v", ok)
	}
	if again, _ := m.MarshalYAML(); !bytes.Equal(again, text) {
		t.Error("they are written in another way")
	}
	if got, want := m.Digest(), "ad279f89dc81eddb157f37e1cd106709"; got != want {
		t.Errorf("their digest is %s, not %s", got, want)
	}
}

// Machines of many rounds take little more memory than their numbers.
func TestManyRoundsTakeLittleMemory(t *testing.T) {
	m := &Machines{}
	for range 100 {
		rounds := make([]Times, 1000)
		for i := range rounds {
			rounds[i] = Times{.125, 1.5 + float64(i), .25, .0625}
		}
		m.Clients = append(m.Clients, Machine{Rounds: rounds})
	}
	text, _ := m.MarshalYAML()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	back, ok := ParseWritten(text)
	if !ok || back.Digest() != m.Digest() {
		t.Fatal("they are not read as they were")
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > 6<<20 {
		t.Errorf("%d MB of text take %d MB", len(text)>>20, took>>20)
	}
}

// FuzzWritten reads any text: what it takes for machines is written to the same bytes, or at least
// to machines that are equal.
func FuzzWritten(f *testing.F) {
	text, err := os.ReadFile("testdata/machines.yaml")
	if err != nil {
		f.Fatal(err)
	}
	for _, line := range bytes.SplitAfter(text, []byte("\n"))[2:] {
		f.Add(append([]byte("seed: 1\nmachines:\n"), line...))
	}
	f.Add([]byte(machinesWithLinks))
	f.Fuzz(func(t *testing.T, text []byte) {
		m, ok := ParseWritten(text)
		if !ok {
			return
		}
		once, _ := m.MarshalYAML()
		again, ok := ParseWritten(once)
		if !ok {
			t.Fatalf("cannot be read again:\n%s", once)
		}
		if twice, _ := again.MarshalYAML(); !bytes.Equal(once, twice) {
			t.Errorf("%s\nbecomes\n%s", once, twice)
		}
	})
}
