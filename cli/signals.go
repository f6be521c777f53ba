package cli

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// signalContext is the context of a command. The first termination signal cancels it, so that the
// command can shut down cleanly. A command that has never called Done cannot notice, for example
// because it is still reading a file. In that case unobserved is closed, and the process exits at
// once. A second signal always exits at once.
type signalContext struct {
	context.Context     //nolint:containedctx // this type is itself a context
	doneCalledOnce      sync.Once
	doneCalled          chan struct{} // closed by the first call of Done
	signalledBeforeDone chan struct{} // closed if a signal arrives before any call of Done
}

// Done implements context.Context, and records that the command watches for cancellation.
func (s *signalContext) Done() <-chan struct{} {
	s.doneCalledOnce.Do(func() { close(s.doneCalled) })
	return s.Context.Done()
}

// catchSignals returns a context that SIGINT, SIGTERM and SIGHUP cancel.
func catchSignals() *signalContext {
	ends := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores SIGHUP, and it must stay ignored
		ends = append(ends, syscall.SIGHUP)
	}
	came := make(chan os.Signal, 2)
	signal.Notify(came, ends...)
	ctx, cancel := context.WithCancel(context.Background())
	s := &signalContext{Context: ctx, doneCalled: make(chan struct{}), signalledBeforeDone: make(chan struct{})}
	go func() {
		<-came
		cancel()
		select {
		case <-s.doneCalled:
		default:
			close(s.signalledBeforeDone)
		}
		second := exitFailure
		if number, known := (<-came).(syscall.Signal); known {
			second = 128 + int(number) // the shell's convention for death by a signal
		}
		os.Exit(second)
	}()
	return s
}
