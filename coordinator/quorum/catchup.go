package quorum

import (
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft limits a request to eight entries, whether they hold 30 bytes or 700 KB, and sends a follower that is
// behind one request for each round trip. But it takes the follower's progress from the last entry of the
// request after the call, so the network may send further entries, if it puts them there. Only committed
// entries are added: no later leader replaces them, and their acknowledgement commits nothing.
const (
	fullRequestBytes   = 256 << 10
	maxRequestEntries  = 128     // their headers fit into maxHeaderBytes
	maxCatchUpRequests = 128     // in flight; TCP's window limits their bytes
	minBytesPerSecond  = 8 << 10 // a request times out on a slower link
)

func countBytes(entries ...*raft.Log) (bytes int) {
	for _, e := range entries {
		bytes += len(e.Extensions) + len(e.Data)
	}
	return bytes
}

// findRequestTimeout returns the time for a request, from the answer to the one before it.
func findRequestTimeout(r *raft.AppendEntriesRequest) time.Duration {
	return peerTimeout + time.Duration(countBytes(r.Entries...))*time.Second/minBytesPerSecond
}

// fillRequest adds committed entries to a request until it is full.
func fillRequest(r *raft.AppendEntriesRequest, log raft.LogStore) {
	for bytes := countBytes(r.Entries...); len(r.Entries) < maxRequestEntries && bytes < fullRequestBytes; {
		index := r.PrevLogEntry + uint64(len(r.Entries)) + 1
		if index > r.LeaderCommitIndex {
			return
		}
		next := new(raft.Log)
		if log.GetLog(index, next) != nil || next.Term > r.Term {
			return
		}
		r.Entries, bytes = append(r.Entries, next), bytes+countBytes(next)
	}
}

// backlog divides the entries of raft's request, and the committed entries after them, into full requests.
type backlog struct {
	rest raft.AppendEntriesRequest
	log  raft.LogStore
}

// takeRequest returns the next request, which has no entries at the end of the backlog.
func (b *backlog) takeRequest() *raft.AppendEntriesRequest {
	r, n := b.rest, 0
	for n < len(r.Entries) && countBytes(r.Entries[:n]...) < fullRequestBytes {
		n++
	}
	r.Entries, b.rest.Entries = slices.Clone(r.Entries[:n]), r.Entries[n:]
	fillRequest(&r, b.log)
	if len(r.Entries) > 0 {
		last := r.Entries[len(r.Entries)-1]
		b.rest.PrevLogEntry, b.rest.PrevLogTerm = last.Index, last.Term
	}
	return &r
}

// sendBacklog sends the first request of c's backlog and, if the follower accepts it, all others without
// waiting for answers. Unless it returns an error, c and r become the last request that the follower
// accepted, or the first that it refused, and its answer. It closes a connection that is of no further use.
func sendBacklog(conn net.Conn, log raft.LogStore, c *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	b, out := backlog{*c, log}, requestWriter{conn: conn}
	first := b.takeRequest()
	err := conn.SetWriteDeadline(time.Now().Add(findRequestTimeout(first)))
	if err == nil {
		err = out.writeRequest(first)
	}
	if err == nil {
		err = readResponse(conn, first, r)
	}
	if err == nil {
		err = conn.SetWriteDeadline(time.Time{}) // from now on, a late answer closes the connection
	}
	if err != nil {
		conn.Close()
		return err
	}
	if *c = *first; !r.Success {
		return nil
	}
	inFlight := make(chan *raft.AppendEntriesRequest, maxCatchUpRequests)
	go func() {
		defer close(inFlight)
		for next := b.takeRequest(); len(next.Entries) > 0; next = b.takeRequest() {
			if inFlight <- next; out.writeRequest(next) != nil {
				conn.Close()
				return
			}
		}
	}()
	hasFailed := false
	for sent := range inFlight {
		var answer raft.AppendEntriesResponse
		if hasFailed = hasFailed || readResponse(conn, sent, &answer) != nil || !answer.Success; hasFailed {
			conn.Close()                      // raft's next request finds the reason
			r.Term = max(r.Term, answer.Term) // a deposed leader must not count this call as a confirmation
		} else {
			*c, *r = *sent, answer
		}
	}
	return nil
}
