//go:build unix

package trainer

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/internal/suite"
	"weir/problem"
)

// blockingPool is a pool whose program creates a marker file when it blocks in a round of client 1.
// Tests act at that event, so the machine's speed does not matter.
type blockingPool struct {
	*Pool[float32]
	t      *testing.T
	marker string
}

func openBlockingPool(t *testing.T, c Config, how string) blockingPool {
	t.Helper()
	marker := filepath.Join(t.TempDir(), "marker")
	return blockingPool{mustOpenPool(t, c, how, marker), t, marker}
}

// startRound returns the channel that receives the round's error.
func (p blockingPool) startRound(ctx context.Context, client int) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := p.Work(ctx, problem.Round{Client: client}, make([]float32, 5), make([]float32, 5))
		result <- err
	}()
	return result
}

// awaitBlock waits until the program blocks, with a number of unanswered requests.
func (p blockingPool) awaitBlock(requests int) {
	p.t.Helper()
	suite.WaitFor(p.t, "the program to block", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		pending := 0
		for _, s := range p.sessions {
			pending += int(s.requestsSent - s.oldestRequestLocked())
		}
		return pending == requests && fileExists(p.marker)
	})
}

func (p blockingPool) removeMarker() {
	p.t.Helper()
	if err := os.Remove(p.marker); err != nil {
		p.t.Fatal(err)
	}
}

// cancelBlockedRounds starts rounds of client 1, and cancels them while the program blocks.
func (p blockingPool) cancelBlockedRounds(count int) {
	p.t.Helper()
	ctx, cancel := context.WithCancel(p.t.Context())
	var results []<-chan error
	for i := range count {
		results = append(results, p.startRound(ctx, 1))
		p.awaitBlock(min(i+1, slotsPerProcess))
	}
	cancel()
	for _, result := range results {
		if err := <-result; !errors.Is(err, context.Canceled) {
			p.t.Errorf("a cancelled round returned %v", err)
		}
	}
}

// expireWatchdog lets the timeout of the first request pass, once the program hangs in it.
func expireWatchdog(t *testing.T, p *Pool[float32], marker string) {
	suite.PollUntil(func() bool { return fileExists(marker) })
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sessions[0].slots[0].watchdog.Reset(0) {
		t.Error("the request's timeout was not running")
	}
}

// A crash counts against the round in progress. The round queued behind it needs no retry.
func TestACrashDoesNotFailTheQueuedRound(t *testing.T) {
	p := openBlockingPool(t, Config{Processes: 1}, "blocks, then dies")
	crashing := p.startRound(t.Context(), 1)
	p.awaitBlock(1)
	queued := p.startRound(t.Context(), 2)
	p.awaitBlock(2)
	p.removeMarker()
	if <-crashing == nil {
		t.Error("the crash has no error")
	}
	if err := <-queued; err != nil {
		t.Error(err)
	}
}

// Cancelled rounds return while the program is still busy, and later rounds wait for it.
func TestCancel(t *testing.T) {
	p := openBlockingPool(t, Config{Processes: 1}, "blocks")
	p.cancelBlockedRounds(slotsPerProcess + 1)
	next := p.startRound(t.Context(), 0)
	suite.WaitFor(t, "the next round", func() bool {
		_ = os.Remove(p.marker) // each cancelled round that was sent creates it again
		return len(next) > 0
	})
	if err := <-next; err != nil {
		t.Error(err)
	}
	if _, delta, err := runRound(t, p.Pool, 0); err != nil || delta[0] != 1 {
		t.Error(delta, err)
	}
}

// A program that watches the cancel flag of its slot abandons the round, and takes the next.
func TestCancelledRoundStops(t *testing.T) {
	p := openBlockingPool(t, Config{Processes: 1}, "watches the cancel flag")
	first := p.sessions[0]
	for range 3 {
		p.cancelBlockedRounds(1)
		if _, _, err := runRound(t, p.Pool, 0); err != nil || p.sessions[0] != first {
			t.Fatal("the process has not survived:", err)
		}
		p.removeMarker()
	}
}

// A process that hangs is replaced, even if nobody waits for its answers any more.
func TestCancelledRoundHangs(t *testing.T) {
	t.Parallel()
	p := openBlockingPool(t, Config{Processes: 1, Timeout: time.Hour, Retries: 1}, "hangs")
	p.cancelBlockedRounds(slotsPerProcess)
	expireWatchdog(t, p.Pool, p.marker)
	ctx, cancel := context.WithTimeout(t.Context(), suite.HangTimeout)
	defer cancel()
	if err := <-p.startRound(ctx, 0); err != nil {
		t.Error(err)
	}
}

// Close ends a process in the middle of a round.
func TestCloseWhileActive(t *testing.T) {
	t.Parallel()
	p := openBlockingPool(t, Config{Processes: 2}, "hangs")
	result := p.startRound(t.Context(), 1)
	p.awaitBlock(1)
	p.Close()
	if err := <-result; !errors.Is(err, errPoolClosed) {
		t.Error(err)
	}
}

// Without a timeout, a round that takes much longer than the others causes a warning.
func TestRoundThatSeemsToHang(t *testing.T) {
	defer func(d time.Duration) { minSlowRoundTime = d }(minSlowRoundTime)
	warnings := make(chan error, 10)
	minSlowRoundTime = suite.HangTimeout
	p := openBlockingPool(t, Config{Processes: 1, Warn: func(err error) { warnings <- err }}, "blocks")
	for range 2 {
		if _, _, err := runRound(t, p.Pool, 0); err != nil {
			t.Fatal(err)
		}
	}
	minSlowRoundTime = time.Millisecond
	result := p.startRound(t.Context(), 1)
	p.awaitBlock(1)
	if err := <-warnings; !strings.HasPrefix(err.Error(), "a round of client 1 has taken ") {
		t.Error(err)
	}
	p.removeMarker()
	if err := <-result; err != nil {
		t.Error(err)
	}
}
