package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
)

// newLeaderWithPartialUpdates is a leader of a run with four clients, all of mallory's, whose
// updates have four frames.
func newLeaderWithPartialUpdates(t *testing.T) (*leader[float32], *workerSession) {
	t.Helper()
	cfg := loadConfig(t, "problem: {kind: none, dim: 200000}\nclients: {count: 4}\nlocal: {pipeline: 1}")
	s := newOpenedState(t, cfg)
	n := newStatelessNode(cfg)
	n.state = s
	l := n.newLeader(1, nil)
	mallory := &workerSession{name: "mallory", process: "first"}
	for client := range uint32(cfg.Clients.Count) {
		l.sessions.clientHosts.set(client, mallory)
		s.Decide(ledger.Command{Kind: ledger.Register, Client: client, Samples: 1}, nil)
	}
	s.Decide(ledger.Command{Kind: ledger.Start}, nil)
	return l, mallory
}

// Updates of which the last frame never comes are dropped, and their room is free again, once their
// worker is gone, another process has its clients, or no frame has come for a while.
func TestWithheldUpdatesAreDropped(t *testing.T) {
	for name, after := range map[string]func(l *leader[float32]){
		"the worker is gone": func(l *leader[float32]) {
			for client := range l.sessions.clientHosts {
				l.sessions.clientHosts.set(uint32(client), nil)
			}
		},
		"another process has the clients": func(l *leader[float32]) {
			for client := range l.sessions.clientHosts {
				l.sessions.clientHosts.set(uint32(client), &workerSession{name: "mallory", process: "second"})
			}
		},
		"no frame comes": func(*leader[float32]) { time.Sleep(partialUpdateTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, mallory := newLeaderWithPartialUpdates(t)
				in := newUpdateReceiver(t.Context(), l)
				codec := l.n.state.Model.Codec()
				for client := range l.sessions.clientHosts {
					update, _, err := codec.NewEncoder().Encode(nil, compress.ID{Client: uint32(client), Seq: 1}, nil,
						slices.Repeat([]float32{1}, codec.Dim()))
					if err != nil {
						t.Fatal(err)
					}
					for range codec.Fragments() - 1 {
						frame, rest, err := codec.Parse(update)
						if err != nil {
							t.Fatal(err)
						}
						in.appendFrame(mallory, &frame,
							protocol.Frame{Report: &protocol.Report{}, Bytes: update[:frame.Size()]}, frame.Size())
						update = rest
					}
				}
				time.Sleep(partialUpdateTimeout / 2)
				in.dropExpiredUpdates()
				if least := len(l.sessions.clientHosts) * codec.Dim() * 4; l.updateQueue.bufferQuota.reservedBytes < least {
					t.Fatalf("%d bytes are taken by updates of %d", l.updateQueue.bufferQuota.reservedBytes, least)
				}
				after(l)
				time.Sleep(time.Second)
				in.dropExpiredUpdates()
				if l.updateQueue.bufferQuota.reservedBytes != 0 || len(in.partialUpdates) != 0 {
					t.Errorf("%d updates are still there, %d bytes taken", len(in.partialUpdates), l.updateQueue.bufferQuota.reservedBytes)
				}
			})
		})
	}
}

// To begin an update again and again, each time from another base, costs a worker its budget.
func TestBegunUpdatesAreCharged(t *testing.T) {
	l, mallory := newLeaderWithPartialUpdates(t)
	in := newUpdateReceiver(t.Context(), l)
	const times = 10
	for base := range uint64(1 + times) {
		frame := compress.Frame{Header: compress.Header{ID: compress.ID{Seq: 1, Base: base}, Fragments: 4}}
		in.appendFrame(mallory, &frame, protocol.Frame{Report: &protocol.Report{}}, frameBytesPerToken)
	}
	if spent := l.n.rateLimiter.bucketLocked(mallory.name).spentTokens; spent < times {
		t.Errorf("%d updates in vain cost %g", times, spent)
	}
}

// An update of a round that is not awaited yet is kept until its client leaves.
func TestEarlyUpdatesAreDroppedWithTheirClient(t *testing.T) {
	l, mallory := newLeaderWithPartialUpdates(t)
	const size = 1000
	for client := range l.sessions.clientHosts {
		l.updateQueue.bufferQuota.reserve(mallory.name, size)
		if err := l.updateQueue.handleUpdate(t.Context(), &update{
			client: uint32(client), worker: mallory.name, process: mallory.process, seq: 2,
			reservedBytes: size,
		}); err != nil {
			t.Fatal(err)
		}
	}
	for left := range 5 {
		if err := l.updateQueue.proposeEarlyUpdates(t.Context()); err != nil {
			t.Fatal(err)
		}
		if want := (4 - left) * size; l.updateQueue.bufferQuota.reservedBytes != want {
			t.Errorf("%d clients have left, and %d bytes are taken, want %d", left, l.updateQueue.bufferQuota.reservedBytes, want)
		}
		l.n.state.Decide(ledger.Command{Kind: ledger.Leave, Client: uint32(left)}, nil)
	}
}
