package compress

import (
	"fmt"
	"math"

	"weir/kind"
	"weir/vec"
)

// Codec defines how a run's updates are cut into fragments, compressed and encoded. Client and
// server need equal codecs. A codec follows from configuration, dimension and seed, never changes,
// and may be shared between goroutines.
type Codec[T vec.Float] struct {
	dim   int
	seed  uint64
	spans []span[T] // one, or two with Config.Means

	rule rule[T]
	traits
	mean bool // the server keeps one memory for all clients
}

// NewCodec returns the codec of a run with dim parameters. The error lists every fault of cfg.
func NewCodec[T vec.Float](cfg Config, dim int, seed uint64) (*Codec[T], error) {
	if err := kind.Check(cfg); err != nil {
		return nil, fmt.Errorf("compress: %w", err)
	}
	if dim < 0 || dim > math.MaxInt32 {
		return nil, fmt.Errorf("compress: %d parameters: must be 0 to %d", dim, math.MaxInt32)
	}
	if cfg.Means < 0 || cfg.Means > dim {
		return nil, fmt.Errorf("compress: %d statistics among %d parameters", cfg.Means, dim)
	}
	code, rules := cfg.Compressor.Code(), cfg.Feedback.rules()
	if a, adapts := cfg.Compressor.(adapting); adapts {
		code = a.roomy(cfg.Headroom)
	}
	c := &Codec[T]{dim: dim, seed: seed, traits: rules.traits, mean: cfg.Mean()}
	var chosen coder[T]
	if vec.Size[T]() == 4 {
		chosen, c.rule = any(code.single).(coder[T]), any(rules.single).(rule[T])
	} else {
		chosen, c.rule = any(code.double).(coder[T]), any(rules.double).(rule[T])
	}
	trained := dim - cfg.Means
	if k, ok := chosen.(fixed); ok {
		if err := k.fits(min(trained, maxFragment)); err != nil {
			return nil, err
		}
	}
	c.spans = append(c.spans, newSpan(chosen, 0, trained, 0))
	if cfg.Means > 0 {
		c.spans = append(c.spans, newSpan(coder[T](identity[T]{}), trained, dim, c.Fragments()))
	}
	return c, nil
}

// Dim is the number of parameters.
func (c *Codec[T]) Dim() int { return c.dim }

// Parse verifies the frame at the start of b, and returns it and the bytes after it. Sizes,
// checksum, place, indices and values are checked, so the frame is safe for Add. Parse allocates
// only for errors, which wrap one of the package's Err values.
func (c *Codec[T]) Parse(b []byte) (Frame, []byte, error) {
	f, rest, err := open(b)
	if err != nil {
		return Frame{}, nil, fmt.Errorf("parse frame: %w", err)
	}
	f.key = drawKey(c.seed, f.Header)
	err = c.check(f)
	if err == nil && f.Kind == KindDense {
		// Norm2 needs the squares, and now the values are in the cache.
		if f.squares = vec.Norm2Bytes[T](f.payload); f.squares-f.squares != 0 && !vec.FiniteBytes[T](f.payload) {
			err = ErrNotFinite
		}
	}
	if err != nil {
		return Frame{}, nil, fmt.Errorf("parse frame %d of update %d of client %d: %w", f.Fragment, f.Seq, f.Client, err)
	}
	return f, rest, nil
}

// Check verifies a whole update: all its frames in order, and nothing else. It returns the first
// header.
func (c *Codec[T]) Check(update []byte) (Header, error) {
	var first Header
	err := c.walk([][]byte{update}, false, func(f Frame) {
		if f.Fragment == 0 {
			first = f.Header
		}
	})
	return first, err
}

// Frames verifies an update like Check, and appends its frames to dst. The update may come in
// pieces of whole frames.
func (c *Codec[T]) Frames(dst []Frame, update ...[]byte) ([]Frame, error) {
	return c.frames(dst, update, false)
}

// Reopen is Frames for an update each of whose frames this process has parsed before. It verifies
// only that they belong together.
func (c *Codec[T]) Reopen(dst []Frame, update ...[]byte) ([]Frame, error) {
	return c.frames(dst, update, true)
}

func (c *Codec[T]) frames(dst []Frame, update [][]byte, parsed bool) ([]Frame, error) {
	n := len(dst)
	if err := c.walk(update, parsed, func(f Frame) { dst = append(dst, f) }); err != nil {
		return dst[:n], err
	}
	return dst, nil
}

// reopen is Parse for a frame that this process has parsed before.
func (c *Codec[T]) reopen(b []byte) (Frame, []byte, error) {
	f, rest, err := split(b)
	f.key = drawKey(c.seed, f.Header)
	return f, rest, err
}

// walk verifies an update and calls do with each frame. Parsed tells that Parse has passed them
// all.
func (c *Codec[T]) walk(pieces [][]byte, parsed bool, do func(Frame)) error {
	var first Header
	var update []byte
	for i := range c.Fragments() {
		if len(update) == 0 && len(pieces) > 0 {
			update, pieces = pieces[0], pieces[1:]
		}
		read := c.Parse
		if parsed {
			read = c.reopen
		}
		f, rest, err := read(update)
		if err != nil {
			return err
		}
		if i == 0 {
			first = f.Header
		}
		if int(f.Fragment) != i || f.ID != first.ID || f.Epoch != first.Epoch {
			return fmt.Errorf("check update %d of client %d: %w: frame %d stands where frame %d belongs", first.Seq, first.Client,
				ErrLayout, f.Fragment, i)
		}
		do(f)
		update = rest
	}
	after := len(update)
	for _, piece := range pieces {
		after += len(piece)
	}
	if after > 0 {
		return fmt.Errorf("check update %d of client %d: %w: %d bytes after its last frame", first.Seq, first.Client, ErrLayout, after)
	}
	return nil
}

// check verifies that an opened frame belongs to this run and that its payload is valid.
func (c *Codec[T]) check(f Frame) error {
	if int(f.Width) != vec.Size[T]() || int64(f.Fragments) != int64(c.Fragments()) || f.Fragment >= f.Fragments {
		return fmt.Errorf("%w: fragment %d of %d, %d-byte arithmetic", ErrLayout, f.Fragment, f.Fragments, f.Width)
	}
	lo, hi := c.Bounds(int(f.Fragment))
	if f.Offset != uint64(lo) || int64(f.Length) != int64(hi-lo) {
		return fmt.Errorf("%w: %d coordinates from %d, must be %d from %d", ErrLayout, f.Length, f.Offset, hi-lo, lo)
	}
	if f.HasValues() {
		return c.checkValueFrame(f)
	}
	return c.coder(f.Fragment).check(f)
}
