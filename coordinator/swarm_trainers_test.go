package coordinator

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"weir/coordinator/web"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
)

// The faults of this file strike a worker's trainer, disk or machine in the middle of a round.

var trainerFaultKinds = []string{"hang trainer", "break disk", "fail trainers", "crash worker", "freeze worker", "resize worker"}

// namingTimeout exceeds the 30 s after which a client's first rounds are overdue.
const namingTimeout = 45 * time.Second

const shortError = "the file server is away"

var errTrainerCrashed = errors.New("the trainer has crashed")

// trainerFaults holds the faults that are on, by client.
type trainerFaults struct {
	hangs, crashes [6]atomic.Bool
	lastStruck     [6]atomic.Int64 // when a fault last held up or failed a round, in Unix nanoseconds
	extraSamples   [6]atomic.Int64 // of the next process
	isFailing      atomic.Bool     // for all clients that have had a good round in their process
}

// trainerProcess is one life of a worker's trainer.
type trainerProcess struct {
	faults       *trainerFaults
	extraSamples [6]int
	hasTrained   [6]atomic.Bool
	evaluations  atomic.Int64
}

func (f *trainerFaults) startProcess() *trainerProcess {
	p := &trainerProcess{faults: f}
	for client := range p.extraSamples {
		p.extraSamples[client] = int(f.extraSamples[client].Load())
	}
	return p
}

// resizedConn states a process's sizes in its heartbeats. A worker itself does so only for programs and tables.
type resizedConn struct {
	transport.Conn
	process *trainerProcess
}

func (c resizedConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if h := new(protocol.Hello); protocol.Decode(data, h) == nil && h.Worker != "" && h.Release != "" {
		for i, m := range h.Clients {
			h.Clients[i].Samples += uint64(c.process.extraSamples[m.Client])
		}
		h.OwnSizes = true
		data = protocol.Encode(h)
	}
	return c.Conn.Request(ctx, subject, data)
}

func (f *trainerFaults) hasStruckSince(client int, since time.Time) bool {
	return f.lastStruck[client].Load() > since.UnixNano()
}

// strikeRound applies the faults to a round that is about to end.
func (p *trainerProcess) strikeRound(ctx context.Context, client int) (err error) {
	if p == nil {
		return nil
	}
	f := p.faults
	for ; f.hangs[client].Load() && ctx.Err() == nil; sleepMs(100) {
		f.lastStruck[client].Store(time.Now().UnixNano())
	}
	switch {
	case f.crashes[client].Swap(false):
		err = errTrainerCrashed
	case f.isFailing.Load() && p.hasTrained[client].Load():
		err = &problem.Failure{What: shortError, Err: errors.New(shortError)}
	default:
		return ctx.Err()
	}
	f.lastStruck[client].Store(time.Now().UnixNano())
	return err
}

// strikeEvaluation spares the first evaluation, of up to two clients: a program that has never worked fails at once.
func (p *trainerProcess) strikeEvaluation() error {
	if p != nil && p.evaluations.Add(1) > 2 && p.faults.isFailing.Load() {
		return &problem.Failure{What: shortError, Err: errors.New(shortError)}
	}
	return nil
}

// drawTrainerFaults has a random stream of its own, so that a seed keeps the rest of its plan. The faults
// come first, while the rounds have their usual durations, and are repeated.
func (p *swarmPlan) drawTrainerFaults(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 103))
	if r.IntN(2) > 0 || !strings.Contains(p.Sets[0], "wards") || p.StartGapMs > 1000 || strings.Contains(fmt.Sprint(p.Sets), "secure") {
		return
	}
	kind, target := pick(r, trainerFaultKinds...), r.IntN(4)
	for range 2 {
		f := swarmFault{Kind: kind, AfterMs: r.IntN(2000), ForMs: r.IntN(pick(r, 5000, 40000)), Target: target}
		p.Faults = slices.Insert(p.Faults, 0, f)
	}
}

func (s *swarmLab) injectTrainerFault(f swarmFault) error {
	if !pollUntil(10*time.Second, func() bool { return s.readStatus().Version > 0 }) || s.readStatus().Stopped != "" {
		return nil
	}
	s.log.Info("fault: " + f.Kind)
	faults, client, site := &s.trainers, f.Target, siteName(uint32(f.Target/2))
	switch f.Kind {
	case "hang trainer":
		faults.hangs[client].Store(true)
		defer faults.hangs[client].Store(false)
		return s.awaitAlarm(f, web.HungClient)
	case "break disk":
		defer s.acceptDiskError(site)
		defer s.breakDisk(site)()
		return s.awaitAlarm(f, web.WorkerDisk)
	case "fail trainers":
		faults.isFailing.Store(true)
		sleepMs(f.ForMs / 4) // two such faults, and the delays after them, are shorter than the retries
		faults.isFailing.Store(false)
	case "crash worker":
		faults.crashes[client].Store(true)
		pollUntil(5*time.Second, func() bool { return !faults.crashes[client].Load() })
		if hasMissed := faults.crashes[client].Swap(false); hasMissed {
			return nil
		}
		sleepMs(1)
		s.workers[site].stop(errKilled)
		s.expectExit(site, s.workers[site], errTrainerCrashed, context.Canceled)
		return s.restart([]string{site}, f.ForMs)
	case "freeze worker":
		return s.freezeWorker(site, f.ForMs)
	case "resize worker":
		s.stop(site)
		faults.extraSamples[client].Add(700)
		return s.restart([]string{site}, f.ForMs/10)
	}
	return nil
}

// freezeWorker silences a worker and holds up its rounds, as when a laptop sleeps. The status must show
// the worker as gone once its lease is over.
func (s *swarmLab) freezeWorker(site string, ms int) error {
	s.partition(site)
	defer s.heal()
	for _, client := range s.hosted[site] {
		s.trainers.hangs[client].Store(true)
		defer s.trainers.hangs[client].Store(false)
	}
	if sleepMs(ms); time.Duration(ms)*time.Millisecond < operatorDelay || s.readStatus().Stopped != "" {
		return nil
	}
	for _, shown := range s.findStatus(s.findLeader()).workerStatuses() {
		if shown.ID == site && !shown.Gone {
			return fmt.Errorf("statements: %s has been frozen for %d ms, but is shown as %+v", site, ms, shown)
		}
	}
	s.outcomes = append(s.outcomes, "named: freeze worker")
	return nil
}

// awaitAlarm keeps a fault up until its alarm is raised, and then for the fault's time.
func (s *swarmLab) awaitAlarm(f swarmFault, alarm string) error {
	leader, began := s.findStatus(s.findLeader()), time.Now()
	isNamed := func() bool { return leader.alarms.Counts()[alarm] > 0 }
	hasStruck := func() bool {
		return s.trainers.hasStruckSince(f.Target, began) || s.returned.hasRoundSince(f.Target, began)
	}
	if !pollUntil(10*time.Second, hasStruck) {
		return nil // the client has had no round to hold up
	}
	before := leader.clientStatuses()[f.Target]
	// The manual's limit is ten rounds, which exceeds its minimum of 30 s for a rare slow client.
	excess := max(0, 10*time.Duration(s.cfg.Fleet(nil).Compute(uint32(f.Target), 1))-30*time.Second)
	struckAt, timeout := time.Now(), namingTimeout+excess
	if s.plan.Lossy || s.plan.hasFault("slow") { // a round is overdue after ten usual ones, which then take seconds
		timeout *= 5
	}
	if pollUntil(timeout, func() bool { return isNamed() || s.readStatus().Stopped != "" }); isNamed() {
		s.outcomes = append(s.outcomes, "named: "+f.Kind)
	} else if len(s.cfg.Clients.Durations) > 0 && findStandstill(leader).Subject.Name == "rounds" {
		// With fixed durations, an earlier hang has held up the others' rounds too, which then seem usual to the alarm.
		s.outcomes = append(s.outcomes, "named by a standstill: "+f.Kind)
	} else if now := leader.clientStatuses()[f.Target]; s.readStatus().Stopped == "" && s.cfg.Staleness.Cutoff == 0 &&
		before.State == web.Working && now.State == web.Working {
		return fmt.Errorf("statements: %s is not named after %v: %+v", f.Kind, timeout, now)
	}
	// The alarm may be that of the worker's other client, and a round that ends in time counts as a usual one.
	time.Sleep(max(time.Duration(f.ForMs)*time.Millisecond, 32*time.Second+excess-time.Since(struckAt)))
	return nil
}

// acceptDiskError accepts the exit of a worker whose disk was still broken when the run ended, if it names the cause.
// A worker also refuses to join with a broken disk. Its operator then starts it again.
func (s *swarmLab) acceptDiskError(site string) {
	sleepMs(1)
	switch _, err := s.workers[site].checkExit(); {
	case !errors.Is(err, syscall.ENOTDIR):
	case s.readStatus().Stopped != "":
		<-s.workers[site].done //nolint:errcheck // it is err
		s.workers[site].done <- nil
	case strings.Contains(read(s.t, filepath.Join(s.dir, site, "worker.json")), `"Run":""`): // it has never joined
		s.startProcesses(site)
	}
}
