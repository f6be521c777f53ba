package compress

import (
	"fmt"

	"weir/vec"
)

// NewWhole returns the codec for full models: identity frames without error feedback.
func NewWhole[T vec.Float](dim int) (*Codec[T], error) { return NewCodec[T](DefaultConfig(), dim, 0) }

// EncodeWhole encodes a full model as frames. It fails if the model has a NaN or infinite value.
func EncodeWhole[T vec.Float](version uint64, x []T) ([]byte, error) {
	return AppendWhole(nil, version, x)
}

// AppendWhole is like EncodeWhole, but appends the frames to dst.
func AppendWhole[T vec.Float](dst []byte, version uint64, x []T) ([]byte, error) {
	c, err := NewWhole[T](len(x))
	if err != nil {
		return dst, err
	}
	frames, _, err := c.NewEncoder().Encode(dst, ID{Seq: version}, nil, x)
	return frames, err
}

// AppendWholeFrame appends one frame of EncodeWhole(version, x) to dst, so that a large model can be
// sent without an encoded copy. The encoder must belong to a codec from NewWhole.
func (enc *Encoder[T]) AppendWholeFrame(dst []byte, version uint64, x []T, fragment int) ([]byte, error) {
	c := enc.codec
	c.beginUpdate(&enc.step, nil, x)
	enc.header = c.newHeader(ID{Seq: version}, fragment)
	out, _ := c.coderOf(uint32(fragment)).encode(enc, appendZeros(dst, HeaderSize), &enc.header)
	if norm2 := enc.step.updateNorm2; norm2-norm2 != 0 {
		return dst, fmt.Errorf("encode frame %d of version %d: %w", fragment, version, ErrNotFinite)
	}
	writeHeader(out[len(dst):], enc.header)
	return out, nil
}
