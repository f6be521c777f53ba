package trainer

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/internal/finding"
	"weir/internal/words"
	"weir/problem"
)

// Finish gives the final model to the program, which may export it. With isolated clients every
// process gets it, and Finish waits while the scripts run the code after their loops.
func (p *Pool[T]) Finish(ctx context.Context, e problem.Ending[T]) {
	limit := p.config.ExitTimeout
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("it was still running after %v: raise problem.exit_timeout", limit))
		defer cancel()
	}
	r := request{Op: "finish", Version: e.Version, isForClient: p.config.Isolate}
	if e.Export != "" {
		r.Export, _ = filepath.Abs(e.Export) // the program has another working directory
	}
	defer stopTimer(time.AfterFunc(processExitGracePeriod, func() { p.announceWait(limit) }))
	var processes sync.WaitGroup
	for _, number := range p.listFinishingProcesses() {
		own := r
		own.Client, r.Export = number, ""
		processes.Go(func() {
			err := p.finishProcess(ctx, own, fillWith(e.X))
			if err != nil && errors.Is(err, ctx.Err()) {
				p.recordExit(number, context.Cause(ctx))
			} else {
				p.recordExit(number, err)
			}
			if err != nil && p.config.Warn != nil && p.lostTraining.Load() == nil {
				p.config.Warn(p.explainFailedEnding(ctx, number, err))
			}
		})
	}
	processes.Wait()
}

// listFinishingProcesses returns the processes that get the final model.
func (p *pool) listFinishingProcesses() (numbers []int) {
	if !p.config.Isolate {
		return []int{0}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for number, isStarted := range p.isProcessSupervised {
		if isStarted {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// finishProcess sends the request finish. A script answers at its last line, and then exits.
func (p *pool) finishProcess(ctx context.Context, r request, fill func(slot, sent []byte)) error {
	s, slot, err := p.acquireSlot(ctx, &r)
	if err != nil {
		return err
	}
	s.hasFinalModel.Store(true)
	err = s.call(ctx, slot, r, nil, fill, func(_ []byte, a *response) error {
		if a.Error != "" {
			lost := fmt.Errorf("%w for the script of client %d: %s", ErrTrainingLost, r.Client, a.Error)
			p.lostTraining.CompareAndSwap(nil, &lost)
		}
		return nil
	})
	s.activeSlotUsers.Done()
	if !p.config.Isolate {
		return err
	}
	_ = s.send(ctx, stopMessage{"stop", "the run is over"}) // a script has exited, or is about to
	select {
	case <-s.ended:
	case <-ctx.Done():
		s.terminate(0)
		return ctx.Err()
	}
	if reported := (*Error)(nil); errors.As(err, &reported) && reported != s.exitErr {
		return err
	}
	if s.exitStatus != 0 || s.killed {
		return s.exitErr
	}
	return nil
}

func (p *pool) explainFailedEnding(ctx context.Context, client int, err error) finding.Finding {
	f := finding.New(finding.FailedEnding, nil).Quoting(err.Error())
	if errors.Is(err, ctx.Err()) {
		f = finding.New(finding.TerminatedEnding, finding.Evidence{"cause": context.Cause(ctx)})
	}
	if p.config.Isolate {
		return f.Of(uint32(client)).With(finding.Evidence{"who": "script"})
	}
	return f.With(finding.Evidence{"who": "trainer"})
}

// announceWait tells the user why the run has not ended yet.
func (p *pool) announceWait(limit time.Duration) {
	evidence := finding.Evidence{"who": "trainer"}
	if limit > 0 {
		evidence["duration"] = limit
	}
	if p.config.Isolate {
		var clients []string
		p.mu.Lock()
		for _, s := range slices.SortedFunc(slices.Values(p.sessions), func(a, b *session) int { return a.number - b.number }) {
			clients = append(clients, strconv.Itoa(s.number))
		}
		p.mu.Unlock()
		evidence["who"], evidence["scripts"] = "script", words.ShortList(clients)
	}
	p.warnOnce(finding.New(finding.AwaitedEnding, evidence))
}
