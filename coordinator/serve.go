package coordinator

import (
	"cmp"
	"context"

	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
)

// Every node, including followers, serves model downloads, because all nodes compute identical
// models from the log. A worker sends a protocol.Want to any node and receives an offer: the deltas
// since the version it has, or the full model if that is smaller. The worker then fetches the
// remainder in parts sized for its bandwidth: from the same node, and as stripes from the others.

const maxDownloadPartBytes = compress.MaxFrame // every frame fits into one part

// serveDownloads answers download requests (protocol.Want and protocol.NodeRequest) until ctx is done.
func (n *node[T]) serveDownloads(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-n.genesisApplied:
	}
	subjects := n.subjects.WithRun(n.runID())
	for _, s := range []struct {
		subject, group string
		answer         func(worker string, request []byte) (answer []byte, cost float64)
	}{
		{subjects.Fetch(), "nodes", n.handleDownloadRequest},
		{subjects.FetchFrom(n.cfg.Node), "", n.handlePartRequest},
	} {
		subscription, err := n.rateLimiter.subscribe(s.subject, s.group, func(m transport.Message) {
			answer, cost := s.answer(m.Sender(), m.Data)
			if answer != nil && len(answer) == 0 && m.Reply == "" { // protocol.NodeRequest.Done
				n.rateLimiter.chargeSender(m.Sender(), cost)
				return
			}
			if answer == nil || m.Reply == "" {
				n.rateLimiter.rejectMessage(m.Sender(), "malformed want", invalidMessageTokenCost)
				return
			}
			n.publish(m.Reply, answer)
			n.rateLimiter.chargeSender(m.Sender(), cost)
		})
		if err != nil {
			n.cancelWithError(err)
			return
		}
		defer subscription.Close()
	}
	bans, err := n.cfg.Conn.Subscribe(subjects.Ban(), "", n.rateLimiter.handleBan)
	if err != nil {
		n.cancelWithError(err)
		return
	}
	defer bans.Close()
	<-ctx.Done()
}

// modelBytes returns the size in bytes of an uncompressed model. The result is a small placeholder
// until the problem is known.
func (n *node[T]) modelBytes() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state.Model.Dense()
}

// handleDownloadRequest answers a protocol.Want with an offer, and returns the token cost for the
// worker's rate limit.
func (n *node[T]) handleDownloadRequest(worker string, b []byte) (answer []byte, cost float64) {
	var want protocol.Want
	if protocol.Decode(b, &want) != nil {
		return nil, 0
	}
	return n.offerDownload(worker, want)
}

func (n *node[T]) offerDownload(worker string, want protocol.Want) (answer []byte, cost float64) {
	if want.Most < 0 {
		return nil, 0
	}
	n.downloads.mu.Lock()
	defer n.downloads.mu.Unlock()
	defer n.downloads.pauseIdleSourcesLocked()
	o := protocol.Offer{Node: n.cfg.Node, Behind: true}
	n.mu.Lock()
	version, dense, hasProblem := uint64(0), n.state.Model.Dense(), n.state.Problem != nil && n.versions != nil
	if hasProblem {
		version = n.state.Model.Newest().Number
	}
	n.mu.Unlock()
	if !hasProblem || version < want.AtLeast {
		o.Version = version
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	s := n.deltaDownloadLocked(want, version, dense)
	if s == nil {
		s = n.fullModelDownloadLocked(version)
	}
	if s == nil { // another version was committed just now
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	if o.Wait = int64(n.rateLimiter.throttleDownload(worker, s.Version, s.size(), dense)); o.Wait > 0 {
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	count := min(want.Most, maxDownloadPartBytes)
	if o.Pieces = want.Most > 0; !o.Pieces {
		_, count, o.Parts = s.findPart(0)
	}
	first := s.readRange(nil, 0, count)
	if len(first) == 0 && s.size() > 0 { // another version was committed just now
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	o.Version, o.Whole, o.Bytes, o.Behind = s.Version, s.Whole, s.size(), false
	s.startDownload(worker, len(first))
	return protocol.AppendOffer(nil, o, first), 0
}

// handlePartRequest answers a protocol.NodeRequest, and returns the token cost for the worker's rate
// limit. The answer is empty if the download has been evicted, and nil if the request is malformed.
// It is valid until the next call.
func (n *node[T]) handlePartRequest(worker string, b []byte) (answer []byte, cost float64) {
	var r protocol.NodeRequest
	if protocol.Decode(b, &r) != nil {
		return nil, 0
	}
	want := r.Part
	switch {
	case r.Want != nil:
		return n.offerDownload(worker, *r.Want)
	case r.Stripe != nil:
		want = r.Stripe.Part
	case r.Done != nil:
		want = *r.Done
	}
	if want.Part < 0 || want.From < 0 || want.Most < 0 {
		return nil, 0
	}
	n.downloads.mu.Lock()
	defer n.downloads.mu.Unlock()
	defer n.downloads.pauseIdleSourcesLocked()
	s := n.downloads.findLocked(want)
	switch {
	case r.Stripe != nil:
		s = n.openStripeLocked(worker, r.Stripe, s)
	case r.Done != nil:
		return []byte{}, s.finishDownload(worker)
	case s == nil && want.Whole:
		s = n.fullModelDownloadLocked(want.Version)
	}
	if s == nil {
		return []byte{}, uselessMessageCost
	}
	offset, count := want.From, min(want.Most, maxDownloadPartBytes)
	if want.Most == 0 {
		offset, count, _ = s.findPart(want.Part)
	}
	bytes := s.readRange(n.downloads.partBuffer, offset, count)
	if len(bytes) == 0 {
		return []byte{}, uselessMessageCost
	}
	n.downloads.partBuffer = bytes
	return bytes, s.continueDownload(worker, len(bytes))
}

// openStripeLocked returns the download that a stripe is part of, or nil if this node lacks it, encodes
// it differently, or throttles the worker. The argument cached is its cache entry, or nil. The caller
// must hold n.downloads.mu, and must not hold n.mu.
func (n *node[T]) openStripeLocked(worker string, p *protocol.Stripe, cached *cachedDownload) *cachedDownload {
	if cached == nil || cached.readers[worker] == nil { // the first stripe counts like a protocol.Want
		n.mu.Lock()
		dense, versions := n.state.Model.Dense(), n.versions
		hasVersion := n.state.Problem != nil && versions != nil && n.state.Model.Newest().Number >= p.Version
		n.mu.Unlock()
		if !hasVersion || p.Bytes <= 0 || p.Bytes > dense || n.rateLimiter.throttleDownload(worker, p.Version, p.Bytes, dense) > 0 {
			return nil
		}
		switch {
		case cached != nil:
		case p.Whole:
			cached = versions.openModel(p.Version)
		case p.Have > 0:
			cached = versions.openDeltas(protocol.Part{Have: p.Have, Version: p.Version}, 0, dense)
		}
	}
	if cached != nil && cached.size() != p.Bytes {
		n.rateLimiter.chargeSender(worker, float64(cached.size())/frameBytesPerToken) // the throttle has counted the wrong size
		return nil
	}
	return cached
}

// deltaDownloadLocked returns the delta from the worker's version to the given version, or nil if
// the delta is no longer available or is larger than the full model. The delta is cached unless it
// fits into the first reply. The caller must hold n.downloads.mu, and must not hold n.mu.
func (n *node[T]) deltaDownloadLocked(want protocol.Want, version uint64, dense int) *cachedDownload {
	if want.Have == 0 {
		return nil
	}
	p := protocol.Part{Have: want.Have, Version: version}
	if s := n.downloads.findLocked(p); s != nil {
		return s
	}
	return n.versions.openDeltas(p, min(cmp.Or(want.Most, maxDownloadPartBytes), maxDownloadPartBytes), dense)
}

// fullModelDownloadLocked returns the encoded full model of a version that is cached, is the
// newest, or is being evaluated; otherwise it returns nil. The caller must hold n.downloads.mu, and
// must not hold n.mu.
func (n *node[T]) fullModelDownloadLocked(version uint64) *cachedDownload {
	p := protocol.Part{Version: version, Whole: true}
	if s := n.downloads.findLocked(p); s != nil {
		return s
	}
	n.mu.Lock()
	versions := n.versions
	n.mu.Unlock()
	if versions == nil {
		return nil
	}
	return versions.openModel(version)
}

// findVersionLocked returns a version that is the newest or is being evaluated, and otherwise nil.
func (n *node[T]) findVersionLocked(number uint64) *ledger.Version[T] {
	for _, v := range []*ledger.Version[T]{n.evalQueue.current, n.state.Model.Newest(), n.findGroupBaseLocked(number)} {
		if v != nil && v.Number == number && n.state.Problem != nil {
			return v
		}
	}
	return nil
}
