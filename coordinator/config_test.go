package coordinator

import (
	"math"
	"strings"
	"testing"

	"weir/internal/capacity"
)

// A run that is too large for the machine, or whose decoder memory would not fit, is refused before
// it begins. A run that an earlier release could have finished on the machine is not.
func TestFits(t *testing.T) {
	large := capacity.Machine{Memory: 16e9, Disk: 100e9}
	for _, c := range []struct {
		set  string
		dim  int
		want string // of the fault; empty where it fits
		has  capacity.Machine
	}{
		{"compress.kind=identity", 10_000_000, "", large},
		{"compress.kind=identity", 100_000_000, "", large},
		{"compress.kind=identity", math.MaxInt32, "", capacity.Machine{}},
		{"compress={kind: topk, feedback: ec}", 100_000_000, "", large},
		{"compress={kind: topk, feedback: econtrol, memory: per-client}", 1_000_000, "", large},
		{"compress={kind: topk, feedback: econtrol, memory: per-client}", 100_000_000, "compress.budget", large},
		{"compress.kind=identity", 400_000_000, "this machine has only 4 GB of memory", capacity.Machine{Memory: 4e9}},
		{"compress.kind=identity", 400_000_000, "", capacity.Machine{Memory: 4e9, Swap: 8e9}},
		{"compress.kind=identity", 400_000_000, "container or job may use only 4 GB", capacity.Machine{Memory: 4e9, InCgroup: true}},
		{"compress.kind=identity", 400_000_000, "/node has room for only 10 GB", capacity.Machine{Disk: 10e9, Dir: "/node"}},
		{"compress={kind: topk, feedback: ec}", 100_000_000, "", capacity.Machine{Memory: 1.3e9, Disk: 1e9}},
		{"compress={kind: topk, feedback: ec}", 100_000_000, "only 500 MB of memory", capacity.Machine{Memory: 500e6}},
	} {
		cfg := Config{Run: loadConfig(t, small, c.set), machine: &c.has}
		err := cfg.checkModelSize(c.dim)
		if (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %d parameters: %v, want a fault of %q", c.set, c.dim, err, c.want)
		}
	}
}
