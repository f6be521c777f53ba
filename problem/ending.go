package problem

import (
	"context"
	"errors"
)

// ErrClientFinished is what Operator.Work returns for a client whose program has no more steps to
// take. The round has no update, and the client leaves the run.
var ErrClientFinished = errors.New("the client's program has reached its last step")

// Ending is the result of a run, as its trainers get it.
type Ending[T Float] struct {
	Version uint64
	X       []T
	Export  string // the folder for the model in its library's format; empty for none
}

// finisher is a Problem with Description.WantsFinalModel.
type finisher[T Float] interface {
	Finish(ctx context.Context, e Ending[T])
}

// Finish gives the final model to a problem that wants it, and waits for its programs to end.
// Failures are only warnings, since the run already has its result.
func Finish[T Float](ctx context.Context, p Problem[T], e Ending[T]) {
	if f, is := p.(finisher[T]); is && p.Describe().WantsFinalModel {
		f.Finish(ctx, e)
	}
}
