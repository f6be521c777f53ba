package worker

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/internal/diagnose"
	"weir/internal/finding"
	"weir/internal/logline"
	"weir/internal/phase"
	"weir/problem"
	"weir/problem/program"
	"weir/protocol"
	"weir/record"
)

// trainerWatch receives what the trainers' goroutines report. It lasts as long as the worker's process.
type trainerWatch struct {
	startedAt time.Time
	findings  finding.Inbox
	steps     atomic.Pointer[problem.RoundSteps]
	phases    atomic.Pointer[[]phase.Status]
}

func newTrainerWatch() *trainerWatch { return &trainerWatch{startedAt: time.Now()} }

func (t *trainerWatch) recordSteps(steps problem.RoundSteps) { t.steps.Store(&steps) }

func (t *trainerWatch) recordPhases(phases []phase.Status) { t.phases.Store(&phases) }

// warn logs a warning. One that is a finding also reaches the run and the worker's supervisor.
func (c *Config) warn(err error) {
	log := c.Log.Named(TrainerLogName)
	if f := new(finding.Finding); errors.As(err, f) {
		c.watch.findings.Receive(err)
		log.Warn(err.Error(), zap.Stringer(logline.FindingField, finding.Label{Finding: *f}))
	} else {
		log.Warn(err.Error())
	}
}

// maxHeartbeatFindingBytes keeps a heartbeat within the size that the leader accepts.
const maxHeartbeatFindingBytes = 4 << 10

// findingSender decides which findings a heartbeat has. Each leader gets a lasting one until it has answered,
// and so has queued it for the log. The event loop owns the sender.
type findingSender struct {
	cfg  *Config
	code string // see finding.Relay

	revision     uint64               // of the inbox, at the last heartbeat
	term         uint64               // of the leader that has answered
	acknowledged map[finding.Key]bool // by that leader; nil before it has the code
}

func newFindingSender(cfg *Config) findingSender {
	s := findingSender{cfg: cfg}
	if _, isProgram := cfg.Run.Problem.Config.(program.Config); isProgram {
		s.code = addCodeDigest(problem.Description{}, cfg.Run).CodeDigest
	}
	return s
}

func (s *findingSender) listDisclosed() (disclosed []finding.Finding, revision uint64) {
	all, revision := s.cfg.watch.findings.List()
	disclosed = diagnose.Disclose(&s.cfg.Run, s.cfg.Rules.Silent, all)
	if s.cfg.Rules.OmitsText {
		for i, f := range disclosed {
			disclosed[i] = f.Redact()
		}
	}
	return disclosed, revision
}

// hasNews reports whether the findings have changed since the last heartbeat.
func (s *findingSender) hasNews() bool {
	_, revision := s.cfg.watch.findings.List()
	return revision != s.revision
}

// buildRelay returns protocol.Hello.Findings for the leader of a term.
func (s *findingSender) buildRelay(term uint64) *finding.Relay {
	if term != s.term {
		s.term, s.acknowledged = term, nil
	}
	all, revision := s.listDisclosed()
	s.revision = revision
	r, room := &finding.Relay{Code: s.code}, maxHeartbeatFindingBytes
	for _, f := range all {
		if size := len(protocol.Encode(f)); size <= room && !s.acknowledged[f.Key()] {
			r.Findings, room = append(r.Findings, f), room-size
		}
	}
	if r.Findings == nil && (s.code == "" || s.acknowledged != nil) {
		return nil
	}
	return r
}

// acknowledgeSent notes that the leader of a term has answered a heartbeat with r, which may be nil.
func (s *findingSender) acknowledgeSent(r *finding.Relay, term uint64) {
	if r == nil || term != s.term {
		return
	}
	if s.acknowledged == nil {
		s.acknowledged = map[finding.Key]bool{}
	}
	for _, f := range r.Findings {
		s.acknowledged[f.Key()] = !f.IsPassing()
	}
}

// saveFinal leaves the lasting findings in the worker's folder, since the scripts end after the nodes.
func (s *findingSender) saveFinal() {
	all, _ := s.listDisclosed()
	r := finding.Relay{Worker: s.cfg.Name, Code: s.code, Findings: slices.DeleteFunc(all, finding.Finding.IsPassing)}
	if err := record.WriteWorkerFindings(s.cfg.Dir, r); err != nil {
		s.cfg.Log.Warn("the run's summary may lack this worker's last warnings", zap.Error(err))
	}
}

// maxHeartbeatScripts keeps the heartbeat of a machine with many slots small.
const maxHeartbeatScripts = 32

// readPhases returns protocol.Hello.Scripts. The reason of a crash stays here if the trainer's errors do.
func (s *findingSender) readPhases() []phase.Status {
	stored := s.cfg.watch.phases.Load()
	if stored == nil || s.cfg.Rules.Silent {
		return nil
	}
	phases := slices.Clone((*stored)[:min(len(*stored), maxHeartbeatScripts)])
	for i := range phases {
		if s.cfg.Rules.OmitsText || s.cfg.Run.Privacy.Enabled() || i > 0 && phases[i].Reason == (*stored)[i-1].Reason {
			phases[i].Reason = ""
		}
	}
	return phases
}

// readSteps returns protocol.Delays.Steps. A site that withholds its trainer's errors withholds these too.
func (s *findingSender) readSteps() (none problem.RoundSteps) {
	if steps := s.cfg.watch.steps.Load(); steps != nil && !s.cfg.Rules.Silent {
		return *steps
	}
	return none
}
