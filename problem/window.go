package problem

// Window has the updates from which a program makes the next model (aggregate.ByProgram).
type Window[T Float] struct {
	Version uint64      // that the program makes
	X       []T         // the trained parameters of the version before
	Updates []Update[T] // in the order of their arrival
	State   []byte      // what the program returned with the version before; nil if it remembers nothing

	// Statistics of the version before, which follow X in the model. It is nil if there are none, and
	// in runs that were begun by release 0.2.0 or earlier.
	Statistics []T
}

// Update is one of a window's updates.
type Update[T Float] struct {
	Change    []T // to be added to X; what follows leads from Window.Statistics to the client's
	Client    int
	Samples   int     // of the client's data
	Staleness int     // in versions
	Weight    float64 // that the config gives it; those of a window sum to about 1
	Report    Report
}

// Combiner makes the next model's trained parameters from a window, and what it needs to remember
// for the next one. The result depends on the window alone. If the window has Statistics, the next
// model's may follow the parameters; otherwise they are averaged.
type Combiner[T Float] interface {
	Combine(w Window[T]) (next []T, state []byte, err error)
}
