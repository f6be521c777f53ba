package replica

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"weir/config"
	"weir/internal/ending"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/vec"
)

// State is a Run that is driven by a replicated log, and depends only on that log. Other packages
// may read its fields but must not modify them.
type State[T vec.Float] struct {
	*Run[T]
	Genesis      *Genesis // nil before the first entry; replaced on change, never modified in place
	Entries      uint64   // number of entries applied
	Time         int64    // time of the last command, in nanoseconds since the run began
	Finished     bool
	Clients      []Client
	Holders      map[string]string // maps each worker name to the process that holds it
	Interruption Interruption

	ledgerConfig             ledger.Config
	modelLoader              *initialModelLoader[T] // nil unless the initial model is partly loaded
	partialUpdate            Partial
	deferredEntries          []Logged            // entries that arrive while the state Waits, applied afterwards
	unplannedRounds          []ledger.Assignment // the rounds that await a ScriptPlan
	aggregationProgramResult []byte              // the chunks of the aggregation program's result received so far
	newestEntryEffect        Effect              // effect of the newest entry
	tickEffect               Effect              // effect of a tick that preceded the newest entry
	versionRow               record.VersionRow   // row of the newest version

	requestedSettings *steerableSettings // those of this process's config; nil unless AllowResume was called
}

// Effect describes the result of applying an entry. Decision and Version are valid until the next
// entry.
type Effect struct {
	Kind      Kind
	Client    uint32 // the sender of an update, even if Cut is set
	Command   ledger.Command
	Decision  *ledger.Decision // the ledger's decision, if the entry led to a command
	Opened    bool             // this entry completed the problem and its initial model
	Cut       bool             // the update is incomplete and was discarded: the client must resend it
	Version   *record.VersionRow
	Digest    *Digest
	Finished  bool
	Evaluated uint64 // the version that an Evaluation entry belongs to
	Fell      int64  // nanoseconds by which the command's time went backwards; 0 from a correct leader
}

// New returns the state before the first entry. Until the log defines the run's problem, Problem is
// nil and the model has no parameters. rows may be nil.
func New[T vec.Float](c config.Config, rows Rows) (*State[T], error) {
	ledgerConfig := c.Ledger()
	ledgerConfig.Dropouts = ledgerConfig.Dropouts || len(c.Clients.Durations) == 0 // real cycle times vary
	run, err := NewRun[T](c, ledgerConfig, nil, nil, rows)
	if err != nil {
		return nil, err
	}
	clients := make([]Client, c.Clients.Capacity())
	return &State[T]{Run: run, ledgerConfig: ledgerConfig, Clients: clients, Holders: map[string]string{}}, nil
}

// Identity returns the Genesis of a new run, without the random run ID and secret.
func (s *State[T]) Identity() Genesis {
	return Genesis{Config: s.config.Shared(), Rules: ledger.NewestRules}
}

// ErrOtherRun is returned when the log belongs to a run that does not match this process's config.
var ErrOtherRun = errors.New("this node is configured for another run")

// Apply applies one entry and returns its last effect. After an error the state is unusable.
func (s *State[T]) Apply(entry []byte) (last Effect, err error) {
	err = s.ApplyLogged(Logged{Bytes: entry}, func(e *Effect) error {
		last = *e
		return nil
	})
	return last, err
}

// ApplyLogged applies an entry whose frame may be in a separate buffer. The state may retain the
// bytes, so the caller must not modify them. onEffect is called for each tick that was due before
// the entry's time, and then for the entry itself. An Effect is valid until the next call of
// onEffect.
func (s *State[T]) ApplyLogged(entry Logged, onEffect func(*Effect) error) error {
	s.Entries++
	return s.routeEntry(entry, onEffect)
}

// routeEntry applies an entry, or defers it until the state has what it waits for.
func (s *State[T]) routeEntry(entry Logged, onEffect func(*Effect) error) error {
	k, b, err := OpenEntry(entry.Bytes)
	switch {
	case err != nil:
		return err
	case k == PlanEntry:
		return s.applyScriptPlan(b, onEffect)
	case s.AwaitsPlan():
		s.deferredEntries = append(s.deferredEntries, entry)
		return nil
	case k == CombinedEntry:
		return s.applyResultChunk(b, onEffect)
	case k == FoldedEntry:
		return s.applyPreAggregated(entry, b, onEffect)
	case s.Ledger.Sealed():
		s.deferredEntries = append(s.deferredEntries, entry)
		return nil
	}
	return s.applyOrDefer(entry, k, b, onEffect)
}

// Waits reports whether the state needs the aggregation program's result, or the leader's plan, before it
// can apply other entries. No snapshot can be taken during that time.
func (s *State[T]) Waits() bool { return s.Ledger.Sealed() || s.AwaitsPlan() }

// errWaiting is returned for an operation that is impossible while the state Waits.
var errWaiting = errors.New("the log has yet to get the aggregation program's model, or the plan of a round")

// applyDeferredEntries ends a wait. If an entry begins another wait, the later ones are deferred again.
func (s *State[T]) applyDeferredEntries(onEffect func(*Effect) error) error {
	entries := s.deferredEntries
	s.deferredEntries = nil
	for _, entry := range entries {
		if err := s.routeEntry(entry, onEffect); err != nil {
			return err
		}
	}
	return nil
}

// applyOrDefer applies an entry of type k, or defers it if a preceding tick makes the state wait.
func (s *State[T]) applyOrDefer(entry Logged, k Kind, b []byte, onEffect func(*Effect) error) error {
	s.newestEntryEffect = Effect{Kind: k}
	err := s.dispatchEntry(&s.newestEntryEffect, entry, b, onEffect)
	switch {
	case errors.Is(err, errWaiting):
		s.deferredEntries = append(s.deferredEntries, entry)
		return nil
	case err != nil:
		return err
	}
	return onEffect(&s.newestEntryEffect)
}

// dispatchEntry decodes the body b according to e.Kind, and applies it.
func (s *State[T]) dispatchEntry(e *Effect, entry Logged, b []byte, onEffect func(*Effect) error) error {
	switch e.Kind {
	case GenesisEntry:
		return s.applyGenesis(b)
	case CommandEntry:
		c, _, err := ledger.DecodeCommand(b)
		if err != nil {
			return err
		}
		return s.applyCommand(e, c, onEffect)
	case FrameEntry:
		f, err := DecodeFrame(b)
		if entry.Frame != nil {
			f.Bytes = entry.Frame
		}
		f.Verified = entry.Verified
		s.partialUpdate.Add(f)
		return err
	case AdmissionEntry:
		a, err := DecodeAdmission(b)
		if err != nil {
			return err
		}
		if entry.Frame != nil {
			a.Frame = entry.Frame
		}
		a.Command.Verified = entry.Verified
		return s.applyAdmission(e, &a, onEffect)
	case EvaluationEntry:
		m, err := decodeEvaluation(b)
		if err != nil {
			return err
		}
		e.Evaluated = m.Version
		return s.applyEvaluation(e, m, onEffect)
	case ClientsEntry:
		c, err := decodeByClients(b)
		if err != nil {
			return err
		}
		return s.Validated(c.Version, c.All)
	case ClassificationEntry:
		c := new(Classification)
		err := protocol.Decode(b, c)
		if err == nil {
			s.Classified(c)
		}
		return err
	case DigestEntry:
		e.Digest = new(Digest)
		return protocol.Decode(b, e.Digest)
	case HolderEntry:
		return s.applyWorkerNameBinding(b)
	case ClockEntry:
		var c protocol.Clock
		err := protocol.Decode(b, &c)
		if err == nil {
			s.Journal.recordClockEstimate(&c)
		}
		return err
	case ObservationEntry:
		return s.applyObservation(b)
	case RescueEntry:
		if s.Genesis != nil {
			g := *s.Genesis // copy: a snapshot in progress may reference the old value
			g.Secret = bytes.Clone(b)
			s.Genesis = &g
		}
		return s.endPrivateRunAfterRescue(e)
	case NoiseKeyEntry, NoisePlanEntry:
		return s.applyNoiseEntry(e.Kind, b)
	case ProblemEntry:
		return s.applyProblem(b)
	case StartEntry:
		var err error
		e.Opened, err = s.applyInitialFrame(b)
		return err
	case SelectionEntry:
		return s.applySelection(e, b, onEffect)
	case ResumeEntry:
		return s.applyResume(e, b)
	default:
		return s.applyFinish(e)
	}
}

func (s *State[T]) applyGenesis(b []byte) error {
	var g Genesis
	if err := protocol.Decode(b, &g); err != nil {
		return err
	}
	if s.Genesis != nil {
		return nil // a duplicate, proposed by a later leader
	}
	s.Genesis = &g
	return s.adoptGenesis(g)
}

// adoptGenesis takes over the run's semantics version. It returns ErrOtherRun if this build does
// not support that version, or if this process's config differs from the run's.
func (s *State[T]) adoptGenesis(g Genesis) error {
	if !g.Rules.IsSupported() {
		return fmt.Errorf("%w: the run uses training semantics version %d, which this build does not support (its newest is %d): use the build that started the run",
			ErrOtherRun, g.Rules, ledger.NewestRules)
	}
	s.ledgerConfig.Rules, s.ledgerConfig.StatesFedBuff = g.Rules, config.StatesFedBuff(g.Config)
	if err := s.adoptSteerableSettings(g.Config); err != nil {
		return err
	}
	if differs := config.Differences(g.Config, s.config.Shared()); len(differs) > 0 {
		return fmt.Errorf("%w: %s", ErrOtherRun, differs[0])
	}
	return nil
}

// applyWorkerNameBinding applies a Holder entry, which binds or releases a worker name.
func (s *State[T]) applyWorkerNameBinding(b []byte) error {
	var h Holder
	if err := protocol.Decode(b, &h); err != nil {
		return err
	}
	if h.Process == "" {
		delete(s.Holders, h.Worker)
	} else {
		s.Holders[h.Worker] = h.Process
	}
	return nil
}

// advanceTime advances the state's time to now, unless the run has stopped. Ticks that were due
// earlier are applied at their own due times, however late the leader is. Later updates then fall
// into the next window, as they do in a simulation.
func (s *State[T]) advanceTime(now int64, onEffect func(*Effect) error) error {
	for due := s.Ledger.Due(); s.Ledger.Started() && due < now; due = s.Ledger.Due() {
		s.Time = max(s.Time, due)
		s.tickEffect = Effect{Kind: CommandEntry}
		if err := s.decideAndRecord(&s.tickEffect, ledger.Command{Kind: ledger.Tick, Time: s.Time}, nil, nil); err != nil {
			return err
		}
		if err := onEffect(&s.tickEffect); err != nil {
			return err
		}
		if s.Waits() {
			return errWaiting
		}
	}
	if s.Ledger.Stopped() == "" {
		s.Time = max(s.Time, now)
	}
	return nil
}

// applyCommand advances the time to the command's timestamp, and applies the command.
func (s *State[T]) applyCommand(e *Effect, c ledger.Command, onEffect func(*Effect) error) error {
	e.Fell = max(0, s.Time-c.Time)
	if err := s.advanceTime(c.Time, onEffect); err != nil {
		return err
	}
	return s.decideAndRecord(e, c, nil, nil)
}

// applyAdmission applies an update if all of its frames are in the log, and otherwise sets e.Cut.
func (s *State[T]) applyAdmission(e *Effect, a *Admission, onEffect func(*Effect) error) error {
	e.Client, e.Fell = a.Command.Client, max(0, s.Time-a.Command.Time)
	if err := s.checkNoiseIsReady(); err != nil {
		return err
	}
	partial := s.partialUpdate
	update, whole := s.partialUpdate.Complete(a)
	if !whole {
		e.Cut = true
		return nil
	}
	if err := s.advanceTime(a.Command.Time, onEffect); err != nil {
		s.partialUpdate = partial // the entry is deferred and will be applied again
		return err
	}
	return s.decideAndRecord(e, a.Command, &a.Report, update)
}

// decideAndRecord applies a command at the state's current time, and records the decision. report
// and update are set only for an admit.
func (s *State[T]) decideAndRecord(e *Effect, c ledger.Command, report *protocol.Report, update [][]byte) error {
	c.Time = s.Time // a command of a deposed leader may still have been committed
	if d := s.failAfterStop(&c); d != nil {
		return s.recordDecision(e, c, d)
	}
	d := s.Decide(c, update...)
	if c.Kind == ledger.Admit && report != nil {
		s.Reported(&c, d, report)
		if err := s.recordArrival(&c, d, report, totalBytes(update), protocol.Checksum(update...)); err != nil {
			return err
		}
	}
	return s.recordDecision(e, c, d)
}

// recordDecision updates the per-client state, the journal and e from the ledger's decision.
func (s *State[T]) recordDecision(e *Effect, c ledger.Command, d *ledger.Decision) error {
	e.Command, e.Decision = c, d
	s.recordAttendance(c)
	s.recordGroupMember(c)
	s.recordAbsences(&c, d)
	s.checkAgreement(&c, d)
	for _, a := range d.Cancel {
		s.Clients[a.Client].recordOutcome(protocol.Outcome{Seq: a.Seq, Verdict: ledger.Refused, Reason: ledger.TooOld})
	}
	for _, a := range d.Assign {
		s.Clients[a.Client].Assigned, s.Clients[a.Client].Base = c.Time, a.Base
	}
	if d.Commit != nil {
		if err := s.recordCommit(e, d.Commit, c.Time); err != nil {
			return err
		}
	}
	s.planOrAwait(d) // after the version, which changes the reference speed
	s.failIfUntrained(d)
	return nil
}

// recordCommit records a new version, and the outcomes of its updates.
func (s *State[T]) recordCommit(e *Effect, commit *ledger.Commit, now int64) error {
	for _, u := range commit.Updates {
		s.Clients[u.Client].recordOutcome(protocol.Outcome{Seq: u.Seq, Verdict: ledger.Admitted, Version: commit.Version})
	}
	row, err := s.Version(commit, toSeconds(now))
	s.versionRow = row
	e.Version = &s.versionRow
	return err
}

// recordArrival records an update and its verdict. Duplicates and updates that were not awaited are
// skipped.
func (s *State[T]) recordArrival(c *ledger.Command, d *ledger.Decision, report *protocol.Report, size int, checksum uint32) error {
	unassigned := d.Reason == ledger.UnknownClient || d.Reason == ledger.NotAssigned || d.Reason == ledger.TooSoon
	if d.Verdict == ledger.Duplicate || unassigned || d.Reason == ledger.RunOver {
		return nil
	}
	o := protocol.Outcome{Seq: c.Seq, Verdict: d.Verdict, Reason: d.Reason}
	if d.Verdict.Decoded() {
		o.Sum = checksum
	}
	k := &s.Clients[c.Client]
	k.recordOutcome(o)
	k.Arrived = c.Time
	if d.Verdict.Decoded() {
		k.Staleness = d.Staleness
	}
	s.Journal.Spent(k.addReportedTimes(c, report))
	s.Journal.Returned += uint64(report.Returned)
	if report.Downloaded > 0 {
		s.Journal.Downloaded(report.Downloaded)
	}
	if s.config.Aggregate.Secure && size > 0 { // the log has only the sum of the members' uploads
		size = s.countGroupMembers(c.Client) * s.Model.Codec().MaskedSize()
	}
	return s.Journal.Arrived(c, d, report, k.estimateRoundTimes(c.Time, report, s.config.HidesTransferTimes()), size)
}

// applyEvaluation records an evaluation, and checks it for divergence and against the stop
// conditions.
func (s *State[T]) applyEvaluation(e *Effect, m Evaluation, onEffect func(*Effect) error) error {
	if err := s.advanceTime(m.Time, onEffect); err != nil {
		return err
	}
	c, err := s.Evaluated(m.Version, m.Metrics, s.Time)
	if err == nil && c.Kind != 0 {
		err = s.decideAndRecord(e, c, nil, nil)
	}
	return err
}

const failurePrefix = "error: "

// Failure returns the stop reason for a run that failed with the given error text. Failed is its
// inverse.
func Failure(text string) string { return failurePrefix + text }

// Failed returns the error text of a stop reason made by Failure, or "" for other stop reasons.
func Failed(stopped string) string {
	text, failed := strings.CutPrefix(stopped, failurePrefix)
	if !failed {
		return ""
	}
	return text
}

// Summary returns the summary of the run so far.
func (s *State[T]) Summary() record.Summary {
	var epochs uint64
	for i := range s.Clients {
		epochs += uint64(s.Model.Cursor(uint32(i)).Epoch)
	}
	stopped := s.Ledger.Stopped()
	if stopped == "" {
		stopped = ending.Interrupt
	}
	end := End{Kind: "cluster", Now: s.Time, Wall: toSeconds(s.Time), StoppedBy: stopped, Epochs: epochs}
	if why := Failed(stopped); why != "" {
		end.StoppedBy, end.Error = ending.Error, errors.New(why)
	}
	return s.Run.Summary(end)
}
