package replica

import (
	"bytes"
	"fmt"

	"weir/compress"
	"weir/internal/semantics"
	"weir/problem"
	"weir/protocol"
	"weir/vec"
)

// A run's log defines its problem: a Problem entry is followed by one Start entry for each frame of
// the initial model. A worker supplies both, so nodes need neither the data nor the training
// program. If the leader fails partway through, the next leader continues the sequence if a worker has
// the same problem and model, and otherwise starts it again.

// Problem is a log entry with the description of the run's problem.
type Problem problem.Description

// Append implements Entry.
func (p *Problem) Append(dst []byte) []byte {
	return append(append(dst, byte(ProblemEntry)), protocol.Encode(p)...)
}

// Start is a log entry with one frame of the initial model, encoded by compress.NewWhole.
type Start struct{ Frame []byte }

// Append implements Entry.
func (s Start) Append(dst []byte) []byte { return append(append(dst, byte(StartEntry)), s.Frame...) }

// Opening returns the Problem and Start entries for a problem that is loaded in this process.
func Opening[T vec.Float](p problem.Problem[T]) ([]Entry, error) {
	x, err := problem.Initial(p)
	if err != nil {
		return nil, err
	}
	frames, err := compress.EncodeWhole(0, x)
	if err != nil {
		return nil, err
	}
	all := []Entry{(*Problem)(p.Describe())}
	for len(frames) > 0 {
		n := compress.SizeOf(frames)
		all = append(all, Start{frames[:n:n]})
		frames = frames[n:]
	}
	return all, nil
}

// initialModelLoader assembles the initial model from Start entries.
type initialModelLoader[T vec.Float] struct {
	problem      *problem.Description
	codec        *compress.Codec[T]
	params       []T
	framesLoaded int // number of frames already decoded into params
}

func newInitialModelLoader[T vec.Float](p *problem.Description) (*initialModelLoader[T], error) {
	codec, err := compress.NewWhole[T](p.Dim)
	if err != nil {
		return nil, err
	}
	return &initialModelLoader[T]{problem: p, codec: codec, params: make([]T, p.Dim)}, nil
}

// addFrame decodes the next frame of the initial model, and reports whether it was the last.
func (o *initialModelLoader[T]) addFrame(frame []byte) (last bool, err error) {
	f, rest, err := o.codec.Parse(frame)
	if err != nil {
		return false, err
	}
	if len(rest) > 0 || int(f.Fragment) != o.framesLoaded {
		return false, fmt.Errorf("%w: got frame %d of the initial model, expected exactly frame %d", ErrEntry, f.Fragment, o.framesLoaded)
	}
	o.codec.Add(o.params, 1, f)
	o.framesLoaded++
	return o.framesLoaded == o.codec.Fragments(), nil
}

// Received returns the fraction of the initial model that has arrived in the log. It is 0 before
// the first frame and after the last.
func (s *State[T]) Received() float64 {
	if s.modelLoader == nil {
		return 0
	}
	return float64(s.modelLoader.framesLoaded) / float64(s.modelLoader.codec.Fragments())
}

// PartialModel returns how many frames of the initial model the log has for the problem p, and their
// values, which never change. It returns none if the log has begun another problem.
func (s *State[T]) PartialModel(p *problem.Description) (frames int, values []T) {
	o := s.modelLoader
	if o == nil || !bytes.Equal(protocol.Encode(o.problem), protocol.Encode(p)) {
		return 0, nil
	}
	end, _ := o.codec.Bounds(o.framesLoaded)
	return o.framesLoaded, o.params[:end]
}

// applyProblem applies a Problem entry, and starts loading the initial model.
func (s *State[T]) applyProblem(b []byte) error {
	if s.Problem != nil {
		return nil // a duplicate, proposed by a later leader
	}
	var p problem.Description
	err := protocol.Decode(b, &p)
	if err == nil {
		s.modelLoader, err = newInitialModelLoader[T](&p)
	}
	return err
}

// applyInitialFrame applies a Start entry. After the last frame the run has its problem and version
// 0, and opened is true.
func (s *State[T]) applyInitialFrame(frame []byte) (opened bool, err error) {
	o := s.modelLoader
	if o == nil {
		return false, nil // part of a duplicate; see applyProblem
	}
	last, err := o.addFrame(frame)
	if err != nil || !last {
		return false, err
	}
	s.modelLoader = nil
	if err := s.initRun(o.problem, o.params); err != nil {
		return false, err
	}
	_, err = s.Version(nil, 0)
	return true, err
}

// initRun replaces the state's placeholder Run with a Run for problem p and initial model x.
func (s *State[T]) initRun(p *problem.Description, x []T) error {
	run, err := NewRun(s.config, s.ledgerConfig, p, x, s.Journal.rows)
	if err != nil {
		return err
	}
	if noise := run.Model.Noise(); noise != nil {
		noise.Inherit(s.Model.Noise())
	}
	if len(s.config.Clients.Durations) == 0 { // a cluster's speeds are real
		run.Journal.Speeds.Rule = run.Journal.StepRule
		run.Journal.Speeds.AreReal = semantics.Has(s.ledgerConfig.Rules, semantics.MeasuredRoundCosts)
	}
	s.Run = run
	return nil
}

// savedOpening is the snapshot form of an initialModelLoader. Gob stores the type's name.
type savedOpening struct {
	Problem *problem.Description
	X       []byte
	Frames  int
}

func (o *initialModelLoader[T]) save() *savedOpening {
	if o == nil {
		return nil
	}
	return &savedOpening{o.problem, vec.Append(nil, o.params), o.framesLoaded}
}

func restoreInitialModelLoader[T vec.Float](s *savedOpening) (*initialModelLoader[T], error) {
	if s == nil {
		return nil, nil //nolint:nilnil // no initial model was being loaded
	}
	o, err := newInitialModelLoader[T](s.Problem)
	if err == nil && len(s.X) != len(o.params)*vec.Size[T]() {
		err = fmt.Errorf("%w: the initial model in the snapshot (%d bytes) does not match the model size", ErrEntry, len(s.X))
	}
	if err != nil {
		return nil, err
	}
	vec.Read(o.params, s.X)
	o.framesLoaded = s.Frames
	return o, nil
}
