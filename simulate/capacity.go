package simulate

import (
	"weir/config"
	"weir/internal/capacity"
	"weir/ledger"
	"weir/vec"
)

// checkMemory returns an error if the machine cannot hold even the server's state and one update.
// What a simulation needs beyond that depends on how its clients' rounds overlap.
func checkMemory[T vec.Float](cfg config.Config, dim int) error {
	state, _ := ledger.CountVectors(cfg.Ledger(), cfg.Compress, cfg.Outer.Optimiser)
	bytes := int64(state) * int64(dim) * int64(vec.Size[T]()) // with sparse updates, the window's sum makes room for the update
	if bytes < minCheckedBytes {
		return nil
	}
	return capacity.Measure("").Check(capacity.Need{Process: "a simulation", Parameters: dim, Memory: capacity.Range{Min: bytes}})
}

// minCheckedBytes spares the many small runs of a sweep the reading of the system's limits.
const minCheckedBytes = 64 << 20
