package coordinator

import (
	"cmp"
	"errors"

	"go.uber.org/zap"

	"weir/internal/diagnose"
	"weir/internal/finding"
	"weir/internal/logline"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/replica"
)

// programWatch collects the findings of the user's programs on this node: the aggregation and selection functions,
// and a trainer that evaluates. It is safe for concurrent use.
type programWatch struct {
	log   *zap.Logger
	code  string // see finding.Relay
	inbox finding.Inbox
}

func newProgramWatch(cfg *Config) *programWatch {
	w := &programWatch{log: cmp.Or(cfg.Log, zap.NewNop())}
	run := &cfg.Run
	if hasPrograms := run.Combines() || run.Selection.UsesProgram() || run.Evaluate.By == "node"; hasPrograms && !run.Privacy.Enabled() {
		w.code = record.ListPrograms(*run).HashAll().Sum()
	}
	return w
}

// warn is the problem.Machine.Warn of those programs.
func (w *programWatch) warn(err error) {
	if f := new(finding.Finding); errors.As(err, f) {
		w.inbox.Receive(err)
		w.log.Warn(err.Error(), zap.Stringer(logline.FindingField, finding.Label{Finding: *f}))
	} else {
		w.log.Warn(err.Error())
	}
}

// findingRelay puts the findings of workers and of this node's programs into the log, so that every node's status
// and record have them. Only the leader loop uses it.
type findingRelay struct {
	cfg        *Config
	queueEntry func(replica.Entry)
	logged     finding.Set // replica.Journal.Relayed, once the queued entries are applied
	isLogging  bool        // the run's log takes observations
	revision   *uint64     // of the node's inbox when it was last relayed; nil before that
}

// Limits of what a worker states.
const (
	maxFindingBytes             = 4 << 10
	maxPassingFindingsPerWorker = 4
)

// relayWorker logs the lasting findings of a heartbeat, and returns the passing ones.
func (r *findingRelay) relayWorker(h *protocol.Hello) (passing []finding.Finding) {
	if h.Findings == nil {
		return nil
	}
	relay := finding.Relay{Worker: h.Worker, Code: problem.Brief(h.Findings.Code)}
	for _, f := range h.Findings.Findings {
		switch {
		case !f.MayComeFromWorker() || len(protocol.Encode(f)) > maxFindingBytes:
		case !f.IsPassing():
			relay.Findings = append(relay.Findings, f)
		case len(passing) < maxPassingFindingsPerWorker:
			passing = append(passing, f.With(finding.Evidence{"worker": h.Worker}))
		}
	}
	r.logNews(relay)
	return passing
}

// relayPrograms logs the lasting findings of this node's programs.
func (r *findingRelay) relayPrograms() {
	all, revision := r.cfg.programs.inbox.List()
	if r.revision == nil || *r.revision != revision {
		r.revision = &revision
		r.logNews(finding.Relay{Code: r.cfg.programs.code, Findings: diagnose.Disclose(&r.cfg.Run, false, all)})
	}
}

func (r *findingRelay) logNews(relay finding.Relay) {
	if r.isLogging && r.logged.Merge(relay) {
		r.queueEntry(replica.Observation{Findings: &relay})
	}
}
