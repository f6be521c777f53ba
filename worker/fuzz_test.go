package worker

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"testing"
	"time"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/protocol"
	"weir/transport"
)

// FuzzState reads client files with a checksum that is right. One that is taken is written again in
// the same bytes, and its client can continue.
func FuzzState(f *testing.F) {
	const dim = 7
	type kind struct {
		run   string
		codec *compress.Codec[float64]
	}
	var kinds []kind
	for i, rule := range []compress.Feedback{
		compress.EControl{Eta: 0.25, ServerMemory: compress.PerClient},
		compress.EF21M{Momentum: 0.1, ServerMemory: compress.PerClient},
		compress.EC{Beta: 1},
		compress.None{},
	} {
		cfg := testConfig(f, func(c *config.Config) {
			c.Compress.Compressor, c.Compress.Feedback = compress.TopK{Share: compress.Share{K: 2, Values: compress.FP32}}, rule
		})
		codec, err := compress.NewCodec[float64](cfg.Compress, dim, cfg.Seed)
		if err != nil {
			f.Fatal(err)
		}
		kinds = append(kinds, kind{string(cfg.YAML()), codec})
		s := savedClient[float64]{
			Client:             client.Client[float64]{Over: 3, Memory: codec.NewMemory(1)},
			newestKnownVersion: protocol.Newest{Version: 9, Proof: "0123456789abcdef"},
		}
		for seq := uint64(4); seq <= 5; seq++ {
			frames, stats, err := codec.NewEncoder().Encode(nil, compress.ID{Client: 2, Seq: seq, Base: 8}, s.Memory,
				[]float64{1, -2, 3, -4, 5, -6, 7})
			if err != nil {
				f.Fatal(err)
			}
			s.Made(&client.Update{Seq: seq, Base: 8, Report: protocol.Report{Norm: stats.Norm, Returned: 1}, Frames: frames})
		}
		s.Made(&client.Update{Seq: 6, Base: 8, Report: protocol.Report{Void: 6}})
		f.Add(uint8(i), fileOf(f, kinds[i].run, s))
	}
	f.Fuzz(func(t *testing.T, which uint8, file []byte) {
		k := kinds[int(which)%len(kinds)]
		if body := len(file) - 4; body >= 0 {
			file = binary.LittleEndian.AppendUint32(slices.Clone(file[:body]), crc32.Checksum(file[:body], castagnoli))
		}
		s, err := parseState(k.codec, file, k.run, 2)
		if err != nil {
			return
		}
		again := fileOf(t, k.run, *s)
		back, err := parseState(k.codec, again, k.run, 2)
		if err != nil {
			t.Fatalf("a file that was taken is not taken again: %v", err)
		}
		if !bytes.Equal(fileOf(t, k.run, *back), again) {
			t.Error("it is written in other bytes")
		}
		for _, u := range s.Pending {
			_ = k.codec.Return(s.Memory, u.Frames)
		}
		_, _, _ = k.codec.NewEncoder().Encode(nil, compress.ID{Client: 2, Seq: 7}, s.Memory, make([]float64, dim))
	})
}

// node answers every request for a version or a part with the same bytes.
type node struct {
	transport.Conn
	offer, part []byte
	fetch       string
}

func (n *node) Request(_ context.Context, subject string, _ []byte) ([]byte, error) {
	if subject == n.fetch {
		return n.offer, nil
	}
	return n.part, nil
}

// withValidChecksums gives frames checksums that are right, so that what is in them counts.
func withValidChecksums(frames []byte) []byte {
	frames = slices.Clone(frames)
	for rest := frames; ; {
		n := compress.SizeOf(rest)
		if n < compress.HeaderSize {
			return frames
		}
		le := binary.LittleEndian
		compress.Readdress(rest[:n], le.Uint64(rest[16:]), le.Uint64(rest[24:]), le.Uint32(rest[60:]))
		rest = rest[n:]
	}
}

// FuzzOffer has a worker fetch from a node that says anything. What it takes is as long as was
// offered, and a whole model or every version up to it.
func FuzzOffer(f *testing.F) {
	const dim = 12
	cfg := testConfig(f, func(c *config.Config) {
		c.Compress.Down.Compressor = compress.TopK{Share: compress.Share{K: 3, Values: compress.FP32}}
	})
	r, err := newModelReader[float64](cfg, dim)
	if err != nil {
		f.Fatal(err)
	}
	frames := func(codec *compress.Codec[float64], seq uint64) []byte {
		b, _, err := codec.NewEncoder().Encode(nil, compress.ID{Seq: seq}, nil, []float64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12})
		if err != nil {
			f.Fatal(err)
		}
		return b
	}
	whole, first, second := frames(r.codec.Whole, 0), frames(r.codec.Delta, 5), frames(r.codec.Delta, 6)
	f.Add(false, protocol.Encode(protocol.Offer{Node: "n", Version: 9, Whole: true, Bytes: len(whole)}), whole, []byte{})
	f.Add(true, protocol.Encode(protocol.Offer{Node: "n", Version: 6, Bytes: len(first) + len(second)}), first, second)
	f.Add(true, protocol.Encode(protocol.Offer{Node: "n", Version: 4, Behind: true}), []byte{}, []byte{})
	subjects := transport.NewSubjects("test").WithRun("run").WithSender("w")
	f.Fuzz(func(t *testing.T, holds bool, offer, first, second []byte) {
		if len(offer) > math.MaxUint16 {
			return
		}
		head := binary.LittleEndian.AppendUint16(nil, uint16(len(offer)))
		n := &node{offer: slices.Concat(head, offer, withValidChecksums(first)), part: withValidChecksums(second), fetch: subjects.Fetch()}
		d := download[float64]{target: versionOf(0, make([]float64, dim))}
		if holds {
			d.base, d.request.Have = versionOf(4, make([]float64, dim)), 5
		}
		r.fetchVersion(t.Context(), n, subjects, &d, func(int) time.Duration { return 0 })
		if d.err != nil || d.nodeBehind {
			return
		}
		taken := 0
		for _, size := range d.deltaSizes {
			taken += size
		}
		if d.deltaSizes != nil && (taken != d.bytes || 4+uint64(len(d.deltaSizes)) != d.target.Number) {
			t.Errorf("version %d of %d bytes, in %d steps of %d bytes", d.target.Number, d.bytes, len(d.deltaSizes), taken)
		}
	})
}
