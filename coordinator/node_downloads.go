package coordinator

import (
	"cmp"
	"context"

	"weir/compress"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
	"weir/vec"
)

// Every node, including followers, serves model downloads, because all nodes compute identical
// models from the log. A worker sends a protocol.Want to any node and receives an offer: the deltas
// since the version it has, or the full model if that is smaller. The worker then fetches the
// remainder in parts sized for its bandwidth: from the same node, and as stripes from the others.

const maxDownloadPartBytes = compress.MaxFrame // every frame fits into one part

// limitPartBytes returns the size of the part for a request's field Most.
func limitPartBytes(requested int) int {
	return min(cmp.Or(requested, maxDownloadPartBytes), maxDownloadPartBytes)
}

// downloadServer answers workers' requests for versions.
type downloadServer[T vec.Float] struct {
	cfg           *Config
	rateLimiter   *rateLimiter
	spiller       *spiller
	vectorReaders *vectorReaders
	publish       func(subject string, data []byte)

	source   *versionSource[T]
	versions versionStore[T] // set once, when the problem is known; guarded by node.mu

	initialDigest string // of version 0; empty until a worker has asked; guarded by node.mu
}

// resetVersionsLocked starts over with the newest version of a state that has its problem.
func (d *downloadServer[T]) resetVersionsLocked(s *replica.State[T]) {
	if d.versions == nil {
		d.versions = d.newVersionStore()
	}
	d.versions.reset(s.Model, s.Ledger.Version())
}

// serve answers download requests (protocol.Want and protocol.NodeRequest) until ctx is done.
func (d *downloadServer[T]) serve(ctx context.Context, subjects transport.Subjects) error {
	for _, s := range []struct {
		subject, group string
		answer         func(worker string, request []byte) (answer []byte, cost float64)
	}{
		{subjects.Fetch(), "nodes", d.handleDownloadRequest},
		{subjects.FetchFrom(d.cfg.Node), "", d.handlePartRequest},
	} {
		subscription, err := d.rateLimiter.subscribe(s.subject, s.group, func(m transport.Message) {
			answer, cost := s.answer(m.Sender(), m.Data)
			if answer != nil && len(answer) == 0 && m.Reply == "" { // protocol.NodeRequest.Done
				d.rateLimiter.chargeSender(m.Sender(), cost)
				return
			}
			if answer == nil || m.Reply == "" {
				d.rateLimiter.rejectMessage(m.Sender(), "malformed want", invalidMessageTokenCost)
				return
			}
			d.publish(m.Reply, answer)
			d.rateLimiter.chargeSender(m.Sender(), cost)
		})
		if err != nil {
			return err
		}
		defer subscription.Close()
	}
	bans, err := d.cfg.Conn.Subscribe(subjects.Ban(), "", d.rateLimiter.handleBan)
	if err != nil {
		return err
	}
	defer bans.Close()
	<-ctx.Done()
	return nil
}

// handleDownloadRequest answers a protocol.Want with an offer, and returns the token cost for the
// worker's rate limit.
func (d *downloadServer[T]) handleDownloadRequest(worker string, b []byte) (answer []byte, cost float64) {
	var want protocol.Want
	if protocol.Decode(b, &want) != nil {
		return nil, 0
	}
	return d.offerDownload(worker, want)
}

func (d *downloadServer[T]) offerDownload(worker string, want protocol.Want) (answer []byte, cost float64) {
	if want.Most < 0 {
		return nil, 0
	}
	d.source.cache.mu.Lock()
	defer d.source.cache.mu.Unlock()
	defer d.source.cache.pauseIdleSourcesLocked()
	o := protocol.Offer{Node: d.cfg.Node, Behind: true}
	d.source.mu.Lock()
	state := d.source.stateLocked()
	version, hasProblem := uint64(0), state.Problem != nil && d.versions != nil
	dense, whole := state.Model.Dense(), state.Model.VersionCodec().CountWholeBytes()
	if hasProblem {
		version = state.Model.Newest().Number
	}
	matchesInitial := hasProblem && version == 0 && want.InitialDigest != "" && want.InitialDigest == d.digestInitialModelLocked()
	d.source.mu.Unlock()
	if !hasProblem || version < want.AtLeast {
		o.Version = version
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	if matchesInitial {
		return protocol.AppendOffer(nil, protocol.Offer{Node: d.cfg.Node, MatchesInitial: true}, nil), uselessMessageCost
	}
	s := d.deltaDownloadLocked(want, version, whole)
	if s == nil {
		s = d.fullModelDownloadLocked(version)
	}
	if s == nil { // another version was committed just now
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	if o.Wait = int64(d.rateLimiter.throttleDownload(worker, s.Version, s.size(), dense)); o.Wait > 0 {
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	first := s.readRange(nil, 0, limitPartBytes(want.Most))
	if len(first) == 0 && s.size() > 0 { // another version was committed just now
		return protocol.AppendOffer(nil, o, nil), uselessMessageCost
	}
	o.Version, o.Whole, o.Bytes, o.Behind = s.Version, s.Whole, s.size(), false
	s.startDownload(worker, len(first))
	return protocol.AppendOffer(nil, o, first), 0
}

// digestInitialModelLocked returns the digest of version 0, which must be the newest. The caller must hold node.mu.
func (d *downloadServer[T]) digestInitialModelLocked() string {
	if d.initialDigest == "" {
		d.initialDigest = d.source.stateLocked().Model.Digest()
	}
	return d.initialDigest
}

// handlePartRequest answers a protocol.NodeRequest, and returns the token cost for the worker's rate
// limit. The answer is empty if the download has been evicted, and nil if the request is malformed.
// It is valid until the next call.
func (d *downloadServer[T]) handlePartRequest(worker string, b []byte) (answer []byte, cost float64) {
	var r protocol.NodeRequest
	if protocol.Decode(b, &r) != nil {
		return nil, 0
	}
	want := r.Part
	switch {
	case r.Want != nil:
		return d.offerDownload(worker, *r.Want)
	case r.Stripe != nil:
		want = r.Stripe.Part
	case r.Done != nil:
		want = *r.Done
	}
	if want.From < 0 || want.Most < 0 {
		return nil, 0
	}
	d.source.cache.mu.Lock()
	defer d.source.cache.mu.Unlock()
	defer d.source.cache.pauseIdleSourcesLocked()
	s := d.source.cache.findLocked(want)
	switch {
	case r.Stripe != nil:
		s = d.openStripeLocked(worker, r.Stripe, s)
	case r.Done != nil:
		return []byte{}, s.finishDownload(worker)
	case s == nil && want.Whole:
		s = d.fullModelDownloadLocked(want.Version)
	}
	if s == nil {
		return []byte{}, uselessMessageCost
	}
	bytes := s.readRange(d.source.cache.partBuffer, want.From, limitPartBytes(want.Most))
	if len(bytes) == 0 {
		return []byte{}, uselessMessageCost
	}
	d.source.cache.partBuffer = bytes
	return bytes, s.continueDownload(worker, len(bytes))
}

// openStripeLocked returns the download that a stripe is part of, or nil if this node lacks it, encodes
// it differently, or throttles the worker. The argument cached is its cache entry, or nil. The caller
// must hold downloadCache.mu, and must not hold node.mu.
func (d *downloadServer[T]) openStripeLocked(worker string, p *protocol.Stripe, cached *cachedDownload) *cachedDownload {
	if cached == nil || cached.readers[worker] == nil { // the first stripe counts like a protocol.Want
		d.source.mu.Lock()
		state := d.source.stateLocked()
		dense, versions := state.Model.Dense(), d.versions
		hasVersion := state.Problem != nil && versions != nil && state.Model.Newest().Number >= p.Version
		d.source.mu.Unlock()
		if !hasVersion || p.Bytes <= 0 || p.Bytes > dense || d.rateLimiter.throttleDownload(worker, p.Version, p.Bytes, dense) > 0 {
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
		d.rateLimiter.chargeSender(worker, float64(cached.size())/frameBytesPerToken) // the throttle has counted the wrong size
		return nil
	}
	return cached
}

// deltaDownloadLocked returns the delta from the worker's version to the given version, or nil if
// the delta is no longer available or is larger than the full model. The delta is cached unless it
// fits into the first reply. The caller must hold downloadCache.mu, and must not hold node.mu.
func (d *downloadServer[T]) deltaDownloadLocked(want protocol.Want, version uint64, wholeBytes int) *cachedDownload {
	if want.Have == 0 {
		return nil
	}
	p := protocol.Part{Have: want.Have, Version: version}
	if s := d.source.cache.findLocked(p); s != nil {
		return s
	}
	return d.versions.openDeltas(p, limitPartBytes(want.Most), wholeBytes)
}

// fullModelDownloadLocked returns the encoded full model of a version that is cached, is the
// newest, or is being evaluated; otherwise it returns nil. The caller must hold downloadCache.mu, and
// must not hold node.mu.
func (d *downloadServer[T]) fullModelDownloadLocked(version uint64) *cachedDownload {
	p := protocol.Part{Version: version, Whole: true}
	if s := d.source.cache.findLocked(p); s != nil {
		return s
	}
	d.source.mu.Lock()
	versions := d.versions
	d.source.mu.Unlock()
	if versions == nil {
		return nil
	}
	return versions.openModel(version)
}
