package quorum

import (
	"bytes"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// followOnThinLink takes 40 kB a second, and accepts entries up to an index. It then refuses, or hangs up.
func followOnThinLink(t *testing.T, conn net.Conn, limit uint64, hangsUp bool, stored *atomic.Uint64) {
	defer conn.Close()
	for {
		r, err := readRequest(conn, new([maxHeaderBytes]byte))
		if err != nil {
			return
		}
		end := r.PrevLogEntry + uint64(len(r.Entries))
		if end <= limit {
			time.Sleep(time.Duration(countBytes(r.Entries...)) * time.Second / 40_000)
			if stored.Swap(end) != r.PrevLogEntry || r.PrevLogTerm != r.PrevLogEntry || r.Entries[0].Term != r.PrevLogEntry+1 {
				t.Errorf("the request after entry %d of term %d does not continue the log", r.PrevLogEntry, r.PrevLogTerm)
			}
		} else if hangsUp {
			return
		}
		var answer [responseBytes]byte
		encodeResponse(&answer, &raft.AppendEntriesResponse{Success: end <= limit})
		if _, err := conn.Write(answer[:]); err != nil {
			return
		}
	}
}

// Raft learns exactly what the follower has stored, which includes no uncommitted entry beyond raft's own eight.
func TestBacklogReportsWhatIsStored(t *testing.T) {
	for _, c := range []struct {
		bytes                  int
		committed, limit, want uint64
		hangsUp                bool
	}{
		{30, 900, 1000, 900, false},
		{30, 900, 300, 256, false},
		{30, 900, 300, 256, true},
		{30, 900, 0, 0, false},
		{700_000, 12, 1000, 12, false},
		{700_000, 2, 1000, 8, false},
		{700_000, 2, 3, 3, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			log, data, entries := raft.NewInmemStore(), bytes.Repeat([]byte{1}, c.bytes), []*raft.Log{}
			for i := range uint64(1000) {
				entries = append(entries, &raft.Log{Index: i + 1, Term: i + 1, Data: data})
			}
			if err := log.StoreLogs(entries); err != nil {
				t.Fatal(err)
			}
			leader, follower := net.Pipe()
			defer leader.Close()
			var stored atomic.Uint64
			go followOnThinLink(t, follower, c.limit, c.hangsUp, &stored)
			request := &raft.AppendEntriesRequest{Term: 1000, LeaderCommitIndex: c.committed, Entries: entries[:8]}
			var answer raft.AppendEntriesResponse
			reported, err := uint64(0), sendBacklog(leader, log, request, &answer)
			if answer.Success {
				reported = request.Entries[len(request.Entries)-1].Index
			}
			if err != nil || reported != c.want || stored.Load() != c.want {
				t.Errorf("%+v: %d entries are reported, %d stored: %v", c, reported, stored.Load(), err)
			}
		})
	}
}

// shorteningNetwork sends only the first entry of each request, and counts the requests that do not follow it.
type shorteningNetwork struct {
	Network
	shortened, refused *atomic.Int32
}

func (n shorteningNetwork) AppendEntries(id raft.ServerID, at raft.ServerAddress, c *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	isLong := len(c.Entries) > 1
	if isLong {
		c.Entries = c.Entries[:1]
	}
	err := n.Network.AppendEntries(id, at, c, r)
	if err == nil && !r.Success {
		n.refused.Add(1)
	} else if err == nil && isLong {
		n.shortened.Add(1)
	}
	return err
}

func (shorteningNetwork) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// sendBacklog is safe only while the library takes a follower's progress from the request as the network leaves it.
func TestRaftReadsTheRequestAfterSendingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 3)
		defer l.close()
		l.awaitAgreement(l.commitWords(1))
		l.close()
		var shortened, refused atomic.Int32
		l.tune = func(c *Config) { c.Network = shorteningNetwork{c.Network, &shortened, &refused} }
		for _, m := range l.members {
			l.start(m.ID)
		}
		l.awaitAgreement(l.commitWords(1))
		l.kill("c")
		said := l.commitWords(30)
		l.start("c")
		if l.awaitAgreement(said); shortened.Load() < 20 || refused.Load() > 3 {
			t.Errorf("%d requests were shortened, and %d refused", shortened.Load(), refused.Load())
		}
	})
}

func TestSnapshotMayKeepTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestCluster(t, 1)
		defer l.close()
		s := l.processes["a"].server
		for i, takeSnapshot := range []func() error{s.SnapshotKeepingLog, s.Snapshot} {
			l.commitWords(150)
			err := takeSnapshot()
			if first, _ := s.storage.log.FirstIndex(); err != nil || (first == 1) != (i == 0) {
				t.Errorf("after snapshot %d, the log begins at %d: %v", i, first, err)
			}
		}
	})
}
