package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func votes(t *testing.T, dir string, fresh bool, term uint64) *Votes {
	t.Helper()
	v, err := OpenVotes(dir, fresh, term)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// vote votes as raft does.
func vote(t *testing.T, v *Votes, term uint64, candidate string) {
	t.Helper()
	err := errors.Join(v.SetUint64([]byte(currentTermKey), term), v.SetUint64([]byte(lastVoteTermKey), term),
		v.Set([]byte("LastVoteCand"), []byte(candidate)))
	if err != nil {
		t.Fatal(err)
	}
}

// voted wants a node's term and its newest vote.
func voted(t *testing.T, v *Votes, term, voteTerm uint64, candidate string) {
	t.Helper()
	at, _ := v.GetUint64([]byte(currentTermKey))
	in, _ := v.GetUint64([]byte(lastVoteTermKey))
	if who, _ := v.Get([]byte("LastVoteCand")); at != term || in != voteTerm || string(who) != candidate {
		t.Errorf("term %d, and %q has the vote in term %d; want %d, %q, %d", at, who, in, term, candidate, voteTerm)
	}
}

// A vote is there after a restart, whichever of its two copies is damaged. A term without a vote
// may be forgotten, but never one that the log has entries of.
func TestVotesSurviveDamage(t *testing.T) {
	dir := t.TempDir()
	v := votes(t, dir, true, 0)
	for term := uint64(1); term <= 4; term++ {
		vote(t, v, term, "node-a")
		if err := v.SetUint64([]byte(currentTermKey), term+10); err != nil {
			t.Fatal(err)
		}
		closed(t, v)
		path := filepath.Join(dir, votesFile)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, at := range []int{5, recordHeaderBytes + 3, voteFileCopyBytes + 5, voteFileCopyBytes + recordHeaderBytes + 3} {
			b := append([]byte(nil), whole...)
			b[at] ^= 1
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
			v = votes(t, dir, false, 0)
			voted(t, v, term, term, "node-a")
			closed(t, v)
		}
		v = votes(t, dir, false, 0)
	}
	closed(t, v)
	v = votes(t, dir, false, 9)
	defer v.Close()
	voted(t, v, 9, 4, "node-a")
}

// A vote that did not reach the disk is no vote: the node may give it to another.
func TestAVoteWithoutDiskIsNone(t *testing.T) {
	v := votes(t, t.TempDir(), true, 0)
	vote(t, v, 1, "node-a")
	closed(t, v)
	if err := errors.Join(v.SetUint64([]byte(lastVoteTermKey), 2), v.Set([]byte("LastVoteCand"), []byte("node-b"))); err == nil {
		t.Fatal("a closed file was written")
	}
	voted(t, v, 1, 1, "node-a")
}

// Votes that are gone are an error where there is a log: without them the node could vote twice.
func TestLostVotes(t *testing.T) {
	dir := t.TempDir()
	if _, err := OpenVotes(dir, false, 3); !errors.Is(err, ErrNoVotes) {
		t.Errorf("missing: %v", err)
	}
	for _, b := range [][]byte{nil, make([]byte, 2*voteFileCopyBytes), []byte("votes")} {
		if err := os.WriteFile(filepath.Join(dir, votesFile), b, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenVotes(dir, false, 3); !errors.Is(err, ErrNoVotes) {
			t.Errorf("%d bytes: %v", len(b), err)
		}
	}
}
