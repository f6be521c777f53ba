package coordinator

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"weir/replica"
)

// text is an entry for tests.
type text string

func (s text) Append(dst []byte) []byte { return append(dst, s...) }

func TestBatchGivesBackItsEntries(t *testing.T) {
	var p batchProposer
	want := []string{"one", "", "three"}
	for _, s := range want {
		p.appendEntry(text(s))
	}
	var got []string
	err := forEachBatchEntry(&raft.Log{Data: p.batch}, false, func(entry replica.Logged) error {
		got = append(got, string(entry.Bytes))
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
	for _, bad := range [][]byte{p.batch[:len(p.batch)-1], p.batch[:3], {0xff, 0xff, 0xff, 0xff, 0}} {
		err := forEachBatchEntry(&raft.Log{Data: bad}, false, func(replica.Logged) error { return nil })
		if !errors.Is(err, replica.ErrEntry) {
			t.Errorf("%x: %v", bad, err)
		}
	}
	if err := forEachBatchEntry(&raft.Log{Data: p.batch}, false, func(replica.Logged) error { return replica.ErrOtherRun }); !errors.Is(err,
		replica.ErrOtherRun) {
		t.Errorf("a failure is lost: %v", err)
	}
}

// A large frame goes into the log where it lies, and comes out as a part of its entry.
func TestLargeFrameIsNotCopied(t *testing.T) {
	p := batchProposer{ownBatches: map[*byte]bool{}}
	large := replica.Frame{Client: 1, Seq: 2, Bytes: make([]byte, largeFrameBytes)}
	p.appendEntry(text("before"))
	p.appendEntry(large)
	l := p.raftEntry()
	if &l.Data[0] != &large.Bytes[0] {
		t.Error("the frame was copied")
	}
	want := []string{"before", string(large.Append(nil))}
	var got []string
	collect := func(entry replica.Logged) error {
		got = append(got, string(entry.Bytes)+string(entry.Frame))
		return nil
	}
	if err := forEachBatchEntry(&l, false, collect); err != nil || !slices.Equal(got, want) {
		t.Errorf("%d entries, %v", len(got), err)
	}
	l.Data = l.Data[1:]
	if err := forEachBatchEntry(&l, false, collect); !errors.Is(err, replica.ErrEntry) {
		t.Errorf("a short frame: %v", err)
	}
}

// Only the memory that was proposed counts as verified, and only once: an equal entry may come from
// another node.
func TestOnlyOwnBatchesAreVerified(t *testing.T) {
	p := batchProposer{ownBatches: map[*byte]bool{}}
	p.appendEntry(text("entry"))
	l := p.raftEntry()
	p.ownBatches[&l.Data[0]] = true
	if copied := (raft.Log{Data: slices.Clone(l.Data)}); p.consumeOwnBatch(&copied) {
		t.Error("a copy counts as verified")
	}
	if !p.consumeOwnBatch(&l) || p.consumeOwnBatch(&l) {
		t.Error("an own batch counts as verified never or twice")
	}
}
