package quorum

import (
	"io"

	"github.com/hashicorp/raft"
)

// When a connection breaks, a follower may have stored thousands of entries whose acknowledgements are lost
// (catchup.go). Raft only searches backwards for the end of a follower's log. If either node has compacted
// the last acknowledged entry, that search ends in a snapshot older than the follower's commit index, which
// the follower must refuse. So the leader also looks forwards, with raft's usual consistency check: two logs
// that share an entry share all entries before it (the Log Matching Property).

// probeLog asks a follower whether it has an entry. The request stores and commits nothing.
func (e *electionFilter) probeLog(to raft.Server, from raft.RPCHeader, term uint64, entry logPosition,
) (r raft.AppendEntriesResponse, err error) {
	probe := &raft.AppendEntriesRequest{RPCHeader: from, Term: term, PrevLogEntry: entry.Index, PrevLogTerm: entry.Term}
	err = e.Network.AppendEntries(to.ID, to.Address, probe, &r)
	return r, err
}

// findLaterMatch returns the newest committed entry of a follower that has answered r to the index
// refused. It returns nil unless that entry is a later one, and both logs have it.
func (e *electionFilter) findLaterMatch(to raft.Server, from raft.RPCHeader, term, refused uint64, r *raft.AppendEntriesResponse,
) (*raft.Log, error) {
	own, followers := e.raft.Load(), &e.membership.followers
	if own == nil || r.Success || r.Term != term {
		return nil, nil
	}
	entry, index := new(raft.Log), min(r.LastLog, own.CommitIndex())
	attempt := logPosition{term, index}
	if index <= refused || followers.findState(nodeNameFromServerID(to.ID)).refusedProbe == attempt ||
		e.membership.storage.log.GetLog(index, entry) != nil || entry.Term > term {
		return nil, nil //nolint:nilerr // raft's own search continues
	}
	answer, err := e.probeLog(to, from, term, logPosition{entry.Term, index})
	if err != nil {
		return nil, err
	}
	if !answer.Success {
		followers.updateState(to.ID, func(f *followerState) { f.refusedProbe = attempt })
		return nil, nil
	}
	return entry, nil
}

// appendOrSkipEntries sends a request. If the follower refuses it only because it is further ahead, c and r
// report the follower's progress, as after sendBacklog.
func (e *electionFilter) appendOrSkipEntries(to raft.Server, c *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	if err := e.Network.AppendEntries(to.ID, to.Address, c, r); err != nil || isHeartbeat(c) {
		return err
	}
	match, err := e.findLaterMatch(to, c.RPCHeader, c.Term, c.PrevLogEntry, r)
	if match != nil {
		c.Entries, r.Success = []*raft.Log{match}, true
	} else if err == nil && r.Success {
		e.membership.followers.updateState(to.ID, func(f *followerState) { f.refusedProbe = logPosition{} })
	}
	return err
}

// InstallSnapshot sends a snapshot, unless the follower has all its entries.
func (e *electionFilter) InstallSnapshot(id raft.ServerID, at raft.ServerAddress, c *raft.InstallSnapshotRequest,
	r *raft.InstallSnapshotResponse, data io.Reader,
) error {
	to := raft.Server{ID: id, Address: at}
	answer, err := e.probeLog(to, c.RPCHeader, c.Term, logPosition{c.LastLogTerm, c.LastLogIndex})
	if err != nil {
		return err
	}
	match, err := e.findLaterMatch(to, c.RPCHeader, c.Term, c.LastLogIndex, &answer)
	if err != nil {
		return err
	}
	if answer.Success || match != nil {
		r.Term, r.Success = answer.Term, true
		return nil
	}
	return e.Network.InstallSnapshot(id, at, c, r, data)
}
