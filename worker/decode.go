package worker

import (
	"fmt"

	"weir/compress"
	"weir/internal/forkjoin"
	"weir/protocol"
	"weir/vec"
)

// downloadSink receives the bytes of a download in order.
type downloadSink interface {
	write(b []byte) error
	isComplete() bool
}

// versionDecoder decodes a download while it arrives, so that the worker never holds the download's
// bytes, and each frame is still in the CPU cache when it is verified and decoded.
type versionDecoder[T vec.Float] struct {
	offer protocol.Offer
	codec *compress.Codec[T]
	x     []T

	roundVersion func(x []T) // follows each delta; nil for a full model

	nextVersion  uint64      // the version to which the next frame belongs
	nextFragment int         // the index of the next frame within that version
	firstFrameID compress.ID // the ID that all frames of a full model share
	decodedBytes int         // the size of the decoded frames: an interrupted download resumes here
	undecoded    []byte      // the beginning of the next frame
	deltaSizes   []int       // the size of each version's delta; nil for a full model
}

// newDecoder returns a decoder of the offered version into x. A delta is applied to a copy of base.
func (r *modelReader[T]) newDecoder(x []T, base *modelVersion[T], o protocol.Offer) *versionDecoder[T] {
	if o.Whole {
		return &versionDecoder[T]{offer: o, codec: r.codec.Whole, x: x, nextVersion: o.Version}
	}
	forkjoin.ForRanges(len(x), func(lo, hi int) { vec.Copy(x[lo:hi], base.X[lo:hi]) })
	return &versionDecoder[T]{offer: o, codec: r.codec.Delta, roundVersion: r.codec.RoundVersion, x: x, nextVersion: base.Number + 1}
}

func (d *versionDecoder[T]) isComplete() bool { return d.nextVersion-1 == d.offer.Version }

// write decodes the frames that b completes. After an error, which wraps errInvalidOffer, the
// decoder and its vector are unusable.
func (d *versionDecoder[T]) write(b []byte) error {
	rest := b // on a fast link a piece is exactly one frame, which then needs no copy
	if len(d.undecoded) > 0 {
		d.undecoded = append(d.undecoded, b...)
		rest = d.undecoded
	}
	for size := compress.SizeOf(rest); size > 0 && !d.isComplete(); size = compress.SizeOf(rest) {
		if err := d.decodeFrame(rest[:size]); err != nil {
			return fmt.Errorf("%w: version %d: %w", errInvalidOffer, d.nextVersion, err)
		}
		d.decodedBytes, rest = d.decodedBytes+size, rest[size:]
		if d.nextFragment++; d.nextFragment == d.codec.Fragments() {
			d.nextVersion, d.nextFragment = d.nextVersion+1, 0
			if d.roundVersion != nil {
				d.roundVersion(d.x)
			}
		}
	}
	switch {
	case len(rest) > 0 && d.isComplete():
		return fmt.Errorf("%w: extra bytes after the last frame", errInvalidOffer)
	case len(rest) >= compress.MaxFrame:
		return fmt.Errorf("%w: %w", errInvalidOffer, compress.ErrSize)
	case len(rest) != len(d.undecoded):
		d.undecoded = append(d.undecoded[:0], rest...)
	}
	return nil
}

func (d *versionDecoder[T]) decodeFrame(b []byte) error {
	f, _, err := d.codec.Parse(b)
	if err != nil {
		return err
	}
	if d.nextFragment == 0 {
		d.firstFrameID = f.ID
	}
	if int(f.Fragment) != d.nextFragment || d.offer.Whole && f.ID != d.firstFrameID || !d.offer.Whole && f.Seq != d.nextVersion {
		return fmt.Errorf("got frame %d of version %d, expected frame %d", f.Fragment, f.Seq, d.nextFragment)
	}
	if d.offer.Whole {
		lo, hi := d.codec.Bounds(d.nextFragment)
		clear(d.x[lo:hi])
	} else {
		if d.nextFragment == 0 {
			d.deltaSizes = append(d.deltaSizes, 0)
		}
		d.deltaSizes[len(d.deltaSizes)-1] += len(b)
	}
	d.codec.AddInRanges(d.x, f, forkjoin.ForRanges)
	return nil
}
