package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"weir/compress"
	"weir/config"
	"weir/problem"
	"weir/protocol"
	"weir/record"
	"weir/transport"
	"weir/vec"
)

// framesPerAck is how many frames of the initial model one request acknowledges.
const framesPerAck = protocol.MaxInFlight / 4

// errResultRejected is wrapped by errors for a task result that the leader has not accepted.
var errResultRejected = errors.New("the leader did not accept a task result")

// requestResult sends a task's result, and returns the leader's reply.
func requestResult(ctx context.Context, conn transport.Conn, subject string, r protocol.Result) (reply protocol.Reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, taskResultTimeout)
	defer cancel()
	answer, err := conn.Request(ctx, subject, protocol.AppendResult(nil, r))
	if err == nil {
		err = protocol.Decode(answer, &reply)
	}
	if err == nil && reply.Error != "" {
		err = fmt.Errorf("%w: %s", errResultRejected, reply.Error)
	}
	return reply, err
}

// SendDescription sends a problem's description and then the initial model x to the subject, as a
// series of results based on template. It skips the frames that the log already has, so after an
// error another call resumes the transfer, also with another leader. The error wraps
// compress.ErrNotFinite if x cannot be encoded.
func SendDescription[T vec.Float](
	ctx context.Context, conn transport.Conn, subject string, d *problem.Description, x []T, template protocol.Result,
) error {
	codec, err := compress.NewWhole[T](len(x))
	if err != nil {
		return err
	}
	if !vec.Finite(x) {
		return compress.ErrNotFinite
	}
	description := template
	description.Problem, description.Resume = d, true
	reply, err := requestResult(ctx, conn, subject, description)
	if err == nil && reply.Received != 0 && !isPrefixOfModel(codec, x, reply) { // another worker has begun another model
		description.Resume = false
		reply, err = requestResult(ctx, conn, subject, description)
		reply.Received = 0
	}
	if err != nil {
		return err
	}
	s := &initialModelSender[T]{conn: conn, subject: subject, template: template, codec: codec, x: x}
	next := reply.Received
	if last := codec.Fragments() - 1; next < last { // the last frame ends the task, so no request may follow it
		err, next = s.publishFrames(ctx, next, last), last
	}
	for ; next < codec.Fragments() && err == nil; next++ {
		var r protocol.Result
		if r, err = s.encodeResult(next); err == nil {
			_, err = requestResult(ctx, conn, subject, r)
		}
	}
	return err
}

// isPrefixOfModel reports whether the frames that the leader has are the beginning of x.
func isPrefixOfModel[T vec.Float](codec *compress.Codec[T], x []T, reply protocol.Reply) bool {
	if reply.Received < 0 || reply.Received >= codec.Fragments() {
		return false
	}
	end, _ := codec.Bounds(reply.Received)
	return protocol.ChecksumValues(x[:end]) == reply.Sum
}

// initialModelSender encodes the initial model frame by frame while it is sent.
type initialModelSender[T vec.Float] struct {
	conn     transport.Conn
	subject  string
	template protocol.Result
	codec    *compress.Codec[T]
	x        []T
	frame    []byte
}

// encodeResult returns the result with a frame, which is valid until the next call.
func (s *initialModelSender[T]) encodeResult(fragment int) (r protocol.Result, err error) {
	lo, hi := s.codec.Bounds(fragment)
	s.frame, err = s.codec.AppendWholeFrame(s.frame[:0], 0, fragment, s.x[lo:hi])
	r = s.template
	r.Frames = s.frame
	return r, err
}

// publishFrames sends the frames [first, end) with a sliding window, and returns when the leader has
// them all. Concurrent requests could overtake each other, so the frames are published, and requests
// without frames ask for the acknowledgements.
func (s *initialModelSender[T]) publishFrames(ctx context.Context, first, end int) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var requests sync.WaitGroup
	window := make(chan struct{}, protocol.MaxInFlight/framesPerAck)
	var message []byte
	for next := first; next < end && ctx.Err() == nil; {
		window <- struct{}{} // every request ends with ctx, and frees its place
		sent := min(next+framesPerAck, end)
		for ; next < sent && ctx.Err() == nil; next++ {
			r, err := s.encodeResult(next)
			if err == nil {
				message = protocol.AppendResult(message[:0], r)
				err = s.conn.Publish(s.subject, message)
			}
			if err != nil {
				fail(err)
			}
		}
		requests.Go(func() {
			defer func() { <-window }()
			reply, err := requestResult(ctx, s.conn, s.subject, s.template)
			if err == nil && reply.Received < sent {
				err = fmt.Errorf("%w: frame %d of the initial model was lost", errResultRejected, reply.Received)
			}
			if err != nil {
				fail(err)
			}
		})
	}
	requests.Wait()
	return context.Cause(ctx)
}

// addCodeDigest returns the description with one digest of this machine's source files. Neither their
// text nor their names leave the site. A private run sends none, since it would confirm a guess at a file.
func addCodeDigest(d problem.Description, run config.Config) *problem.Description {
	if !run.Privacy.Enabled() {
		d.CodeDigest = record.ListPrograms(run).HashAll().Sum()
	}
	return &d
}
