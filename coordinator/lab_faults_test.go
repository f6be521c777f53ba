package coordinator

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/transport/transporttest"
)

// link connects the processes on each side of a partition, and disconnects all others, for raft and for NATS.
func (l *lab) link() {
	for a, t := range l.rafts {
		for b, o := range l.rafts {
			if a != b {
				t.SetLink(o, l.side[a] == l.side[b])
			}
		}
	}
	ends := slices.Clone(l.ids)
	for name := range l.workers {
		ends = append(ends, name)
	}
	for i, a := range ends {
		for _, b := range ends[:i] {
			if l.side[a] == l.side[b] {
				l.net.Heal(a, b)
			} else {
				l.net.Partition(a, b)
			}
		}
	}
}

// partition puts ends on a side of their own.
func (l *lab) partition(ends ...string) {
	side := 1
	for _, other := range l.side {
		side = max(side, other+1)
	}
	for _, end := range ends {
		l.side[end] = side
	}
	l.link()
}

// heal ends all partitions.
func (l *lab) heal() {
	clear(l.side)
	l.link()
}

// breakDisk makes a worker's writes fail, until the returned function is called.
func (l *lab) breakDisk(worker string) (repair func()) {
	dir := filepath.Join(l.dir, worker)
	if err := errors.Join(os.Rename(dir, dir+".away"), os.WriteFile(dir, nil, 0o666)); err != nil {
		l.t.Fatal(err)
	}
	return func() {
		if err := errors.Join(os.Remove(dir), os.Rename(dir+".away", dir)); err != nil {
			l.t.Fatal(err)
		}
	}
}

var errKilled = errors.New("killed")

// kill disconnects a node or a worker and then ends it, so that it announces nothing. Its folder stays.
func (l *lab) kill(name string) {
	l.partition(name)
	p := l.nodes[name]
	if p == nil {
		p = l.workers[name]
	}
	p.stop(errKilled)
	l.expectExit(name, p, errKilled, context.Canceled)
	delete(l.side, name)
	if t := l.rafts[name]; t != nil {
		delete(l.rafts, name)
		for _, o := range l.rafts {
			o.SetLink(t, false)
		}
	}
}

// stop shuts a node or a worker down gracefully.
func (l *lab) stop(name string) {
	p := l.nodes[name]
	if p == nil {
		p = l.workers[name]
	}
	p.stop(context.Canceled)
	l.expectExit(name, p, nil, context.Canceled)
	delete(l.rafts, name)
}

// expectExit waits for a process to exit with one of the given errors, or with nil because its run is over.
func (l *lab) expectExit(name string, p *process, any ...error) {
	l.t.Helper()
	err := <-p.done
	p.done <- err // for whoever waits for everybody
	for _, want := range any {
		if err == nil || errors.Is(err, want) {
			return
		}
	}
	l.t.Errorf("%s ended with %v", name, err)
}

// chaos injects seeded random faults into a lab.
type chaos struct {
	l       *lab
	random  *rand.Rand
	hosted  map[string][]uint32
	crashes map[string]int // number of faults, by kind
}

// faults delay, drop and duplicate messages.
var faults = transporttest.Faults{Latency: 5 * time.Millisecond, Jitter: 40 * time.Millisecond, Loss: .05, Duplicate: .05}

// begin starts all nodes and workers.
func (l *lab) begin(hosted map[string][]uint32) {
	for _, id := range l.ids {
		l.startNode(id)
	}
	for _, name := range sorted(hosted) {
		l.startWorker(name, hosted[name]...)
	}
}

func sorted[V any](m map[string]V) []string {
	var names []string
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// pause sleeps for a random time.
func (c *chaos) pause(mean time.Duration) {
	time.Sleep(mean/4 + time.Duration(c.random.ExpFloat64()*float64(mean)))
}

func (c *chaos) one(names []string) string { return names[c.random.IntN(len(names))] }

// injectFault injects one fault, and repairs it.
func (c *chaos) injectFault() {
	l := c.l
	workers := sorted(c.hosted)
	kinds := []string{
		"node killed", "node killed", "node stopped", "all nodes killed", "minority", "minority", "everybody alone",
		"worker killed", "worker stopped", "worker cut off",
	}
	what := c.one(kinds)
	c.crashes[what]++
	switch what {
	case "node killed", "node stopped":
		id := c.one(l.ids)
		if what == "node killed" {
			l.kill(id)
		} else {
			l.stop(id)
		}
		c.pause(time.Second)
		l.startNode(id)
	case "all nodes killed":
		for _, id := range l.ids {
			l.kill(id)
		}
		c.pause(time.Second)
		for _, id := range l.ids {
			l.startNode(id)
		}
	case "minority":
		apart := []string{c.one(l.ids)}
		for _, w := range workers {
			if c.random.IntN(2) == 0 {
				apart = append(apart, w)
			}
		}
		l.partition(apart...)
		c.pause(3 * time.Second)
		l.heal()
	case "everybody alone":
		for _, id := range l.ids {
			l.partition(id)
		}
		c.pause(time.Second)
		l.heal()
	case "worker cut off":
		l.partition(c.one(workers))
		c.pause(6 * time.Second)
		l.heal()
	default:
		w := c.one(workers)
		if what == "worker killed" {
			l.kill(w)
		} else {
			l.stop(w)
		}
		c.pause(2 * time.Second)
		l.link()
		l.startWorker(w, c.hosted[w]...)
	}
}

// injectFaultsFor injects one fault after another, and leaves the cluster healthy.
func (c *chaos) injectFaultsFor(during time.Duration) {
	c.l.net.SetFaults(faults)
	for began := time.Now(); time.Since(began) < during; {
		c.pause(2 * time.Second)
		c.injectFault()
	}
	c.l.net.SetFaults(transporttest.Faults{Latency: time.Millisecond})
}
