package compress

import (
	"fmt"
	"math"

	"weir/kind"
	"weir/vec"
)

// Codec defines how a run's updates are split into fragments, compressed and encoded. Client and
// server need equal codecs. A codec is determined by configuration, dimension and seed. It is
// immutable and safe for concurrent use.
type Codec[T vec.Float] struct {
	dim      int
	seed     uint64
	segments []segment[T] // the trained parameters, then the statistics if Config.Means > 0

	rule feedbackRule[T]
	feedbackTraits
	serverKeepsMeanOnly bool // the server keeps only the mean of all clients' estimates
	allowsPacking       bool // Move may write packed frames, and Parse accepts them
}

// NewCodec returns a codec for dim parameters. The error lists every invalid value in cfg.
func NewCodec[T vec.Float](cfg Config, dim int, seed uint64) (*Codec[T], error) {
	if err := kind.Check(cfg); err != nil {
		return nil, fmt.Errorf("compress: %w", err)
	}
	if dim < 0 || dim > math.MaxInt32 {
		return nil, fmt.Errorf("compress: invalid number of parameters %d: must be between 0 and %d", dim, math.MaxInt32)
	}
	if cfg.Means < 0 || cfg.Means > dim {
		return nil, fmt.Errorf("compress: invalid number of statistics %d for a model of %d parameters", cfg.Means, dim)
	}
	cfg = cfg.ForModel(dim)
	code, impl := cfg.Compressor.Code(), cfg.Feedback.implementation()
	if a, adapts := cfg.Compressor.(variableDensityCompressor); adapts {
		code = a.codeWithHeadroom(cfg.Headroom)
	}
	c := &Codec[T]{dim: dim, seed: seed, feedbackTraits: impl.feedbackTraits, serverKeepsMeanOnly: cfg.Mean()}
	var chosen fragmentCoder[T]
	if vec.Size[T]() == 4 {
		chosen, c.rule = code.coder32.(fragmentCoder[T]), impl.rule32.(feedbackRule[T])
	} else {
		chosen, c.rule = code.coder64.(fragmentCoder[T]), impl.rule64.(feedbackRule[T])
	}
	if k, ok := chosen.(fragmentSizeChecker); ok {
		if err := k.checkFragmentSize(min(dim-cfg.Means, maxFragmentLen)); err != nil {
			return nil, err
		}
	}
	c.layOutSegments(chosen, cfg.Means)
	return c, nil
}

// Dim returns the number of parameters.
func (c *Codec[T]) Dim() int { return c.dim }

// Parse verifies the frame at the start of b, and returns it with the remaining bytes. It checks
// sizes, checksum, position, indices and values, so the frame is safe to pass to Add. Parse
// allocates only for errors, which wrap one of the package's sentinel errors.
func (c *Codec[T]) Parse(b []byte) (Frame, []byte, error) {
	f, rest, err := readFrame(b)
	if err != nil {
		return Frame{}, nil, fmt.Errorf("parse frame: %w", err)
	}
	f.randomSeed = frameRandomKey(c.seed, f.Header)
	err = c.checkFrame(f)
	if err == nil && f.Kind == KindDense {
		// Compute the squared norm for Norm2 now, while the values are in the CPU cache.
		if f.cachedNorm2 = vec.Norm2Bytes[T](f.payload); f.cachedNorm2-f.cachedNorm2 != 0 && !vec.FiniteBytes[T](f.payload) {
			err = ErrNotFinite
		}
	}
	if err != nil {
		return Frame{}, nil, fmt.Errorf("parse frame %d of update %d of client %d: %w", f.Fragment, f.Seq, f.Client, err)
	}
	return f, rest, nil
}

// Check verifies that update consists of exactly the frames of one update, in order. It returns the
// first frame's header.
func (c *Codec[T]) Check(update []byte) (Header, error) {
	var first Header
	err := c.forEachFrame([][]byte{update}, false, func(f Frame) {
		if f.Fragment == 0 {
			first = f.Header
		}
	})
	return first, err
}

// Frames verifies an update like Check, and appends its frames to dst. The update may be split into
// several slices at frame boundaries.
func (c *Codec[T]) Frames(dst []Frame, update ...[]byte) ([]Frame, error) {
	return c.appendFrames(dst, update, false)
}

// Reopen is like Frames for an update whose frames this process has already passed through Parse.
// It verifies only that they belong to the same update.
func (c *Codec[T]) Reopen(dst []Frame, update ...[]byte) ([]Frame, error) {
	return c.appendFrames(dst, update, true)
}

func (c *Codec[T]) appendFrames(dst []Frame, update [][]byte, parsed bool) ([]Frame, error) {
	n := len(dst)
	if err := c.forEachFrame(update, parsed, func(f Frame) { dst = append(dst, f) }); err != nil {
		return dst[:n], err
	}
	return dst, nil
}

// parseTrusted is like Parse, but skips verification. The frame must have passed Parse before.
func (c *Codec[T]) parseTrusted(b []byte) (Frame, []byte, error) {
	f, rest, err := splitFrame(b)
	f.randomSeed = frameRandomKey(c.seed, f.Header)
	return f, rest, err
}

// forEachFrame verifies an update and calls do with each frame. If parsed is true, the frames have
// already passed Parse and are not verified again.
func (c *Codec[T]) forEachFrame(pieces [][]byte, parsed bool, do func(Frame)) error {
	var first Header
	var update []byte
	for i := range c.Fragments() {
		if len(update) == 0 && len(pieces) > 0 {
			update, pieces = pieces[0], pieces[1:]
		}
		read := c.Parse
		if parsed {
			read = c.parseTrusted
		}
		f, rest, err := read(update)
		if err != nil {
			return err
		}
		if i == 0 {
			first = f.Header
		}
		if int(f.Fragment) != i || f.ID != first.ID || f.Epoch != first.Epoch {
			return fmt.Errorf("check update %d of client %d: %w: got frame %d, expected frame %d of this update", first.Seq, first.Client,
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

// checkFrame verifies that f matches this run's layout and that its payload is valid.
func (c *Codec[T]) checkFrame(f Frame) error {
	if int(f.Width) != vec.Size[T]() || int64(f.Fragments) != int64(c.Fragments()) || f.Fragment >= f.Fragments {
		return fmt.Errorf("%w: fragment %d of %d, %d-byte arithmetic", ErrLayout, f.Fragment, f.Fragments, f.Width)
	}
	lo, hi := c.Bounds(int(f.Fragment))
	if f.Offset != uint64(lo) || int64(f.Length) != int64(hi-lo) {
		return fmt.Errorf("%w: %d coordinates at offset %d, expected %d at offset %d", ErrLayout, f.Length, f.Offset, hi-lo, lo)
	}
	if f.HasValues() {
		return c.checkValueFrame(f)
	}
	if f.Kind == KindPacked && c.allowsPacking {
		_, _, err := unpackFrame[T](f)
		return err
	}
	return c.coderOf(f.Fragment).checkPayload(f)
}
