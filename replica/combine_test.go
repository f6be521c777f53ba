package replica

import (
	"slices"
	"strings"
	"testing"

	"weir/aggregate"
	"weir/compress"
	"weir/ledger"
	"weir/problem/none"
	"weir/protocol"
	"weir/vec"
)

// logged is an entry, and whether it has a part of the program's answer.
type logged struct {
	Entry
	answers bool
}

// combining returns a state whose updates a program combines.
func combining(t *testing.T, policy aggregate.Policy) *State[float32] {
	t.Helper()
	c := testConfig()
	c.Aggregate.Policy, c.Aggregate.Combine = policy, aggregate.ByProgram{}
	s, err := New[float32](c, nil)
	if err != nil {
		t.Fatal(err)
	}
	opening, err := Opening(none.New(3, 5))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range append([]Entry{s.Identity()}, opening...) {
		apply(t, s, e)
	}
	return s
}

func apply(t *testing.T, s *State[float32], e Entry) {
	t.Helper()
	if _, err := s.Apply(e.Append(nil)); err != nil {
		t.Fatal(err)
	}
}

// answer is what the log has of a leader that is lost during its answer, and of one that gives the
// same answer twice.
func answer(s *State[float32]) (parts []logged) {
	w := s.Window()
	next := vec.Clone(w.X)
	for _, u := range w.Updates {
		vec.Axpy(next, float32(u.Report.Steps+len(w.State)), u.Change[:len(next)])
	}
	whole := Answer(next, append(slices.Clone(w.State), 1))
	for _, c := range []Combined{
		{Version: w.Version, Rest: 100, Part: []byte{1, 2, 3}},
		{Version: w.Version, Rest: uint64(len(whole) - 5), Part: whole[:5]},
		{Version: w.Version, At: 5, Part: whole[5:]},
		{Version: w.Version, Part: whole},
	} {
		parts = append(parts, logged{c, true})
	}
	return parts
}

// A run decides the same whatever stands in its log between the end of a window and the program's
// answer.
func TestEntriesWaitForTheProgram(t *testing.T) {
	for _, policy := range []aggregate.Policy{aggregate.FedBuff{Size: 2}, aggregate.FedFix{Window: 25e8}} {
		s := combining(t, policy)
		var log []logged
		add := func(e Entry) {
			log = append(log, logged{e, false})
			apply(t, s, e)
			for s.Waits() {
				if _, err := s.Snapshot(); err == nil {
					t.Fatal("a state that waits has a snapshot")
				}
				for _, part := range answer(s) {
					log = append(log, part)
					apply(t, s, part)
				}
			}
		}
		for i := range uint32(3) {
			add(Command{Kind: ledger.Register, Client: i, Samples: uint64(i) + 1})
		}
		add(Command{Kind: ledger.Start})
		now := int64(0)
		for range 20 {
			for i := range uint32(3) {
				now += 1e9
				at := s.Ledger.Standing(i)
				if !at.Awaited {
					add(Command{Kind: ledger.Tick, Time: now})
					continue
				}
				id := compress.ID{Client: i, Seq: at.Seq, Base: s.Ledger.Version()}
				add(&Admission{
					Command: ledger.Command{Kind: ledger.Admit, Time: now, Client: i, Seq: at.Seq, Base: id.Base, Samples: 4},
					Report:  protocol.Report{}, Frame: update(t, s.Model, id),
				})
			}
		}
		if s.Ledger.Version() < 10 {
			t.Fatalf("only %d versions", s.Ledger.Version())
		}
		for _, late := range []int{1, 3} {
			again := combining(t, policy)
			for _, e := range delayed(log, late) {
				apply(t, again, e)
			}
			if again.machine.Digest() != s.machine.Digest() {
				t.Errorf("%T: with answers %d entries later the run is another one", policy, late)
			}
		}
	}
}

// delayed moves each answer behind some of the entries that follow it.
func delayed(log []logged, late int) (all []logged) {
	var held []logged
	since := 0
	for i, e := range log {
		switch {
		case e.answers && i > 0 && !log[i-1].answers:
			all, held, since = append(all, held...), []logged{e}, 0
		case e.answers:
			held = append(held, e)
		default:
			if since++; since > late {
				all, held = append(all, held...), nil
			}
			all = append(all, e)
		}
	}
	return append(all, held...)
}

// A program that cannot continue ends the run, which says why.
func TestWithoutAnAnswerTheRunEnds(t *testing.T) {
	s := combining(t, aggregate.FedAsync{Alpha: 1})
	apply(t, s, Command{Kind: ledger.Register, Samples: 1})
	apply(t, s, Command{Kind: ledger.Start})
	id := compress.ID{Seq: 1}
	apply(t, s, &Admission{Command: ledger.Command{Kind: ledger.Admit, Time: 1, Seq: 1, Samples: 1}, Frame: update(t, s.Model, id)})
	apply(t, s, Finish{})
	if !s.Waits() || s.Finished {
		t.Fatal("it does not wait for the program")
	}
	why := strings.Repeat("line\n", 100)
	apply(t, s, Combined{Version: 1, Part: NoAnswer(why)})
	if got := s.Summary(); got.StoppedBy != "error" || got.Error != why || got.Versions != 0 || !s.Finished {
		t.Errorf("stopped by %s: %q at version %d, finished: %v", got.StoppedBy, got.Error, got.Versions, s.Finished)
	}
}
