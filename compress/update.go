package compress

import (
	"slices"

	"weir/internal/prefetch"
	"weir/vec"
)

// Update is an encoded update that is consumed in the process that produced it. Its frames count as
// verified, like those from Codec.Frames, without being copied, checksummed or parsed.
type Update struct {
	Frames []Frame
	Shares bool // the frames alias the encoded vector, which must not change while they are in use

	payloadBuffer []byte // backing store for the payloads that do not alias the vector
}

// Size returns the size of the update on the wire, in bytes.
func (u *Update) Size() (bytes int) {
	for _, f := range u.Frames {
		bytes += f.Size()
	}
	return bytes
}

// Copy makes u a deep copy of verified frames, reusing u's buffers.
func (u *Update) Copy(frames []Frame) {
	u.Frames, u.Shares, u.payloadBuffer = append(u.Frames[:0], frames...), false, u.payloadBuffer[:0]
	for _, f := range frames {
		u.payloadBuffer = append(u.payloadBuffer, f.payload...)
	}
	rest := u.payloadBuffer
	for i := range u.Frames {
		f := &u.Frames[i]
		n := len(f.payload)
		f.payload, rest = rest[:n:n], rest[n:]
	}
}

// Append serialises the update to dst, producing the same bytes as Encode.
func (u *Update) Append(dst []byte) []byte {
	for _, f := range u.Frames {
		start := len(dst)
		dst = appendZeros(dst, HeaderSize)
		switch {
		case int(f.Payload) == len(f.payload):
			dst = append(dst, f.payload...)
		case f.Width == 4:
			dst = appendNonzero[float32](dst, &f)
		default:
			dst = appendNonzero[float64](dst, &f)
		}
		writeHeader(dst[start:], f.Header)
	}
	return dst
}

// appendNonzero appends f's dense payload to dst in sparse form, and sets f.Kind to KindSparse.
func appendNonzero[T vec.Float](dst []byte, f *Frame) []byte {
	idx := make([]uint32, 0, f.Count)
	for i := range f.Length {
		if v := vec.Load[T](f.payload, int(i)); v != 0 {
			dst, idx = vec.AppendOne(dst, v), append(idx, i)
		}
	}
	f.Kind = KindSparse
	return appendRice(dst, int(f.Length), idx)
}

// Seal serialises the update. Afterwards its frames alias the returned bytes instead of the vector.
func (u *Update) Seal() []byte {
	sealed := u.Append(make([]byte, 0, u.Size()))
	rest := sealed
	for i := range u.Frames {
		f := &u.Frames[i]
		end := f.Size()
		f.Kind, f.payload, rest = Kind(rest[1]), rest[HeaderSize:end:end], rest[end:]
	}
	u.Shares, u.payloadBuffer = false, nil
	return sealed
}

// Open verifies an update like Frames. The result aliases the bytes of update.
func (c *Codec[T]) Open(update []byte) (Update, error) {
	frames, err := c.Frames(nil, update)
	return Update{Frames: frames}, err
}

// Make is the zero-copy form of Encode, for an update that is decoded in this process. It reuses
// u's buffers. If the frames alias g (Update.Shares), g now holds the values that they send.
func (enc *Encoder[T]) Make(u *Update, id ID, m *Memory[T], g []T) (Stats, error) {
	prefetch.LoadElement(u.Frames, 0) // with many updates in flight, u's buffers have left the CPU cache
	prefetch.LoadElement(u.payloadBuffer, 0)
	c := enc.codec
	_, isIdentity := c.coderOf(0).(identityCoder[T])
	enc.zeroCopy = isIdentity && !c.keepsResidual && (c.sendsEstimateDeltas() || !c.keepsEstimate)
	u.Frames, u.Shares = u.Frames[:0], false
	code, stats, err := enc.encode(u.payloadBuffer[:0], id, m, g, func(frame []byte, h Header) {
		f := Frame{Header: h, payload: frame[HeaderSize:], randomSeed: frameRandomKey(c.seed, h)}
		f.Payload = uint32(len(f.payload))
		if enc.zeroCopy && h.Kind == KindDense {
			enc.aliasPayload(&f, enc.step.update[h.Offset:][:h.Length])
			u.Shares = true
		}
		u.Frames = append(u.Frames, f)
	})
	u.payloadBuffer, enc.zeroCopy = code, false
	return stats, err
}

// aliasPayload makes x the payload of the dense frame f without copying. It sets the size and norm
// that the frame would have on the wire.
func (enc *Encoder[T]) aliasPayload(f *Frame, x []T) {
	f.payload = vec.Bytes(x)
	f.Payload = uint32(len(f.payload))
	if !enc.shouldSendSparse(x) {
		f.cachedNorm2 = vec.Norm2(x)
		return
	}
	idx, values := enc.gatherNonzero(x)
	f.Count, f.Payload = uint32(len(idx)), uint32(len(values)*vec.Size[T]()+riceBytes(len(x), idx))
	for part := range slices.Chunk(values, valuesPerGroup) {
		f.cachedNorm2 += vec.Norm2(part)
	}
}
