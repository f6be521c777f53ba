package trainer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/problem"
)

// pool is a Pool without its type parameter.
type pool struct {
	config Config
	run    Run
	float  int // bits

	all  sync.WaitGroup
	over chan struct{} // closed when fatal is set
	told sync.Map      // kinds of warnings that a person has had

	mu          sync.Mutex
	change      *sync.Cond // a slot is free, a process has come, or the pool is over
	sessions    []*session // of the running processes
	kept        []bool     // by number: the process runs, or is started again
	description *problem.Description
	median      time.Duration  // of rounds; see learn
	crashes     map[string]int // by the work that was asked for, before any of it was done; -1 after that
	relayed     []string       // first words of the program's own warnings
	fatal       error          // no more requests
}

// finish ends the pool. The first reason counts.
func (p *pool) finish(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.fatal == nil {
		p.fatal = why
		close(p.over)
		p.change.Broadcast()
	}
}

// isOver returns why there are no more requests, or nil.
func (p *pool) isOver() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.fatal
}

// isFirst reports whether no process has described its model yet.
func (p *pool) isFirst() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.description == nil
}

// add adds a new process, and reports whether the pool still needs it.
func (p *pool) add(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = append(p.sessions, s)
	return p.fatal == nil
}

// remove removes a process that has ended.
func (p *pool) remove(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = slices.DeleteFunc(p.sessions, func(other *session) bool { return other == s })
	s.first = s.oldest()
}

// oldest is the order of the request that the process works on. The caller holds the pool's lock.
func (s *session) oldest() uint64 {
	oldest := s.sent
	for i := range s.slots {
		if s.slots[i].asked != "" {
			oldest = min(oldest, s.slots[i].order)
		}
	}
	return oldest
}

// agree compares a description with that of the processes before.
func (p *pool) agree(float int, d *problem.Description) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if float != p.float {
		return broken("trains with numbers of %d bits: set problem.dtype: float%d", float, float)
	}
	if p.description == nil {
		d.Rounds = slots * p.config.processes()
		if p.config.Isolate { // a client has one round at a time
			d.Rounds = cmp.Or(len(p.config.Hosted), p.run.Clients)
		}
		p.description = d
		return nil
	}
	if why := d.Difference(p.description); why != "" {
		return broken("describes another problem than the process before: %s", why)
	}
	return nil
}

// count notes how much data an isolated client has.
func (p *pool) count(client, samples int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.description.Private {
		return nil
	}
	if !p.config.Isolate {
		return broken("describes the samples of its own client, and works for all: set problem.isolate, or describe those of all")
	}
	switch own := &p.description.Samples[client]; *own {
	case 0:
		*own = samples
	case samples:
	default:
		return broken("has %d samples of client %d, and had %d before: the data of a client must stay the same in a run",
			samples, client, *own)
	}
	return nil
}

// admit lets a process have requests.
func (p *pool) admit(s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.ready = true
	p.change.Broadcast()
}

// launch starts process number, unless it has been.
func (p *pool) launch(number int) {
	if !p.kept[number] {
		p.kept[number] = true
		p.all.Go(func() { p.keep(number) })
	}
}

// take returns a free slot of the process with the fewest requests, among those that may have this
// one.
func (p *pool) take(ctx context.Context, r *request) (*session, int, error) {
	own := p.config.Isolate && (r.Op == "work" || r.Op == "validate") // only the client's process will do
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if err := ctx.Err(); err != nil {
			return nil, 0, err
		}
		if p.fatal != nil {
			return nil, 0, p.fatal
		}
		if own {
			p.launch(r.Client)
		}
		var best *session
		for _, s := range p.sessions {
			if s.ready && s.busy < slots && (best == nil || s.busy < best.busy) && (!own || s.number == r.Client) {
				best = s
			}
		}
		if best != nil {
			i := slices.IndexFunc(best.slots[:], func(s slot) bool { return !s.used })
			best.slots[i].used = true
			best.busy++
			best.callers.Add(1)
			return best, i, nil
		}
		p.wait(ctx)
	}
}

// wait waits for a change or for the end of ctx.
func (p *pool) wait(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		p.mu.Lock() // so that the wait has begun
		defer p.mu.Unlock()
		p.change.Broadcast()
	})
	defer stop()
	p.change.Wait()
}

// begin notes a request, and returns the median time of a round.
func (p *pool) begin(s *session, slot *slot, op string) (median time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot.asked, slot.order, slot.began = op, s.sent, time.Now()
	slot.limit = s.within(p.config.Timeout*time.Duration(s.busy), "has not answered for")
	s.sent++
	return p.median
}

// learn moves the median a little towards the time of a round, which leads to the median.
func (p *pool) learn(took time.Duration) {
	switch {
	case p.median == 0:
		p.median = took
	case took > p.median:
		p.median += p.median / 16
	default:
		p.median -= p.median / 16
	}
}

// deliver hands an answer to the one who waits for it.
func (p *pool) deliver(s *session, a *answer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot := &s.slots[a.Slot]
	halt(slot.limit)
	p.crashes[slot.asked] = -1
	if slot.asked == "work" {
		p.learn(time.Since(slot.began))
	}
	slot.asked = ""
	if slot.left {
		p.free(s, slot)
		return
	}
	slot.answer <- a
}

// leave gives up a request. Its slot is free when the answer comes.
func (p *pool) leave(s *session, slot *slot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slot.asked != "" {
		slot.left = true
		return
	}
	<-slot.answer
	p.free(s, slot)
}

// release frees a slot.
func (p *pool) release(s *session, slot *slot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free(s, slot)
}

func (p *pool) free(s *session, slot *slot) {
	slot.used, slot.left = false, false
	s.busy--
	p.change.Broadcast()
}

// ask does a request, and repeats it when the process crashes or hangs.
func (p *pool) ask(ctx context.Context, r request, state []byte, put func([]byte), take func([]byte, *answer) error) error {
	for failures := 0; ; {
		s, i, err := p.take(ctx, &r)
		if err != nil {
			return err
		}
		err = s.ask(ctx, i, r, state, put, take)
		s.callers.Done()
		died, ok := err.(*Error) //nolint:errorlint // it is not wrapped
		if !ok || !died.again {
			return err
		}
		if over := p.isOver(); over != nil {
			return over
		}
		// The other requests of the process are not to blame: programs work on one after the other.
		if s.slots[i].order != s.first {
			continue
		}
		if failures++; failures > p.config.Retries || p.inVain(r.Op) {
			if failures > 1 {
				return fmt.Errorf("after %d attempts: %w", failures, err)
			}
			return err
		}
		p.warn("repeats "+r.Op, "%s is repeated, since %s", r.what(), problem.Brief(died.Error()))
	}
}

// inVain counts a crash, and reports whether repeating is no use: none of such work was ever done,
// and all of it together has had its repeats.
func (p *pool) inVain(op string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.crashes[op] < 0 {
		return false
	}
	p.crashes[op]++
	return p.crashes[op] > p.config.Retries
}

// warn tells a person, once for each kind of warning.
func (p *pool) warn(kind, format string, args ...any) {
	if _, told := p.told.LoadOrStore(kind, true); !told && p.config.Warn != nil {
		p.config.Warn(fmt.Errorf(format, args...))
	}
}

// maxRelayed is the number of a program's own warnings that a person is told.
const maxRelayed = 8

// relay tells a person of a program's warning, once for each first word: that names the subject, and
// every process has the same to say of it.
func (p *pool) relay(warning string) {
	warning = clean([]byte(warning[:min(len(warning), maxLine)]))
	subject, _, _ := strings.Cut(warning, " ")
	p.mu.Lock()
	tell := len(p.relayed) < maxRelayed && !slices.Contains(p.relayed, subject)
	if tell {
		p.relayed = append(p.relayed, subject)
	}
	p.mu.Unlock()
	if tell && p.config.Warn != nil {
		p.config.Warn(errors.New(warning))
	}
}
