package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/build"
	"weir/internal/logline"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
)

// errRunStopped ends a worker whose run stopped before the worker could open its problem.
var errRunStopped = errors.New("the run has stopped")

// schemaRequestTimeout allows for a summary of some hundred kilobytes on a slow link.
const schemaRequestTimeout = 10 * time.Second

// negotiateTableSchema sends the summary of the site's table to the leader, until the reply has the
// schema that the run's sites share. It implements problem.Machine.AgreeSchema.
func (c *Config) negotiateTableSchema(ctx context.Context, table *problem.TableSummary) (*problem.Schema, error) {
	hello := protocol.Encode(protocol.Hello{
		Worker: c.Name, Process: newProcessID(), Config: c.Run.Digest(), Build: build.Version(), Release: build.Number,
		Clients: []protocol.Member{{Client: c.Clients[0]}}, Table: table,
	})
	if len(hello) > protocol.MaxMessage/2 {
		return nil, problem.Fault("problem.dataset", "the table has too many columns or categories to summarise in one message")
	}
	subjects := c.Subjects.WithSender(c.Name)
	beats, subscription, err := subscribeToLeaderHeartbeats(c.Conn, subjects)
	if err != nil {
		return nil, err
	}
	defer subscription.Close()
	c.Log.Info("read the table; waiting for the sites to agree on classes, columns and standardisation")
	var nextRequestAt time.Time
	for {
		var s protocol.Sync
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(protocol.Lease): // the connected server may be cut off from the leader
			c.Conn.SwitchServer()
			continue
		case s.Beat = <-beats:
		}
		if err := c.checkRelease(&s.Beat); err != nil {
			return nil, err
		}
		if s.Stopped == "" && !s.Listening && time.Now().After(nextRequestAt) {
			nextRequestAt = time.Now().Add(protocol.HelloEvery / 2)
			if err := requestSchema(ctx, c.Conn, subjects.WithRun(s.Run), hello, &s); errors.Is(err, transport.ErrClosed) {
				return nil, err
			}
		}
		switch {
		case s.Refused != "":
			if differs := config.Differences([]byte(s.Config), c.Run.Shared()); s.Config != "" && len(differs) > 0 {
				s.Refused += ": " + differs[0]
			}
			return nil, wrapRefusal(&RefusedError{c.Name, s.Refused}, &s)
		case s.Schema != nil:
			return s.Schema, nil
		case s.Stopped != "":
			c.Log.Info("the run has stopped", zap.String("by", s.Stopped), logline.RunHasStopped.Field())
			return nil, cmp.Or(c.checkResult(s.Stopped), errRunStopped)
		}
	}
}

// isOtherProblem reports whether err is the leader's refusal of the worker's problem.
func isOtherProblem(err error) bool {
	var mismatch *mismatchError
	return errors.As(err, &mismatch) && mismatch.problemDiffers
}

func requestSchema(ctx context.Context, conn transport.Conn, subjects transport.Subjects, hello []byte, reply *protocol.Sync) error {
	ctx, cancel := context.WithTimeout(ctx, schemaRequestTimeout)
	defer cancel()
	answer, err := conn.Request(ctx, subjects.Hello(), hello)
	if err != nil {
		return err
	}
	return protocol.Decode(answer, reply)
}

// subscribeToLeaderHeartbeats delivers the leader's heartbeats, and drops those that the caller has
// no time for.
func subscribeToLeaderHeartbeats(conn transport.Conn, subjects transport.Subjects) (<-chan protocol.Beat, transport.Subscription, error) {
	beats := make(chan protocol.Beat, 1)
	subscription, err := conn.Subscribe(subjects.Beat(), "", func(m transport.Message) {
		var b protocol.Beat
		if protocol.Decode(m.Data, &b) == nil {
			select {
			case beats <- b:
			default:
			}
		}
	})
	return beats, subscription, err
}
