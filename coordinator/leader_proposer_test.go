package coordinator

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"weir/replica"
)

// gatedFuture is a proposal whose result the test sends.
type gatedFuture struct {
	raft.ApplyFuture
	results <-chan error
}

func (f gatedFuture) Error() error { return <-f.results }

// A full pipeline blocks until a batch is applied, and a failed batch ends the term.
func TestProposerWaitsForSpaceInThePipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, endTerm := context.WithCancelCause(t.Context())
		results := make(chan error)
		p := newBatchProposer(func(raft.Log) raft.ApplyFuture { return gatedFuture{results: results} })
		go p.awaitProposals(ctx, endTerm, func() {})
		for range proposalPipelineDepth {
			if err := errors.Join(p.add(ctx, replica.Finish{}), p.flush(ctx)); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		time.AfterFunc(time.Second, func() { results <- nil })
		if err := p.awaitPipelineSpace(ctx); err != nil || time.Since(began) < time.Second {
			t.Errorf("there is space after %v: %v", time.Since(began), err)
		}
		results <- raft.ErrLeadershipLost
		if err := p.awaitPipeline(ctx, p.isIdle); !errors.Is(err, raft.ErrLeadershipLost) {
			t.Errorf("the term ends with %v", err)
		}
	})
}
