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
	Clients []uint32 // hosted here; no other worker may host them at the same time
	Dir     string   // holds their state between rounds; it outlives the process and belongs to one run
	Data    string   // folder that holds the data sets
	// Processes is the number of processes of a trainer; 0 is as the run's config says.
	Processes int
	Run       config.Config  // the same on every machine
	Conn      transport.Conn // stays open when the worker ends
	// Bulk is a separate connection for updates, so that other messages do not wait behind them.
	// Nil is Conn.
	Bulk transport.Conn
	// Subjects are the subjects of all runs of the run's name.
	Subjects transport.Subjects
	Log      *zap.Logger // nil logs nothing
	Cores    int         // used for computing; 0 is all there are
	// Emulate makes rounds take at least as long as clients.speed says, and transfers as long as
	// clients.link says. Dropouts are not emulated: kill the worker instead.
	Emulate bool
	// Drain is how long Run goes on after ctx is done, to finish the rounds under way and to
	// deliver them. 0 leaves at once.
	Drain time.Duration
	Rules Rules

	process string                  // for tests: the name of this process; random if empty
	dies    func(step, uint32) bool // for tests: whether the process dies here, with this client
}

// step is a point at which a test may kill the worker.
type step uint8

const (
	worked    step = iota // local work is done
	encoded               // the feedback memory includes the update
	written               // the client's file holds the update
	published             // a frame is on its way
	settled               // the outcome of an update is known
)

// errSetBack restarts a worker that was assigned rounds which the run has since lost in a rescue.
var errSetBack = errors.New("the run has lost rounds that this worker was given")

// errDied ends a worker that a test has killed.
var errDied = errors.New("killed")

// Validate returns every fault of c, each with the field and a valid value. It does not need a
// connection.
func (c Config) Validate() error {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf("worker: "+format, args...)) }
	if c.Name == "" || transport.Token(c.Name) != c.Name {
		fault("name: %q: must be letters, digits, - and _", c.Name)
	}
	if len(c.Clients) == 0 {
		fault("clients: must be at least one")
	}
	named := make(map[uint32]bool, len(c.Clients))
	for _, id := range c.Clients {
		switch {
		case int64(id) >= int64(c.Run.Clients.Count):
			fault("clients: %d: the run has 0 to %d", id, c.Run.Clients.Count-1)
		case named[id]:
			fault("clients: %d: must be there once", id)
		}
		named[id] = true
	}
	if c.Dir == "" {
		fault("dir: must name a folder for the clients' state")
	}
	if c.Cores < 0 {
		fault("cores: %d: must be 0, which is all, or more", c.Cores)
	}
	return errors.Join(faults...)
}

// RefusedError reports that the run has refused the worker. Retrying is useless.
type RefusedError struct{ Worker, Why string }

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the run refuses worker %s: %s", e.Worker, e.Why)
}

// OpenError reports that the program that trains does not start, or fails before the first round.
type OpenError struct{ Err error }

func (e *OpenError) Error() string { return "the trainer does not start: " + e.Err.Error() }

func (e *OpenError) Unwrap() error { return e.Err }

// TrainerLog is the name of the log that has what the program that trains does wrong.
const TrainerLog = "trainer"

// Run runs a worker until the run has stopped, which returns nil, or ctx is done, which returns
// ctx's error. In the second case the clients leave the run, and pending updates stay on disk for
// the next worker of this folder. Other errors are a *RefusedError, an *OpenError, ErrState for
// unusable state on disk, and errors of the data set and the connection.
//
// The worker follows the rules of its run, and takes the run's value for a key that its own config
// does not write.
func Run(ctx context.Context, cfg Config) error {
	return joinRun(cfg, true, func(cfg Config) error {
		if cfg.Run.Problem.Float64() {
			return open[float64](ctx, cfg)
		}
		return open[float32](ctx, cfg)
	})
}

func open[T vec.Float](ctx context.Context, cfg Config) error {
	p, err := config.Open[T](ctx, cfg.Run, problem.Machine{
		Data: cfg.Data, Logs: filepath.Join(cfg.Dir, "trainers"), Cluster: true, Hosted: cfg.Clients, Processes: cfg.Processes,
		Devices: cfg.Rules.Devices, Wrap: cfg.Rules.Wrap,
		Warn: func(err error) {
			if cfg.Log != nil {
				cfg.Log.Named(TrainerLog).Warn(err.Error())
			}
		},
	})
	if fault := (*trainer.Error)(nil); errors.As(err, &fault) {
		return errors.Join(cfg.Validate(), wrapOpenError(ctx, &cfg, &OpenError{err}))
	}
	if err != nil {
		return errors.Join(cfg.Validate(), wrapOpenError(ctx, &cfg, err))
	}
	return errors.Join(serve(ctx, cfg, p), problem.Close(p))
}

// Serve is Run for an open problem. Since that was opened with cfg.Run, no key is inherited.
func Serve[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	return joinRun(cfg, false, func(cfg Config) error { return serve(ctx, cfg, p) })
}

func serve[T vec.Float](ctx context.Context, cfg Config, p problem.Problem[T]) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if cfg.Cores == 0 {
		cfg.Cores = cmp.Or(p.Describe().Rounds, runtime.GOMAXPROCS(0))
	}
	folder, err := dirlock.Take(cfg.Dir)
	if err != nil {
		return fmt.Errorf("worker %s: %w", cfg.Name, err)
	}
	defer folder.Close()
	for {
		if err = start(ctx, cfg, p); !errors.Is(err, errSetBack) {
			return err
		}
		cfg.Log.Warn("the run goes on from an earlier point, since its nodes have lost a part of it; so does this worker")
	}
}
