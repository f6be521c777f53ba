package coordinator

import (
	"cmp"
	"fmt"
	"sync/atomic"
	"time"

	"weir/internal/build"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
)

// joinPolicy decides whether a worker may join the run. It is safe for concurrent use.
type joinPolicy struct {
	cfg          *Config
	configDigest string // digest of the run's configuration
	statusView   *atomic.Pointer[statusView]
}

// findRefusal returns the reply to a worker that may not join. Otherwise the reply's Refused is empty.
func (j *joinPolicy) findRefusal(h *protocol.Hello) protocol.Sync {
	if err := build.CheckRelease("this worker", h.Release); err != nil {
		return protocol.Sync{Refused: err.Error()}
	}
	if h.Config != "" && h.Config != j.configDigest {
		return j.configMismatchReply()
	}
	if p := j.mismatchedProblem(h); p != nil {
		return protocol.Sync{Refused: "its problem is not the run's", Problem: p}
	}
	if why := cmp.Or(j.rejectionReason(h), j.groupRejectionReason(h)); why != "" {
		return protocol.Sync{Refused: why}
	}
	return protocol.Sync{}
}

// isRefusalFinal reports whether a refusal holds under the newest user list. Nodes apply a new list
// at different moments, so a new worker may connect through another node before this one knows it.
// The list may also have been applied since the refusal was found.
func (j *joinPolicy) isRefusalFinal(h *protocol.Hello) bool {
	return j.cfg.Keys == nil || !j.cfg.Keys.Users.HasPendingChange() && j.findRefusal(h).Refused != ""
}

// isSentBy reports whether m was sent by the named worker. With keys, names are valid subject
// tokens and NATS has authenticated the sender. Without keys, a name may contain characters that
// its subject token does not.
func (j *joinPolicy) isSentBy(m transport.Message, worker string) bool {
	return worker == m.Sender() || j.cfg.Keys == nil && transport.Token(worker) == m.Sender()
}

// configMismatchReply builds the rejection for a worker whose config differs. It includes the run's
// config so that the worker can compute the difference, because nodes never parse YAML from other
// machines.
func (j *joinPolicy) configMismatchReply() protocol.Sync {
	s := protocol.Sync{Refused: "its config is not the run's"}
	if j.cfg.Shared {
		s.Refused += " (or does another run with the same name use this NATS server?)"
	}
	if own := j.statusView.Load().genesis.Config; len(own) < protocol.MaxMessage/2 { // a larger config could exceed the message size limit
		s.Config = string(own)
	}
	return s
}

// mismatchedProblem returns the run's problem if it is known and differs from the worker's, and
// otherwise nil.
func (j *joinPolicy) mismatchedProblem(h *protocol.Hello) *problem.Description {
	own := j.statusView.Load()
	if own.matchesProblem(h.Problem) {
		return nil
	}
	return own.problem
}

// rejectionReason returns why a worker may not join the run, or "" if it may. With keys, the user
// list assigns clients to workers. Without keys, a client belongs to the worker that hosts it until
// that worker's lease expires.
func (j *joinPolicy) rejectionReason(h *protocol.Hello) string {
	p := j.statusView.Load().problem
	named := make(map[uint32]bool, len(h.Clients))
	for _, m := range h.Clients {
		if int(m.Client) >= j.cfg.Run.Clients.Capacity() {
			return fmt.Sprintf("client %d: the run has clients 0 to %d", m.Client, j.cfg.Run.Clients.Capacity()-1)
		}
		if j.cfg.Keys != nil && !j.cfg.Keys.Users.HostsClient(h.Worker, m.Client) {
			return fmt.Sprintf("client %d is not assigned to this worker in the user list created by weir keys: "+
				"run weir keys add, and copy the users.json files that it lists to the nodes", m.Client)
		}
		if named[m.Client] || !m.Sound() || !h.Covers(m.Client) {
			return fmt.Sprintf("client %d is listed twice or out of range, or its round duration %v is invalid", m.Client, time.Duration(m.Cycle))
		}
		named[m.Client] = true
		if p != nil && !p.Private && !(h.OwnSizes && m.Samples > 0) && m.Samples != uint64(p.Samples[m.Client]) {
			return fmt.Sprintf("client %d has %d samples on the worker but %d in the run: check that the data sets are the same", m.Client, m.Samples,
				p.Samples[m.Client])
		}
	}
	return ""
}

// groupRejectionReason is the part of rejectionReason that concerns secure aggregation.
func (j *joinPolicy) groupRejectionReason(h *protocol.Hello) string {
	g := h.Group
	switch {
	case !j.cfg.Run.Aggregate.Secure && g != nil:
		return "its site has a group, but the run lacks aggregate.secure"
	case !j.cfg.Run.Aggregate.Secure || h.Table != nil:
		return ""
	case g == nil:
		return "aggregate.secure needs a group in its site.yaml"
	case !g.IsWellFormed() || int64(g.Client) >= int64(j.cfg.Run.Clients.Capacity()) || len(h.Clients) > 1 ||
		len(h.Clients) == 1 && h.Clients[0].Client != g.Client || j.cfg.Keys != nil && !j.cfg.Keys.Users.HostsClient(h.Worker, g.Client):
		return "its group is malformed, or it does not host exactly one client"
	}
	return ""
}
