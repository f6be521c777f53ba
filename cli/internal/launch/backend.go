package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"weir/cli/console"
	"weir/coordinator/web"
	"weir/internal/dirlock"
	"weir/internal/words"
)

// Backend controls a launch on its cluster. A Start or a Scale that fails leaves the run as it was.
type Backend interface {
	// Start submits the launch, or continues it. It leaves alone what runs this build.
	Start(ctx context.Context) error
	// Pause stops the workers, and keeps all state. A round that outlasts their drain timeout is lost.
	Pause(ctx context.Context) error
	// Update ends all processes of a run that does not train, and gives the launch another project. Start then
	// continues the run, also after an error.
	Update(ctx context.Context, p Project) error
	// Observe returns how far the launch has come.
	Observe(ctx context.Context) (State, error)
	// ControlRun runs a subcommand of weir nodes, such as stop, with the operator's keys.
	ControlRun(ctx context.Context, command ...string) error
	// Fetch copies the results into dir: those of a run as local.AssembleFetched reads them. The
	// error is a *MissingResults if only some processes' files are lacking.
	Fetch(ctx context.Context, dir string, stage Stage) error
	// CopyLogs appends the new part of each process's log to dir/ID.log.
	CopyLogs(ctx context.Context, dir string) error
	// RunInWorkerFolder runs a POSIX shell script in a worker's --dir. It does nothing if that is not there, or not mounted.
	RunInWorkerFolder(ctx context.Context, worker string, out io.Writer, script string) error
	// Scale changes the workers. Clients keep their state.
	Scale(ctx context.Context, r Resize) error
	// HasState reports whether Delete would destroy anything that the run has stored.
	HasState(ctx context.Context) (bool, error)
	// Delete ends all processes, and removes their state. With isForced, it skips what it cannot reach.
	Delete(ctx context.Context, isForced bool) error
}

// Upgrader is a Backend whose machines have copies of weir. Its Start and its Scale upgrade them by themselves.
type Upgrader interface {
	// Upgrade gives this build to the machines that have another one, and leaves their processes stopped.
	Upgrade(ctx context.Context) error
}

// ProcessLister is a Backend that starts each process itself.
type ProcessLister interface {
	ListProcesses(ctx context.Context) ProcessList
}

// ProcessList is the state of a launch's nodes and workers.
type ProcessList struct {
	Sentences           []string // one for each process
	Alive, AliveWorkers int
	IsUnderWay          bool // the run has a version, and has not ended
}

// Launcher is what the package of a back end provides.
type Launcher struct {
	// WriteFiles writes the back end's part of a new launch's folder.
	WriteFiles func(*Launch, Project) error
	// FormatSubmit returns the command that submits a new launch.
	FormatSubmit func(*Launch) string
	// NewBackend returns the backend of a launch, which reports its progress to the terminal.
	NewBackend func(*Launch, console.Terminal, Runner) Backend
}

// Stage is how far a run has come.
type Stage int

// The stages. A run that has Failed, or is paused, does not finish without another command.
const (
	Running Stage = iota
	Failed
	Finished
)

// State is what a Backend has observed.
type State struct {
	Stage  Stage
	Why    string      // the cause of the stage Failed, and the next step
	Notes  []string    // what holds up the launch or a part of it
	Status *web.Status // nil if no node answers
}

// Resize is a change of workers. Only ssh has machines to add and remove.
type Resize struct {
	Workers     int
	Add, Remove []string
	// IsForced removes a worker whose machine does not answer, without its clients' states.
	IsForced bool
}

// Failure says why a run that was started cannot finish.
type Failure struct {
	Why      string
	IsPaused bool // the run waits for a corrected script
}

func (f *Failure) Error() string { return f.Why }

// MissingResults says whose files a fetch lacks.
type MissingResults struct{ error }

func (m *MissingResults) Unwrap() error { return m.error }

// WrapMissing makes a *MissingResults of an error that is not nil, unless its cause lies on this machine.
func WrapMissing(err error) error {
	if err == nil || errors.Is(err, ErrNotStored) {
		return err
	}
	return &MissingResults{err}
}

const (
	// pollInterval is how often a backend asks its cluster.
	pollInterval = time.Second
	// MaxSilence is how long a backend tolerates no answer.
	MaxSilence = 2 * time.Minute
	// ChangeTimeout bounds the wait for processes to start or end. A pod may have to pull a large image.
	ChangeTimeout = 15 * time.Minute
	// SchedulingTimeout is how long a process may wait for a machine or a volume before that is reported.
	SchedulingTimeout = 20 * time.Second
	// SignalPollInterval is how often a process looks for a file that another one writes.
	SignalPollInterval = 250 * time.Millisecond
)

// AwaitDelay returns after d, or with the error of ctx.
func AwaitDelay(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// UndoChange calls undo after a change has failed with cause, even if the user has interrupted it.
func UndoChange(ctx context.Context, cause error, undo func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ChangeTimeout)
	defer cancel()
	if err := undo(ctx); err != nil {
		return fmt.Errorf("%w\nundoing the change has failed too; start continues the run: %w", cause, err)
	}
	return &UndoneError{cause}
}

// UndoneError is the error of a start or a resize that has left the run as it was.
type UndoneError struct{ Cause error }

func (e *UndoneError) Error() string { return e.Cause.Error() + "\nthe change is undone" }
func (e *UndoneError) Unwrap() error { return e.Cause }

// FormatCommand returns the command with this verb for the launch.
func (l *Launch) FormatCommand(verb string) string {
	return "weir launch " + verb + " " + words.ShellQuote(l.Dir)
}

// RefuseFinished returns the error of a command that would continue a finished run.
func (l *Launch) RefuseFinished() error {
	if l.Roles != nil {
		return console.Usagef("the run %s has ended, and keeps its results: begin another with --set name=NEW, "+
			"or continue it with %s --set stop.versions=N", l.Name, l.FormatCommand("update"))
	}
	return console.Usagef("%s has finished: fetch it with %s", l.Name, l.FormatCommand("wait"))
}

// WithLock calls use while no other command changes the launch, and with the folder's newest content.
func (l *Launch) WithLock(ctx context.Context, term console.Terminal, use func() error) error {
	return l.withNamedLock(ctx, term, "change", use)
}

// WithFetchLock is WithLock for a fetch. A Slurm job fetches when it ends, which a change waits for.
func (l *Launch) WithFetchLock(ctx context.Context, term console.Terminal, use func() error) error {
	if l.Traits().SharesFiles {
		return l.withNamedLock(ctx, term, "fetch", use)
	}
	return l.WithLock(ctx, term, use)
}

func (l *Launch) withNamedLock(ctx context.Context, term console.Terminal, name string, use func() error) error {
	notes := NotePrinter{Out: term.Err}
	return PollUntil(ctx, func() (bool, error) {
		if err := l.reloadFolder(); err != nil { // locking would make a deleted folder again
			return false, err
		}
		lock, err := dirlock.Lock(l.JoinPath("locks", name))
		if errors.Is(err, dirlock.ErrLocked) {
			notes.PrintNew("waiting until another weir command has finished with " + l.Dir)
			return false, nil
		} else if err != nil {
			return false, err
		}
		defer lock.Close()
		if err := l.reloadFolder(); err != nil {
			return false, err
		}
		return true, use()
	})
}

func (l *Launch) reloadFolder() error {
	current, err := Open(l.Dir)
	if err == nil {
		current.shown, current.CommandStart = l.shown, l.CommandStart
		*l = *current
	}
	return err
}
