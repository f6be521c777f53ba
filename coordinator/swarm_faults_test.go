package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/web"
	"weir/protocol"
)

func (s *swarmLab) injectFault(f swarmFault) error {
	event := f.Event
	if s.plan.IsPlanned {
		event = "committed"
	}
	if event != "" {
		select {
		case <-s.events.seen[event]:
		case <-time.After(time.Minute):
		}
	}
	sleepMs(f.AfterMs)
	verb, object, _ := strings.Cut(f.Kind, " ")
	if s.plan.Exits && s.readStatus().Stopped != "" { // a restarted process would find nobody
		return nil
	}
	if verb == "slow" {
		return s.slowDown(f)
	}
	if slices.Contains(trainerFaultKinds, f.Kind) {
		return s.injectTrainerFault(f)
	}
	if f.Kind == "lose leader" || strings.HasPrefix(f.Kind, "wipe node") {
		return s.loseNodes(f)
	}
	workers := sorted(s.workers)
	chosen := workers[f.Target%len(workers)]
	targets := map[string][]string{
		"leader": {s.findLeader()}, "node": {s.ids[f.Target%len(s.ids)]}, "all nodes": s.ids, "worker": {chosen}, "all workers": workers,
		"everything": slices.Concat(workers, s.ids), "worker in a restart": slices.Concat(workers, s.ids),
	}[object]
	s.log.Info("fault: "+f.Kind, zap.Strings("targets", targets))
	s.takeDown(verb, targets, f.Target)
	switch {
	case verb == "operator":
		_ = s.order(protocol.Control{Stop: "operator"}) // the run may be over
	case object == "worker in a restart":
		delete(s.workers, chosen)
		return s.restart(slices.DeleteFunc(targets, func(name string) bool { return name == chosen }), f.ForMs)
	case verb == "lose" || verb == "retire":
		for _, name := range targets {
			delete(s.workers, name)
		}
		if verb == "retire" {
			_ = s.retire(s.hosted[chosen]) // a client that has never joined cannot be retired
		}
	case verb == "cut":
		sleepMs(f.ForMs)
		s.heal()
	default:
		return s.restart(targets, f.ForMs)
	}
	return nil
}

// takeDown ends processes or cuts them off. Graceful stops are signalled together, or a second or two apart.
func (s *swarmLab) takeDown(verb string, targets []string, variant int) {
	for _, name := range targets {
		if p := s.workers[name]; verb == "stop" && p != nil {
			p.stop(context.Canceled)
			sleepMs(variant % 3 * 1000)
		}
	}
	for _, name := range targets {
		switch verb {
		case "cut":
			s.partition(name)
		case "stop", "retire":
			s.stop(name)
		case "fill":
			s.fullDisks.Store(name, true)
			sleepMs(2000)
			s.nodes[name].stop(errKilled)
			<-s.nodes[name].done //nolint:errcheck // the full disk may have ended the node
			s.nodes[name].done <- nil
			s.fullDisks.Delete(name)
			fallthrough
		default:
			s.kill(name)
		}
		if verb == "wipe" {
			s.wipedWorkers[name] = true
			s.restoreFolder(name, "")
		}
	}
}

// restart starts the nodes together, and then one worker after another. After a planned stop, no
// worker may train before the last one is back.
func (s *swarmLab) restart(names []string, gapMs int) error {
	isWorker := func(name string) bool { return s.hosted[name] != nil }
	sleepMs(gapMs)
	s.startProcesses(slices.DeleteFunc(slices.Clone(names), isWorker)...)
	if s.plan.IsPlanned {
		pollUntil(stallTimeout, func() bool { n := s.findStatus(s.findLeader()); return n != nil && n.findSessions() != nil })
		sleepMs(2000) // the leader may still hold updates for their sum
	}
	// The sites of an asynchronous run may take turns, so it pauses only after its nodes have restarted too.
	hasNodes := slices.ContainsFunc(names, func(name string) bool { return !isWorker(name) })
	pauses := s.plan.IsPlanned && ((&Config{Run: s.cfg}).waitsForRounds() || hasNodes && s.cfg.Clients.Minimum == 0)
	before := s.readStatus()
	for i, name := range slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isWorker(name) }) {
		sleepMs(min(i, 1) * gapMs)
		if now := s.readStatus(); pauses && now.Updates.Sent > before.Updates.Sent {
			return fmt.Errorf("pause: %d updates were taken before %s returned", now.Updates.Sent-before.Updates.Sent, name)
		}
		s.startProcesses(name)
	}
	if s.plan.IsPlanned {
		pollUntil(stallTimeout, func() bool { now := s.readStatus(); return now.Updates.Sent > before.Updates.Sent || now.Stopped != "" })
	}
	return nil
}

// loseNodes destroys folders of nodes, each at a time when the manual says that the cluster tolerates it.
func (s *swarmLab) loseNodes(f swarmFault) error {
	isUnready := func(id string) bool {
		n := s.findStatus(id)
		return n == nil || n.Ready(s.t.Context()) != nil ||
			!slices.Contains([]string{web.RoleLeader, web.RoleFollower}, n.nodeStatus().Role)
	}
	for i := range s.ids {
		if len(s.ids) == 1 || s.plan.Exits || i > 0 && f.Kind != "wipe nodes in turn" {
			break
		}
		if !pollUntil(stallTimeout, func() bool { return !slices.ContainsFunc(s.ids, isUnready) }) {
			id := s.ids[max(0, slices.IndexFunc(s.ids, isUnready))]
			if n := s.findStatus(id); n != nil {
				return fmt.Errorf("recovery: %s stays unready as %s: %w", id, n.nodeStatus().Role, n.Ready(s.t.Context()))
			}
			return fmt.Errorf("recovery: %s is not running", id)
		}
		id := s.ids[(f.Target+i)%len(s.ids)]
		if f.Kind == "lose leader" {
			id = s.findLeader()
		}
		s.log.Info("fault: "+f.Kind, zap.String("target", id))
		if s.kill(id); f.Kind == "lose leader" {
			delete(s.nodes, id)
			break
		}
		s.hasWiped = true
		s.restoreFolder(id, "")
		sleepMs(f.ForMs)
		s.startProcesses(id)
	}
	return nil
}
