package quorum

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// Timing of the polls with which a starting node learns the state of its peers.
const (
	bootstrapTimeout  = 10 * time.Second // empty folder: after this wait, a majority of empty nodes starts the run
	rejoinTimeout     = 3 * time.Second  // folder with a log: wait for the peers' terms and commit indexes
	pollRetryInterval = 20 * time.Millisecond
)

// bootstrapOrRejoin determines this node's server ID before raft starts. It returns the
// configuration to bootstrap with, which is empty if the run has already started.
func (m *membership) bootstrapOrRejoin(ctx context.Context) (raft.Configuration, error) {
	var bootstrap raft.Configuration
	if m.hasLog {
		return bootstrap, m.rejoin(ctx)
	}
	founders, err := m.discoverFounders(ctx)
	if err != nil {
		return bootstrap, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.runStarted = true
	if founders == nil {
		if m.hasEarlierID { // a copy of this folder may have joined with that ID
			m.self.Folder = newIdentity(m.self.Node, m.self.Format).Folder
		}
		m.self.Server = m.self.Node + serverIDSeparator + m.self.Folder
		m.log.Info("the run has already started and this folder is empty; asking to join and copy the log",
			zap.String("server", m.self.Server))
		return bootstrap, m.self.write(m.cfg.Dir)
	}
	for _, o := range m.cfg.Members {
		bootstrap.Servers = append(bootstrap.Servers, raft.Server{ID: raft.ServerID(o.ID), Address: serverAddress(o.ID, o.Raft)})
	}
	m.self.Server, m.self.Founders, m.self.Members = m.self.Node, founders, committedConfig{1, bootstrap.Servers}
	return bootstrap, m.self.write(m.cfg.Dir)
}

// discoverFounders waits until the founders, the servers that bootstrap the run, are known. It
// returns their folder IDs by node, or nil if the run has started without this folder.
//
// A founder uses its node's name as server ID, so two folders of one node must never both be
// founders. Founders record each other's folder IDs. An empty folder is a founder if the others
// have recorded it, or if two consecutive polls found no run and the same folder IDs. In the second
// case no server of the run existed at some moment, so votes from a folder that was lost earlier
// have no effect.
func (m *membership) discoverFounders(ctx context.Context) (map[string]string, error) {
	others := m.otherNodes()
	began, logged := time.Now(), false
	var last map[string]string
	for !m.runStarted {
		answers := m.pollNodes(ctx, others, "")
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		for _, r := range answers {
			m.termAtJoin = max(m.termAtJoin, r.Stands.Term)
		}
		recorded, begun, isKnown := m.reportedFounders(answers)
		if recorded != nil && m.hasEarlierID {
			var mayFound bool
			if mayFound, isKnown = m.confirmFounding(recorded, answers); !mayFound {
				recorded = nil
			}
		}
		switch {
		case isKnown:
			return recorded, nil
		case begun: // a founder may have recorded this folder, and would then never get a majority without it
			if !logged && time.Since(began) > bootstrapTimeout {
				logged = true
				m.log.Warn("the first start of this run was interrupted: start all its nodes",
					zap.Strings("missing", unresponsiveNodes(others, answers)))
			}
			last = nil
			sleepContext(ctx, pollRetryInterval)
			continue
		}
		founders := map[string]string{m.self.Node: m.self.Folder}
		for node, r := range answers {
			founders[node] = r.Folder
		}
		waited := time.Since(began)
		everybody, majority := len(founders) == len(others)+1, 2*len(founders) > len(others)+1
		if maps.Equal(founders, last) && (everybody || majority && waited >= bootstrapTimeout) {
			if !everybody {
				m.log.Warn("starting the run without the nodes that do not respond; they can join later",
					zap.Strings("nodes", unresponsiveNodes(others, answers)))
			}
			return founders, nil
		}
		last = founders
		if !logged && waited > time.Second {
			logged = true
			m.log.Info("waiting for the other nodes; after the timeout a majority is enough to start the run",
				zap.Duration("after", bootstrapTimeout), zap.Strings("missing", unresponsiveNodes(others, answers)))
		}
		if !everybody {
			sleepContext(ctx, pollRetryInterval)
		}
	}
	return nil, nil
}

// reportedFounders returns the founders' folder IDs as recorded by nodes that have started the run.
// The map is nil if any of those nodes has not recorded this folder. A node that has joined later
// records no founders. If it has no log either, it knows nothing about them, and isKnown is false.
func (m *membership) reportedFounders(answers map[string]handshakeReply) (founders map[string]string, begun, isKnown bool) {
	for _, r := range answers {
		begun = begun || r.Stands.Begun
		if !r.Stands.Begun || len(r.Stands.Founders) == 0 && r.Stands.Last.Index == 0 {
			continue
		}
		if r.Stands.Founders[m.self.Node] != m.self.Folder {
			return nil, true, true
		}
		founders, isKnown = r.Stands.Founders, true
	}
	return founders, begun, isKnown
}

// unresponsiveNodes returns the sorted names of the nodes that have not replied.
func unresponsiveNodes(nodes []Member, answers map[string]handshakeReply) (names []string) {
	for _, o := range nodes {
		if _, there := answers[o.ID]; !there {
			names = append(names, o.ID)
		}
	}
	slices.Sort(names)
	return names
}

func sleepContext(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// Raft's keys in its stable store.
var (
	currentTermKey       = []byte("CurrentTerm")
	lastVoteTermKey      = []byte("LastVoteTerm")
	lastVoteCandidateKey = []byte("LastVoteCand")
)

// noCandidate is stored as the candidate of an unknown vote. It matches no server's address.
var noCandidate = []byte("-")

// rejoinTermIncrement is a number of elections that cannot have passed unnoticed.
const rejoinTermIncrement = 1000

// rejoin prepares a folder with an existing log for elections. The folder may be an older copy, or
// its log may have been truncated, so its last votes and acknowledgements may be missing. The node
// therefore polls its peers, adopts their highest term without voting in it, and adopts their
// commit index (see electionFilter). It waits for enough replies to overlap every majority that
// included this node. If fewer peers reply, no leader can be elected without this node, and it
// jumps to a term that no node can have reached.
func (m *membership) rejoin(ctx context.Context) error {
	others := m.otherNodes()
	minReplies := min((len(others)+2)/2, len(others))
	answers := map[string]handshakeReply{}
	for began := time.Now(); len(answers) < minReplies && time.Since(began) < rejoinTimeout; {
		for node, r := range m.pollNodes(ctx, others, "") {
			if r.Stands.Votes { // a non-voter has lost its state, or never had it
				answers[node] = r
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if len(answers) < minReplies {
			sleepContext(ctx, pollRetryInterval)
		}
	}
	term := uint64(0)
	for _, r := range answers {
		if err := m.recordConfig(r.Stands.Members); err != nil {
			return err
		}
		term = max(term, r.Stands.Term)
		m.self.Reached = maxPosition(m.self.Reached, r.Stands.Committed)
		if !r.Stands.Leads { // a non-leader may not know the true commit index
			m.newestPeerLog = maxPosition(m.newestPeerLog, r.Stands.Last)
		}
	}
	if err := m.checkRemoved(); err != nil {
		return err
	}
	if len(others) == 0 {
		return nil
	}
	if err := m.blockVotesThrough(term, len(answers) < minReplies); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.self.write(m.cfg.Dir)
}

// blockVotesThrough prevents new votes in all terms up to term; a recorded vote may be repeated. If
// the cluster's term is unknown, it adds rejoinTermIncrement.
func (m *membership) blockVotesThrough(term uint64, termUnknown bool) error {
	s := m.storage.stable
	own, err := s.GetUint64(currentTermKey)
	if err != nil {
		return err
	}
	voted, err := s.GetUint64(lastVoteTermKey)
	if err != nil && err.Error() != "not found" { // raft itself compares this text, too
		return err
	}
	term = max(term, own)
	if termUnknown {
		term += rejoinTermIncrement
	}
	if voted >= term {
		return nil
	}
	// This is raft's own order of writes: both terms are synced together with the vote.
	for _, err := range []error{
		s.SetUint64(currentTermKey, term), s.SetUint64(lastVoteTermKey, term), s.Set(lastVoteCandidateKey, noCandidate),
	} {
		if err != nil {
			return err
		}
	}
	return nil
}
