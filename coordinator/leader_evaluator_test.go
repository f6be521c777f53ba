package coordinator

import (
	"errors"
	"reflect"
	"sync/atomic"
	"testing"

	"weir/ledger"
	"weir/problem"
	"weir/replica"
)

// Proposing a version's metrics releases the version, and frees the queue for the next.
func TestEvaluatorProposesTheCurrentVersion(t *testing.T) {
	cfg := &Config{Run: loadConfig(t, fuzzedRun)}
	loop := &recordingLoop{state: newOpenedState(t, cfg.Run)}
	queue, version := newEvaluationQueue[float32](), &ledger.Version[float32]{Number: 3}
	var released *ledger.Version[float32]
	r := &evaluator[float32]{
		cfg: cfg, loop: loop, statusView: new(atomic.Pointer[statusView]), queue: &queue,
		releaseLocked: func(v *ledger.Version[float32]) { released = v },
	}
	r.statusView.Store(&statusView{genesis: new(replica.Genesis)})
	queue.current = version
	metrics := problem.Metrics{{Name: "loss", Value: 1}}
	if err := r.propose(t.Context(), metrics, nil, nil); err != nil {
		t.Fatal(err)
	}
	if want := []replica.Entry{replica.Evaluation{Version: 3, Time: 7, Metrics: metrics}}; !reflect.DeepEqual(loop.proposed, want) {
		t.Errorf("proposed %+v, want %+v", loop.proposed, want)
	}
	if released != version || queue.current != nil || !queue.isEvaluatedLocked(3) {
		t.Errorf("released %v, with the queue %+v", released, queue)
	}
}

func TestAnEvaluationThatOutlastsTheRunIsDropped(t *testing.T) {
	l := newTestLeader(t, loadConfig(t, fuzzedRun, "evaluate.every=1", "compress.feedback=none"))
	applyUpdates(t, l.n)
	r, loop := l.evaluator, &recordingLoop{state: l.n.state}
	version := r.queue.takeVersionLocked().Number
	r.loop, r.isFinished = loop, true
	err := errors.Join(r.propose(t.Context(), problem.Metrics{{Name: "loss"}}, nil, nil), r.proposeFailure(t.Context(), version, "typo"))
	if err != nil || len(loop.proposed) > 0 || r.queue.takeVersionLocked() != nil {
		t.Errorf("proposed %+v, with the queue %+v: %v", loop.proposed, r.queue, err)
	}
}
