package worker

import (
	"slices"

	"weir/compress"
	"weir/protocol"
	"weir/transport"
)

// publishedVersion is one version as clients get it.
type publishedVersion struct {
	x      []float64
	frames []byte
}

// publish encodes a version for the clients, as the server's error feedback has it.
func (l *fakeLeader) publish(number uint64) {
	last := l.published[number-1].x
	gap := make([]float64, len(last))
	for i, x := range l.machine.Model.Newest().X {
		gap[i] = x - last[i]
	}
	frames, _, err := l.encoder.Encode(nil, compress.ID{Seq: number}, nil, gap)
	if err != nil {
		l.t.Error(err)
	}
	next := slices.Clone(last)
	for rest := frames; len(rest) > 0; {
		f, after, err := l.down.Parse(rest)
		if err != nil {
			l.t.Error(err)
			return
		}
		l.down.Add(next, 1, f)
		rest = after
	}
	l.published = append(l.published, publishedVersion{next, frames})
}

// offer is what a node has for somebody who holds the version before have: parts of one frame each.
func (l *fakeLeader) offer(have uint64) (protocol.Offer, [][]byte) {
	newest := uint64(len(l.published) - 1)
	o := protocol.Offer{Node: l.node, Version: newest, Whole: have == 0 || newest-have+1 > 3}
	var all []byte
	codec := l.down
	if o.Whole {
		whole, err := compress.NewCodec[float64](compress.DefaultConfig(), len(l.published[0].x), l.cfg.Seed)
		if err != nil {
			l.t.Error(err)
		}
		codec = whole
		all, _, err = whole.NewEncoder().Encode(nil, compress.ID{Seq: newest}, nil, l.published[newest].x)
		if err != nil {
			l.t.Error(err)
		}
	} else {
		for v := have; v <= newest; v++ {
			all = append(all, l.published[v].frames...)
		}
	}
	var parts [][]byte
	for rest := all; len(rest) > 0; {
		_, after, err := codec.Parse(rest)
		if err != nil {
			l.t.Error(err)
			return o, nil
		}
		parts = append(parts, rest[:len(rest)-len(after)])
		rest = after
	}
	o.Bytes = len(all)
	return o, parts
}

func (l *fakeLeader) want(m transport.Message) {
	var w protocol.Want
	if err := protocol.Decode(m.Data, &w); err != nil {
		l.t.Error(err)
		return
	}
	o, parts := l.offer(w.Have)
	if o.Version < w.AtLeast || o.Version < w.Have {
		l.reply(m, protocol.AppendOffer(nil, protocol.Offer{Node: l.node, Version: o.Version, Behind: true}, nil))
		return
	}
	first := slices.Concat(parts...)
	first = first[:min(len(first), protocol.MaxMessage*3/4)]
	if l.term%2 == 1 { // the other leaders send more than was asked, or a large model would never cross a lossy network
		first = first[:min(w.Most, len(first))]
	}
	l.reply(m, protocol.AppendOffer(nil, o, first))
}

func (l *fakeLeader) part(m transport.Message) {
	var p protocol.Part
	if err := protocol.Decode(m.Data, &p); err != nil {
		l.t.Error(err)
		return
	}
	o, parts := l.offer(p.Have)
	if o.Version != p.Version || o.Whole != p.Whole {
		l.reply(m, nil) // it has moved on
		return
	}
	all := slices.Concat(parts...)
	l.reply(m, all[p.From:min(p.From+p.Most, len(all))])
}

func (l *fakeLeader) reply(m transport.Message, b []byte) {
	if err := l.conn.Publish(m.Reply, b); err != nil {
		l.t.Error(err)
	}
}
