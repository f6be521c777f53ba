package simulate

import (
	"context"
	"errors"
	"fmt"

	"weir/config"
	"weir/config/advice"
	"weir/fleet"
	"weir/internal/finding"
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
	// Keep receives the models that the config's checkpoint section asks to save. It must not
	// retain their vectors. It may be nil.
	Keep func(record.Model, record.Kept) error
	// CopyBest is called with the version of the best model before one that was measured on other data replaces it. It may be nil.
	CopyBest func(version uint64) error
	Opened   func(*problem.Description) // called before the first version; may be nil
	// Resumed is called with the version from which a resumed run continues; it may be nil.
	Resumed  func(version uint64) error
	Progress func(Progress) // called on the event loop after every version, so it must be quick; may be nil
	// Log is called before each command is applied, with the update's frames for an Admit command.
	// That is enough to replay the run. Log may be nil, and must not retain the frames.
	Log func(c ledger.Command, update []byte) error
	// Checkpoint is the path of the checkpoint file; empty disables checkpoints. The file is replaced
	// atomically at the interval checkpoint.every and when ctx is done. A finished run stores its
	// end there, so that the run can be extended.
	Checkpoint string
	// KeepsEnd reports whether to store an end that takes at least so many bytes; nil stores every end.
	KeepsEnd func(bytes int64) bool
	// Resume continues the run from the checkpoint. Only the config's stop section may differ.
	Resume bool
	// EarlierStop has the conditions under which the resumed run had finished, or is nil.
	EarlierStop *config.Stop
	// EarlierRecord is the folder of that finished run, or empty. With both, a run whose checkpoint lacks its end keeps its rows.
	EarlierRecord string
	// ReadmitsClients gives the clients that had failed another try, for a run that resumes after an error.
	ReadmitsClients bool
	// ExtendsScripts lets scripts train again that had finished, for a run that they had ended.
	ExtendsScripts bool
	// Draw is the index of a repeated trial; 0 is the original run. Trials use different random
	// seeds, but share the problem, its data and the initial model.
	Draw uint64
	Sync func() error // flushes recorded rows to disk before a checkpoint refers to them; may be nil
	// Ended receives what Run is going to return, before the trainers get the final model and end, which
	// may take minutes. It may be nil, and is not called for a run that did not start.
	Ended func(Result, error)
	// Export is the folder in which a trainer saves the final model in its library's format; may be empty.
	Export string
	Warn   func(error) // receives non-fatal errors, such as a failed checkpoint or spill write; may be nil
	// Code identifies the user's programs. A run that resumes with other ones withdraws their earlier findings.
	Code string

	inbox               *finding.Inbox                                        // has the findings of those programs
	resumeFrom          *checkpointReader                                     // the open checkpoint, if Resume is set
	earlierEnd          *record.End                                           // set while rebuildEnd repeats a run
	selector            *selectionCaller                                      // nil starts the selection program with the run
	tamperUpdate        func(client uint32, seq uint64, update []byte) []byte // test hook: replaces an update in transit
	eventsPerCheckpoint int                                                   // test hook: events between two checkpoints
}

// Progress is the state of a run in progress.
type Progress struct {
	Row  record.VersionRow // the newest version; metrics are those of the newest evaluation
	Done float64           // completed fraction of the run, by the nearest stop condition; 0 if there is none

	EvaluatedVersion uint64 // the version of Row's metrics
	Spending         replica.Spending
	MainMetrics      []string // those of Row's metrics that a trainer's user watches
}

// Result is the result of a run.
type Result struct {
	Summary record.Summary
	Saved   bool // whether a checkpoint of this run exists
	Model   record.Model
	States  [][]byte // per-client trainer state for the next round; nil if no client has state
}

// DivergedError reports that the model or a loss is not finite, or that the loss has grown too
// large. The Result returned with it is valid up to the last version before the divergence.
type DivergedError struct {
	Version uint64 // the last version before the divergence
	Client  int    // the client whose loss or update was not finite, or -1 if the model diverged
	Why     string // which metric shows that the model diverged; used if Client is -1

	suggestion string // suggested config change
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("diverged after version %d: %s", e.Version, e.describeCause())
}

func (e *DivergedError) describeCause() string {
	why := e.Why
	if e.Client >= 0 {
		why = fmt.Sprintf("the loss or the update of client %d is not a number", e.Client)
	}
	return why + advice.After("; ", e.suggestion)
}

// newDivergedError returns the error for a run that diverged after the given version.
func (r *run[T]) newDivergedError(version uint64, client int, why string) error {
	return &DivergedError{Version: version, Client: client, Why: why, suggestion: advice.NameSimulatedStepSizes(r.config)}
}

// ErrNothingToResume is returned when Options.Resume finds no checkpoint.
var ErrNothingToResume = errors.New("there is no checkpoint")

// Run simulates cfg until it stops, diverges (*DivergedError) or ctx is done (context.Canceled).
// The result is valid in all three cases. After a cancellation the checkpoint has everything that
// is needed to continue.
func Run(ctx context.Context, cfg config.Config, opt Options) (Result, error) {
	if err := cfg.CheckRunsWithoutSites(); err != nil {
		return Result{}, err
	}
	if cfg.Problem.Float64() {
		return openAndRun[float64](ctx, cfg, opt)
	}
	return openAndRun[float32](ctx, cfg, opt)
}

func openAndRun[T vec.Float](ctx context.Context, cfg config.Config, opt Options) (Result, error) {
	if opt.Resume { // the run's semantics version determines how the data is loaded
		from, err := openCheckpoint(opt.Checkpoint)
		if err != nil {
			return Result{}, err
		}
		isEndMissing, err := lacksEnd[T](opt, from)
		from.file.Close() //nolint:errcheck // it was only read
		cfg = cfg.UnderRules(from.rules)
		if isEndMissing {
			err, opt.Opened = rebuildEnd[T](ctx, cfg, opt), nil
		}
		if err != nil {
			return Result{}, err
		}
	}
	if k := cfg.Clients; k.OwnData && k.CountExpected() < k.Capacity() { // nobody has the data of the others
		opt.Machine.Hosted = make([]uint32, k.CountExpected())
		for i := range opt.Machine.Hosted {
			opt.Machine.Hosted[i] = uint32(i)
		}
	}
	opt.collectFindings()
	opt.selector = startSelectionCaller(ctx, cfg, opt.Machine)
	defer opt.selector.close()
	p, err := config.Open[T](ctx, cfg, opt.Machine)
	if err != nil {
		return Result{}, err
	}
	if err := checkCapacity[T](cfg, opt, p.Describe().Dim); err != nil {
		return Result{}, errors.Join(err, problem.Close(p))
	}
	if opt.Draw > 0 {
		cfg.Seed = fleet.Redraw(cfg.Seed, opt.Draw)
	}
	result, err := runProblem(ctx, cfg, opt, p)
	if opt.Ended != nil && result.Summary.Kind != "" {
		opt.Ended(result, err)
	}
	if err == nil {
		x, isFloat32 := any(result.Model.X32).([]T)
		if !isFloat32 {
			x = any(result.Model.X64).([]T)
		}
		problem.Finish(ctx, p, problem.Ending[T]{Version: result.Summary.Versions, X: x, Export: opt.Export})
		result.Summary.AddFindings(opt.listLastingFindings(&cfg)...)
	}
	return result, errors.Join(err, problem.Close(p))
}
