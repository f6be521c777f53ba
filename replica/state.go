package replica

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"weir/config"
	"weir/ledger"
	"weir/protocol"
	"weir/record"
	"weir/vec"
)

// State is a run that follows a log. It depends on the log alone. Other packages read its fields
// and do not change them.
type State[T vec.Float] struct {
	*Run[T]
	Genesis  *Genesis // nil before the first entry; replaced, never changed
	Entries  uint64   // that were applied
	Time     int64    // of the last command, in nanoseconds since the run began
	Finished bool
	Clients  []Client
	Holders  map[string]string // by worker: the process that holds its name

	rules   ledger.Config
	opening *opening[T] // nil unless the log has a part of it
	partial Partial
	waiting []Logged          // entries after a window that waits for a program; they are applied when it has closed
	answer  []byte            // what the log has of the program's
	effect  Effect            // of the newest entry
	tick    Effect            // of a tick before it
	version record.VersionRow // the newest one's

	wantedStop *config.Stop // see AllowResume
}

// Effect is the result of an entry. Its decision and version are valid until the next entry.
type Effect struct {
	Kind      Kind
	Client    uint32 // of an admission, also of one that was cut
	Command   ledger.Command
	Decision  *ledger.Decision // of a command
	Opened    bool             // the run has its problem and its first version
	Cut       bool             // an admission without all of its frames: its client must resend it
	Version   *record.VersionRow
	Digest    *Digest
	Finished  bool
	Evaluated uint64 // the version of an evaluation
	Warning   string // from the record's figures
	Fell      int64  // how far a command's time lies before that of the last command: no leader proposes that
}

// New returns the state before the first entry. Until the log has the run's problem, Problem is nil
// and the model has no parameters. Rows may be nil.
func New[T vec.Float](c config.Config, rows Rows) (*State[T], error) {
	rules := c.Ledger()
	rules.Dropouts = rules.Dropouts || len(c.Clients.Durations) == 0 // real cycle times vary
	run, err := NewRun[T](c, rules, nil, nil, rows)
	if err != nil {
		return nil, err
	}
	return &State[T]{Run: run, rules: rules, Clients: make([]Client, c.Clients.Count), Holders: map[string]string{}}, nil
}

// Identity is the genesis of a new run without the random parts.
func (s *State[T]) Identity() Genesis {
	return Genesis{Config: s.config.Shared(), Rules: ledger.NewestRules}
}

// ErrOtherRun is returned for the log of another run.
var ErrOtherRun = errors.New("this node is configured for another run")

// Apply applies one entry and returns its effect. After an error the state cannot follow the log.
func (s *State[T]) Apply(entry []byte) (last Effect, err error) {
	err = s.ApplyLogged(Logged{Bytes: entry}, func(e *Effect) error {
		last = *e
		return nil
	})
	return last, err
}

// ApplyLogged applies an entry that may come in two pieces. The state keeps the bytes for a while.
// It calls do with the effect of each tick that was due before the entry's time, then with that of
// the entry. An effect is valid until the next one.
func (s *State[T]) ApplyLogged(entry Logged, do func(*Effect) error) error {
	k, b, err := OpenEntry(entry.Bytes)
	if err != nil {
		return err
	}
	s.Entries++
	switch {
	case k == CombinedEntry:
		return s.combined(b, do)
	case k == FoldedEntry:
		return s.unfold(entry, b, do)
	case s.Ledger.Sealed():
		s.waiting = append(s.waiting, entry)
		return nil
	}
	return s.apply(entry, k, b, do)
}

// apply applies an entry of kind k with the body b.
func (s *State[T]) apply(entry Logged, k Kind, b []byte, do func(*Effect) error) error {
	s.effect = Effect{Kind: k}
	err := s.take(&s.effect, entry, b, do)
	switch {
	case errors.Is(err, errSealed): // by a tick before the entry
		s.waiting = append([]Logged{entry}, s.waiting...)
		return nil
	case err != nil:
		return err
	}
	return do(&s.effect)
}

// take applies an entry of kind e.Kind with the body b.
func (s *State[T]) take(e *Effect, entry Logged, b []byte, do func(*Effect) error) error {
	switch e.Kind {
	case GenesisEntry:
		return s.begin(b)
	case CommandEntry:
		c, _, err := ledger.DecodeCommand(b)
		if err != nil {
			return err
		}
		return s.command(e, c, do)
	case FrameEntry:
		f, err := DecodeFrame(b)
		if entry.Frame != nil {
			f.Bytes = entry.Frame
		}
		f.Verified = entry.Verified
		s.partial.Add(f)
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
		return s.admit(e, &a, do)
	case EvaluationEntry:
		m, err := decodeEvaluation(b)
		if err != nil {
			return err
		}
		e.Evaluated = m.Version
		return s.evaluated(e, m, do)
	case ClientsEntry:
		c, err := decodeByClients(b)
		if err != nil {
			return err
		}
		return s.Validated(c.Version, c.All)
	case DigestEntry:
		e.Digest = new(Digest)
		return protocol.Decode(b, e.Digest)
	case HolderEntry:
		return s.hold(b)
	case ClockEntry:
		var c protocol.Clock
		err := protocol.Decode(b, &c)
		if err == nil {
			s.Journal.clock(&c)
		}
		return err
	case RescueEntry:
		if s.Genesis != nil {
			g := *s.Genesis // the old one may be in a snapshot that is being written
			g.Secret = bytes.Clone(b)
			s.Genesis = &g
		}
		return nil
	case ProblemEntry:
		return s.describe(b)
	case StartEntry:
		var err error
		e.Opened, err = s.start(b)
		return err
	case ResumeEntry:
		return s.resume(e, b)
	default:
		return s.finish(e)
	}
}

func (s *State[T]) begin(b []byte) error {
	var g Genesis
	if err := protocol.Decode(b, &g); err != nil {
		return err
	}
	if s.Genesis != nil {
		return nil // a second leader proposed one
	}
	s.Genesis = &g
	return s.follow(g)
}

// follow takes over the run's rules. It returns the difference between this process's config and
// the run's, and an error for rules that this build does not know.
func (s *State[T]) follow(g Genesis) error {
	if g.Rules > ledger.NewestRules {
		return fmt.Errorf("%w: it has rules %d, this build knows those up to %d: take the build that began it, or a later one", ErrOtherRun,
			g.Rules, ledger.NewestRules)
	}
	s.rules.Rules = g.Rules
	if err := s.followStop(g.Config); err != nil {
		return err
	}
	if differs := config.Differences(g.Config, s.config.Shared()); len(differs) > 0 {
		return fmt.Errorf("%w: %s", ErrOtherRun, differs[0])
	}
	return nil
}

// hold records the holder of a worker's name.
func (s *State[T]) hold(b []byte) error {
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

// pass lets time pass until now, unless the run has stopped. What was due before happens at its own
// time, however late the leader is: as in a simulation, later updates count for the next window.
func (s *State[T]) pass(now int64, do func(*Effect) error) error {
	for due := s.Ledger.Due(); s.Ledger.Started() && due < now; due = s.Ledger.Due() {
		s.Time = max(s.Time, due)
		s.tick = Effect{Kind: CommandEntry}
		if err := s.decide(&s.tick, ledger.Command{Kind: ledger.Tick, Time: s.Time}, nil, nil); err != nil {
			return err
		}
		if err := do(&s.tick); err != nil {
			return err
		}
		if s.Ledger.Sealed() {
			return errSealed
		}
	}
	if s.Ledger.Stopped() == "" {
		s.Time = max(s.Time, now)
	}
	return nil
}

// command applies a command at its time.
func (s *State[T]) command(e *Effect, c ledger.Command, do func(*Effect) error) error {
	e.Fell = max(0, s.Time-c.Time)
	if err := s.pass(c.Time, do); err != nil {
		return err
	}
	return s.decide(e, c, nil, nil)
}

// admit applies an update, if all its frames are there.
func (s *State[T]) admit(e *Effect, a *Admission, do func(*Effect) error) error {
	e.Client, e.Fell = a.Command.Client, max(0, s.Time-a.Command.Time)
	partial := s.partial
	update, whole := s.partial.Complete(a)
	if !whole {
		e.Cut = true
		return nil
	}
	if err := s.pass(a.Command.Time, do); err != nil {
		s.partial = partial // the entry comes again
		return err
	}
	return s.decide(e, a.Command, &a.Report, update)
}

// decide applies a command at the present time and records the decision. Report and update are
// those of an admission.
func (s *State[T]) decide(e *Effect, c ledger.Command, report *protocol.Report, update [][]byte) error {
	c.Time = s.Time // a command of a deposed leader may still have been committed
	d := s.Decide(c, update...)
	if c.Kind == ledger.Admit && report != nil {
		s.Reported(&c, d, &report.Report)
		if err := s.arrived(&c, d, report, sizeOf(update), protocol.Checksum(update...)); err != nil {
			return err
		}
	}
	return s.decided(e, c, d)
}

// decided carries out a decision.
func (s *State[T]) decided(e *Effect, c ledger.Command, d *ledger.Decision) error {
	e.Command, e.Decision = c, d
	for _, a := range d.Cancel {
		s.Clients[a.Client].learn(protocol.Outcome{Seq: a.Seq, Verdict: ledger.Refused, Reason: ledger.TooOld})
	}
	for _, a := range d.Assign {
		s.Clients[a.Client].Assigned, s.Clients[a.Client].Base = c.Time, a.Base
	}
	if d.Commit == nil {
		return nil
	}
	for _, u := range d.Commit.Updates {
		s.Clients[u.Client].learn(protocol.Outcome{Seq: u.Seq, Verdict: ledger.Admitted, Version: d.Commit.Version})
	}
	warnings := len(s.Journal.Warnings)
	row, err := s.Version(d.Commit, seconds(c.Time))
	s.version = row
	e.Version = &s.version
	if n := len(s.Journal.Warnings); n > warnings {
		e.Warning = s.Journal.Warnings[n-1]
	}
	return err
}

// arrived records an update and its verdict, unless the log had them before.
func (s *State[T]) arrived(c *ledger.Command, d *ledger.Decision, report *protocol.Report, size int, sum uint32) error {
	if d.Verdict == ledger.Duplicate || d.Reason == ledger.UnknownClient || d.Reason == ledger.NotAssigned || d.Reason == ledger.RunOver {
		return nil
	}
	o := protocol.Outcome{Seq: c.Seq, Verdict: d.Verdict, Reason: d.Reason}
	if d.Verdict.Decoded() {
		o.Sum = sum
	}
	k := &s.Clients[c.Client]
	k.learn(o)
	s.Journal.Spent(k.spend(c, report))
	s.Journal.Returned += uint64(report.Returned)
	if report.Downloaded > 0 {
		s.Journal.Downloaded(report.Downloaded)
	}
	return s.Journal.Arrived(c, d, report, k.times(c.Time, report, s.config.Local.Pipeline > 0), size)
}

// evaluated applies an evaluation: to the record, the stop target, and the detection of divergence.
func (s *State[T]) evaluated(e *Effect, m Evaluation, do func(*Effect) error) error {
	if err := s.pass(m.Time, do); err != nil {
		return err
	}
	c, err := s.Evaluated(m.Version, m.Metrics, s.Time)
	if err != nil || c.Kind == 0 {
		return err
	}
	return s.decide(e, c, nil, nil)
}

const failure = "error: "

// Failure is why a run stops that cannot go on. Failed returns the text.
func Failure(text string) string { return failure + text }

// Failed returns the text of a Failure, and nothing for other reasons to stop.
func Failed(stopped string) string {
	text, failed := strings.CutPrefix(stopped, failure)
	if !failed {
		return ""
	}
	return text
}

// Summary is the summary of the run so far.
func (s *State[T]) Summary() record.Summary {
	var epochs uint64
	for i := range s.Clients {
		epochs += uint64(s.Model.Cursor(uint32(i)).Epoch)
	}
	stopped := s.Ledger.Stopped()
	if stopped == "" {
		stopped = "interrupt"
	}
	end := End{Kind: "cluster", Now: s.Time, Wall: seconds(s.Time), StoppedBy: stopped, Epochs: epochs}
	if why := Failed(stopped); why != "" {
		end.StoppedBy, end.Error = "error", errors.New(why)
	}
	return s.Run.Summary(end)
}
