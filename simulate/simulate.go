package simulate

import (
	"context"
	"errors"
	"fmt"

	"weir/config"
	"weir/config/advice"
	"weir/fleet"
	"weir/ledger"
	"weir/problem"
	"weir/record"
	"weir/replica"
	"weir/vec"
)

// Options are the inputs of a run besides its config.
type Options struct {
	Machine problem.Machine
	Rows    replica.Rows // where versions and updates are recorded; nil records nothing
	// Keep takes the models that the config's section checkpoint asks for. It must not keep their
	// vectors. It may be nil.
	Keep     func(record.Model, record.Kept) error
	Opened   func(*problem.Description) // called before the first version; may be nil
	Progress func(Progress)             // called on the event loop after every version, so it must be quick; may be nil
	// Log is called with every command before it is applied, and with the frames of an admit:
	// enough to replay the run. It may be nil, and must not keep the frames.
	Log func(c ledger.Command, update []byte) error
	// Checkpoint is the file for checkpoints, written every checkpoint.every and when ctx is done.
	// It is replaced atomically. A run that has ended leaves it, so that it can go on. Empty is
	// none.
	Checkpoint string
	// Resume goes on from the checkpoint. The config may have another section stop.
	Resume bool
	// Draw numbers repetitions of a run. They differ in everything random, except the problem with
	// its data and initial model; 0 is the run itself.
	Draw uint64
	Sync func() error // puts the rows so far on disk, before a checkpoint relies on them; may be nil
	Warn func(error)  // told when the disk takes no more checkpoints or vectors; the run goes on. May be nil

	from      *saved                                                // with Resume
	forges    func(client uint32, seq uint64, update []byte) []byte // for tests: what arrives instead of an update
	saveEvery int                                                   // for tests: events between two checkpoints
}

// Progress is the state of a run in progress.
type Progress struct {
	Row  record.VersionRow // the newest version; metrics are those of the newest evaluation
	Done float64           // fraction of the run that is over, by the nearest of its bounds; 0 when it has none
}

// Result is the result of a run.
type Result struct {
	Summary record.Summary
	Saved   bool // there is a checkpoint of this run
	Model   record.Model
	States  [][]byte // by client: what its next round would need; nil if no client remembers anything
}

// DivergedError reports that the model or a loss is not finite, or that the loss has grown too
// large. The result with it is valid up to the version before.
type DivergedError struct {
	Version uint64 // the last version before
	Client  int    // whose loss or update was not finite, or -1 when it was the model
	Why     string // of the model: which figure shows it

	next string // what to try
}

func (e *DivergedError) Error() string {
	why := e.Why
	if e.Client >= 0 {
		why = fmt.Sprintf("the loss or the update of client %d is not a number", e.Client)
	}
	return fmt.Sprintf("diverged after version %d: %s%s", e.Version, why, advice.After("; ", e.next))
}

// diverged returns the error of a run that has diverged after a version.
func (r *run[T]) diverged(version uint64, client int, why string) error {
	return &DivergedError{Version: version, Client: client, Why: why, next: advice.Steady(r.config)}
}

// ErrNothingToResume is returned when Options.Resume finds no checkpoint.
var ErrNothingToResume = errors.New("there is no checkpoint")

// Run simulates cfg until it stops, diverges (*DivergedError) or ctx is done (context.Canceled).
// The result is valid in all three cases. After a cancellation the checkpoint has everything that
// is needed to continue.
func Run(ctx context.Context, cfg config.Config, opt Options) (Result, error) {
	if cfg.Problem.Float64() {
		return open[float64](ctx, cfg, opt)
	}
	return open[float32](ctx, cfg, opt)
}

func open[T vec.Float](ctx context.Context, cfg config.Config, opt Options) (Result, error) {
	if opt.Resume { // the rules say how the data are read
		from, err := openCheckpoint(opt.Checkpoint)
		if err != nil {
			return Result{}, err
		}
		from.file.Close() //nolint:errcheck // it was only read
		cfg = cfg.UnderRules(from.rules)
	}
	p, err := config.Open[T](ctx, cfg, opt.Machine)
	if err != nil {
		return Result{}, err
	}
	if opt.Draw > 0 {
		cfg.Seed = fleet.Redraw(cfg.Seed, opt.Draw)
	}
	result, err := start(ctx, cfg, opt, p)
	return result, errors.Join(err, problem.Close(p))
}
