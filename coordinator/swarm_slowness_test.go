package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"weir/transport/transporttest"
)

// slowFaults may slow a run down, but must neither stop it nor cause an election. Virtual time cannot take the
// processor from a goroutine, so "slow processes" holds up all messages and writes in bursts.
var slowFaults = []string{"slow links", "slow queues", "slow disks", "slow processes"}

// drawSlowness has a random stream of its own, so that a seed keeps the rest of its plan.
func (p *swarmPlan) drawSlowness(seed uint64) {
	if r := rand.New(rand.NewPCG(seed, 91)); r.IntN(6) < p.Nodes {
		f := swarmFault{Kind: pick(r, slowFaults...), ForMs: 1000 + r.IntN(3000), Target: r.IntN(6)} // brief, to leave the others a run
		p.Faults = slices.Insert(p.Faults, 0, f)
	}
}

// slowDown keeps a fault up for its time, and then until the run has made progress under it.
func (s *swarmLab) slowDown(f swarmFault) error {
	pollUntil(stallTimeout, func() bool { now := s.readStatus(); return now.Version > 0 || now.Stopped != "" || now.Wait != nil })
	s.log.Info("fault: " + f.Kind)
	leader, r := s.findStatus(s.findLeader()), rand.New(rand.NewPCG(uint64(f.ForMs), uint64(f.Target)))
	term, began, before := leader.findQuorum().Term(), time.Now(), s.readStatus()
	defer s.setSlowness("", 0)
	for step := 0; ; step++ {
		now := s.readStatus()
		hasProgressed := now.Version > before.Version || now.Updates.Refused > before.Updates.Refused || now.Wait != nil
		switch {
		case now.Stopped != "":
			return nil
		case leader.findQuorum().Term() != term || !leader.findQuorum().IsLeader():
			return fmt.Errorf("patience: %s have deposed the leader after %v", f.Kind, time.Since(began))
		case time.Since(began) < time.Duration(f.ForMs)*time.Millisecond:
			before = now
		case hasProgressed:
			return nil
		case time.Since(began) > stallTimeout:
			return fmt.Errorf("progress: %s have stopped the run at version %d", f.Kind, now.Version)
		}
		delay := time.Duration(r.IntN(600)) * time.Millisecond
		if f.Kind == "slow processes" && step%2 == 1 {
			delay = 0
		}
		s.setSlowness(f.Kind, delay)
		sleepMs(500)
	}
}

func (s *swarmLab) setSlowness(kind string, delay time.Duration) {
	messages, roundTrip, write := transporttest.Faults{Latency: time.Millisecond}, delay, time.Duration(0)
	if s.plan.Lossy {
		messages = faults
	}
	switch kind {
	case "slow links":
		messages.Latency += delay / 2
	case "slow queues": // a full queue delays unevenly, and drops
		messages.Jitter, messages.Loss = delay, faults.Loss
	case "slow disks":
		roundTrip, write = 0, delay/2
	case "slow processes":
		messages.Latency, write = messages.Latency+delay, delay/2
	}
	s.net.SetFaults(messages)
	s.ends.SetLatency(roundTrip)
	s.extraWriteTime.Store(int64(write))
}
