package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/dirlock"
	"weir/problem"
	"weir/trainer"
	"weir/transport"
	"weir/vec"
)

// Config has the inputs of a worker.
type Config struct {
	Name    string   // identifies the worker in the run: letters, digits, - and _
	Clients []uint32 // the clients hosted here; no other worker may host them at the same time
	Dir     string   // holds the clients' state; it outlives the process and belongs to one run
	Data    string   // folder that holds the data sets
	// Processes is the number of trainer processes; 0 uses the run's config.
	Processes int
	Run       config.Config  // the run's config, the same on every machine
	Conn      transport.Conn // stays open when the worker exits
	// Bulk is a separate connection for updates, which avoids head-of-line blocking of other
	// messages. If it is nil, Conn is used.
	Bulk transport.Conn
	// Subjects are the NATS subjects shared by all runs with this run's name.
	Subjects transport.Subjects
	Log      *zap.Logger // nil logs nothing
	Cores    int         // number of cores used for training; 0 means all
	// Emulate makes rounds take at least as long as clients.speed says, and transfers as long as
	// clients.link says. Dropouts are not emulated: kill the worker instead.
	Emulate bool
	// KeepsRealSpeed limits Emulate to the transfers.
	KeepsRealSpeed bool
	// Drain is the graceful shutdown timeout: how long Run continues after ctx is done, to finish
	// and deliver the rounds in progress. With 0, Run returns at once.
	Drain time.Duration
	Rules SitePolicy
	// OwnProcess means that the worker has the process to itself, and may tune the garbage collector.
	OwnProcess bool
	// ReportsFailure makes Run return ErrRunFailed instead of nil if the run has failed or diverged.
	ReportsFailure bool
	// AwaitsResume says that the nodes will resume a failed run, however long they take to elect a leader.
	AwaitsResume bool
	// WillReturn says that a supervisor restarts the worker. With clients.durations, a graceful
	// shutdown then leaves its clients in the run, which still equals its simulation.
	WillReturn bool

	watch *trainerWatch

	processID   string                        // for tests: the name of this process; random if empty
	shouldCrash func(crashPoint, uint32) bool // for tests: whether to simulate a crash at this point for this client
}

// crashPoint is a point at which a test may simulate a crash of the worker.
type crashPoint uint8

const (
	afterTraining crashPoint = iota // local training is done
	afterEncoding                   // the feedback memory includes the update
	afterSave                       // the client's state file holds the update
	afterPublish                    // a frame has been published
	afterOutcome                    // the outcome of an update is known
)

// errRolledBack restarts a worker that was assigned rounds which the run has since lost, because
// its nodes were recovered from an earlier state.
var errRolledBack = errors.New("the run was rolled back and has lost rounds that this worker was assigned")

// errSimulatedCrash ends a worker at a crashPoint that a test has chosen.
var errSimulatedCrash = errors.New("simulated crash")

// Validate returns an error for every invalid field of c, each with the valid values. It does not
// need a connection.
func (c Config) Validate() error {
	var errs []error
	addError := func(format string, args ...any) { errs = append(errs, fmt.Errorf("worker: "+format, args...)) }
	if c.Name == "" || transport.Token(c.Name) != c.Name {
		addError("name: %q: must be letters, digits, - and _", c.Name)
	}
	if len(c.Clients) == 0 {
		addError("clients: must list at least one client")
	}
	seen := make(map[uint32]bool, len(c.Clients))
	for _, id := range c.Clients {
		switch {
		case int64(id) >= int64(c.Run.Clients.Capacity()):
			addError("clients: %d: the run has 0 to %d", id, c.Run.Clients.Capacity()-1)
		case seen[id]:
			addError("clients: %d: is listed more than once", id)
		}
		seen[id] = true
	}
	if c.Dir == "" {
		addError("dir: must name a folder for the clients' state")
	}
	if c.Cores < 0 {
		addError("cores: %d: must be positive, or 0 to use all cores", c.Cores)
	}
	return errors.Join(append(errs, c.Rules.Budget.CheckRun(&c.Run), c.Rules.Group.CheckRun(&c.Run))...)
}

// RefusedError reports that the run has refused the worker. Retrying does not help.
type RefusedError struct{ Worker, Why string }

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the run refuses worker %s: %s", e.Worker, e.Why)
}

// TrainerStartError reports that the trainer program did not start, or failed before the first round.
type TrainerStartError struct{ Err error }

func (e *TrainerStartError) Error() string { return "the trainer failed to start: " + e.Err.Error() }

func (e *TrainerStartError) Unwrap() error { return e.Err }

// TrainerLogName is the name of the logger for errors and warnings about the trainer program.
const TrainerLogName = "trainer"

// Run runs a worker until the run has stopped, which returns nil, or ctx is done, which returns
// ctx's error. In the second case the clients leave the run, and pending updates stay on disk for
// the next worker of this folder. Other errors are a *RefusedError, a *TrainerStartError,
// ErrState for unusable state on disk, and errors of the data set and the connection.
//
// The worker follows the semantics version (ledger.Rules) of its run, and inherits the run's value
// for every key that its own config does not set.
func Run(ctx context.Context, cfg Config) error {
	cfg.watch = newTrainerWatch()
	return joinRun(cfg, true, func(cfg Config) error {
		if cfg.Run.Problem.Float64() {
			return openAndServe[float64](ctx, cfg)
		}
		err := openAndServe[float32](ctx, cfg)
		if cfg.Run.HasOwnTables() && isOtherProblem(err) { // after a failover, the run may have another leader's schema
			return openAndServe[float32](ctx, cfg)
		}
		return err
	})
}

func openAndServe[T vec.Float](ctx context.Context, cfg Config) error {
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if err := cfg.Rules.Budget.CheckRun(&cfg.Run); err != nil { // opening the problem already reads the data
		return err
	}
	defer cfg.claimFirstGPU()()
	p, err := config.Open[T](ctx, cfg.Run, problem.Machine{
		Data: cfg.Data, Logs: filepath.Join(cfg.Dir, "trainers"), Cluster: true, Hosted: cfg.Clients, Processes: cfg.Processes,
		Devices: cfg.Rules.Devices, Wrap: cfg.Rules.Wrap, AgreeSchema: cfg.negotiateTableSchema, MinRows: cfg.Rules.Samples,
		OtherData: cfg.Rules.OtherData, UsableColumns: cfg.Rules.Columns, PersonColumn: cfg.Rules.Person,
		Warn: cfg.warn, ShowSteps: cfg.watch.recordSteps, ShowPhases: cfg.watch.recordPhases,
	})
	if errors.Is(err, errRunStopped) {
		return nil
	}
	if mismatch := (*mismatchError)(nil); errors.As(err, &mismatch) || errors.Is(err, ErrRunFailed) {
		return err
	}
	if trainerErr := (*trainer.Error)(nil); errors.As(err, &trainerErr) {
		return errors.Join(cfg.Validate(), wrapOpenError(ctx, &cfg, &TrainerStartError{err}))
	}
	if err != nil {
		return errors.Join(cfg.Validate(), wrapOpenError(ctx, &cfg, err))
	}
	return errors.Join(serveProblem(ctx, cfg, p), problem.Close(p))
}

// Serve is like Run for a problem that is already open with cfg.Run, so it inherits no config key.
func Serve[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	return joinRun(cfg, false, func(cfg Config) error { return serveProblem(ctx, cfg, p) })
}

func serveProblem[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if cfg.Cores == 0 {
		cfg.Cores = cmp.Or(p.Describe().Rounds, runtime.GOMAXPROCS(0))
	}
	lock, err := dirlock.Lock(cfg.Dir)
	if err != nil {
		return fmt.Errorf("worker %s: %w", cfg.Name, err)
	}
	defer lock.Close()
	if err := checkCapacity[T](&cfg, p.Describe().Dim); err != nil {
		return err
	}
	for {
		if err = runWorker(ctx, cfg, p); !errors.Is(err, errRolledBack) {
			return err
		}
		cfg.Log.Warn("the run's nodes lost data and resumed from an earlier point; restarting this worker from there")
	}
}

// keepsClientsInRun reports whether a graceful shutdown only saves the rounds in progress.
func (c *Config) keepsClientsInRun() bool { return c.WillReturn && len(c.Run.Clients.Durations) > 0 }
