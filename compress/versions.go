package compress

import (
	"fmt"
	"slices"
	"strings"

	"weir/vec"
)

// Format is the number format in which clients download versions.
type Format uint8

// The formats of versions.
const (
	FormatPlain  Format = iota // the model's own precision
	FormatPacked               // the same values; those that recur in a sparse difference are sent once (packed.go)
	FormatBF16                 // every version is rounded to bfloat16 (rounded.go)
	FormatInt8                 // every version is rounded to 8 bits, with a scale for each block (rounded.go)
)

var formatNames = [...]string{FormatPlain: "plain", FormatPacked: "packed", FormatBF16: "bf16", FormatInt8: "int8"}

func (f Format) String() string {
	if int(f) < len(formatNames) {
		return formatNames[f]
	}
	return fmt.Sprintf("format %d", uint8(f))
}

// MarshalText returns the name of the format.
func (f Format) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText parses the name of a format.
func (f *Format) UnmarshalText(text []byte) error {
	i := slices.Index(formatNames[:], string(text))
	if i < 0 {
		return fmt.Errorf("must be one of %s", strings.Join(formatNames[:], ", "))
	}
	*f = Format(i)
	return nil
}

// RoundsVersions reports whether versions have a lower precision than the server's exact model.
func (f Format) RoundsVersions() bool { return f == FormatBF16 || f == FormatInt8 }

// VersionCodec defines the downloads of a run. A client that has an earlier version gets the
// difference of each later one, unless the whole model is smaller. Both ways give the same bits. A
// VersionCodec is immutable and safe for concurrent use.
type VersionCodec[T vec.Float] struct {
	Whole *Codec[T] // of a whole version
	Delta *Codec[T] // of the difference between consecutive versions; call RoundVersion after adding one
}

// NewVersionCodec returns the codec for the versions of a run with this configuration and seed.
func NewVersionCodec[T vec.Float](cfg Config, dim int, seed uint64) (*VersionCodec[T], error) {
	cfg = cfg.ForModel(dim)
	delta, err := NewCodec[T](cfg.Versions(), dim, ^seed)
	if err != nil {
		return nil, err
	}
	whole, err := NewWhole[T](dim)
	if err != nil {
		return nil, err
	}
	switch cfg.Down.Format {
	case FormatPacked:
		delta.allowsPacking = true
	case FormatBF16:
		whole.layOutSegments(roundedCoder[T]{BF16}, cfg.Means)
	case FormatInt8:
		whole.layOutSegments(roundedCoder[T]{Int8}, cfg.Means)
	}
	return &VersionCodec[T]{Whole: whole, Delta: delta}, nil
}

// CountWholeBytes returns the size of a whole version. One with many zeros may be smaller.
func (v *VersionCodec[T]) CountWholeBytes() (bytes int) {
	for i := range v.Whole.Fragments() {
		lo, hi := v.Whole.Bounds(i)
		bytes += HeaderSize + v.Whole.segmentOf(i).coder.payloadBound(hi-lo)
	}
	return bytes
}

// RoundVersion rounds a model to the precision of the run's versions. A second call changes nothing.
// Statistics stay exact, and so does a model that is not finite.
func (v *VersionCodec[T]) RoundVersion(x []T) {
	trained := &v.Whole.segments[0]
	if r, rounds := trained.coder.(roundedCoder[T]); rounds && vec.Finite(x) {
		r.roundValues(x[:trained.hi])
	}
}

// RoundParameters is RoundVersion for finite trainable parameters that start at a multiple of 32.
func (v *VersionCodec[T]) RoundParameters(x []T) {
	if r, rounds := v.Whole.segments[0].coder.(roundedCoder[T]); rounds {
		r.roundValues(x)
	}
}

// AppendWholeVersion appends the frames of a whole version, which must be rounded, to dst. It returns
// ErrNotFinite if a value is NaN or infinite.
func (v *VersionCodec[T]) AppendWholeVersion(dst []byte, version uint64, x []T) (_ []byte, err error) {
	for i := 0; i < v.Whole.Fragments() && err == nil; i++ {
		lo, hi := v.Whole.Bounds(i)
		dst, err = v.Whole.AppendWholeFrame(dst, version, i, x[lo:hi])
	}
	return dst, err
}
