package replica

import (
	"bytes"

	"weir/compress"
)

// Partial reassembles an update whose frames span several log entries. At most one update is
// incomplete at a time: a leader proposes an update's frames consecutively, so a frame of another
// update means that the leader has changed.
type Partial struct {
	Client uint32
	Seq    uint64
	Count  uint32
	Bytes  []byte // the frames, only in a snapshot; otherwise frames references the log's buffers

	frames      [][]byte
	verified    bool // this process has verified every frame
	singleFrame [1][]byte
}

// Add stores a non-final frame of an update. The caller must not modify the frame's bytes
// afterwards.
func (p *Partial) Add(f Frame) {
	if p.Client != f.Client || p.Seq != f.Seq || compress.FragmentOf(f.Bytes) != p.Count {
		p.clear()
		if compress.FragmentOf(f.Bytes) != 0 {
			return
		}
		p.Client, p.Seq, p.verified = f.Client, f.Seq, true
	}
	p.frames = append(p.frames, f.Bytes)
	p.verified = p.verified && f.Verified
	p.Count++
}

// Complete returns all frames of the update that a ends, or false if some are missing. The slices
// are valid until the next Add. Afterwards a.Command.Verified reports whether this process has
// verified every frame.
func (p *Partial) Complete(a *Admission) ([][]byte, bool) {
	if a.Before == 0 {
		p.singleFrame[0] = a.Frame
		return p.singleFrame[:], true
	}
	if p.Client != a.Command.Client || p.Seq != a.Command.Seq || p.Count != a.Before {
		p.clear()
		return nil, false
	}
	a.Command.Verified = a.Command.Verified && p.verified
	p.frames = append(p.frames, a.Frame)
	update := p.frames
	p.clear()
	return update, true
}

// PartialFrames returns how many frames of an incomplete update the state holds.
func (s *State[T]) PartialFrames() int { return int(s.partialUpdate.Count) }

// maxReusedFrames limits the slice of frames that is reused, since it keeps their bytes alive.
const maxReusedFrames = 64

func (p *Partial) clear() {
	if cap(p.frames) > maxReusedFrames {
		p.frames = nil
	}
	*p = Partial{frames: p.frames[:0]}
}

// save returns a copy for a snapshot.
func (p *Partial) save() Partial {
	return Partial{Client: p.Client, Seq: p.Seq, Count: p.Count, Bytes: bytes.Join(p.frames, nil)}
}

// restore returns the Partial that continues from a copy made by save.
func (p *Partial) restore() Partial {
	if p.Count == 0 {
		return Partial{}
	}
	return Partial{Client: p.Client, Seq: p.Seq, Count: p.Count, frames: [][]byte{p.Bytes}}
}
