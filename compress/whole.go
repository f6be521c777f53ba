package compress

import "weir/vec"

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
