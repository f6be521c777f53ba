package trainer

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"

	"weir/problem"
)

// restartAfter is the time before a process is started again that has not come up. It doubles.
const restartAfter = 100 * time.Millisecond

// keep runs process number, and starts it again when it has ended, until the pool is over.
func (p *pool) keep(number int) {
	runtime.LockOSThread() // see tether.Start
	defer runtime.UnlockOSThread()
	for failures := 0; ; {
		s, why := p.live(number)
		if s != nil && s.ready {
			failures = 0
		} else {
			failures++
		}
		hopeless := p.isFirst() && (s == nil || !s.killed) // the program itself does not start
		if hopeless || !why.again || failures > p.config.Retries {
			p.finish(why)
		}
		select {
		case <-p.over:
			return
		case <-time.After(restartAfter << failures >> 1):
		}
	}
}

// live runs a process from its start to its end.
func (p *pool) live(number int) (*session, *Error) {
	program, err := start(&p.config, number)
	if err != nil {
		return nil, &Error{What: "does not run: " + err.Error()}
	}
	s := &session{program: program, pool: p, number: number, ended: make(chan struct{})}
	if !p.add(s) {
		p.all.Go(func() { s.end(0) })
	}
	var own sync.WaitGroup
	own.Go(s.converse)
	if s.log != nil {
		own.Go(func() { s.log.bound(s.exited) })
	}
	how := s.wait()
	own.Wait()
	p.remove(s)
	s.why = s.obituary(how)
	close(s.ended)
	s.callers.Wait()
	for i := range s.slots {
		halt(s.slots[i].limit)
	}
	s.close(s.mapped, s.updates)
	return s, s.why
}

// obituary says why the process has ended.
func (s *session) obituary(how string) *Error {
	e, said, reason := s.blamed, "", ""
	if s.log != nil {
		said, reason = s.log.tail(), s.log.findReason()
	}
	if e == nil {
		e = &Error{What: how, again: s.cmd != nil}
		last := problem.Brief(said[strings.LastIndex(said, "\n")+1:])
		switch {
		case reason != "" && (s.status != 0 || s.killed): // the rest is a launcher's reaction
			e.What, e.again = "cannot run: "+reason, false
		case s.status != 0 && last != "":
			e.What += ": " + last
		case !s.greeted && !s.killed:
			e.What += " and has not said hello: does it call weir.serve or weir.join?"
		}
	}
	if s.log != nil && s.log.name != "" {
		e.What += fmt.Sprintf("; its log: %s", s.log.name)
	}
	if e.Details == "" {
		e.Details = said
	}
	e.fatal = !e.again
	return e
}
