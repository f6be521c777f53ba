package worker

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/internal/mask"
	"weir/keys"
	"weir/ledger"
	"weir/problem"
	"weir/protocol"
	"weir/vec"
)

// With secure aggregation a round has two more steps between training and encoding. The worker
// offers a one-time key in its heartbeats, and waits for the offers of its whole group. It then masks
// the update in place of encoding it, so the plain update reaches neither disk nor network. If the
// leader voids the round meanwhile, update and key are discarded.

// SiteGroup is the group that a site has pinned for secure aggregation.
type SiteGroup struct {
	Members []string `json:"members"` // the key fingerprints of all its sites, sorted
	Bundle  string   `json:"bundle"`  // digest of the run's signed bundle
	Signer  string   `json:"signer"`  // path of the worker's keys.MaskSignerFile
}

// CheckRun returns an error unless both the site and the run have secure aggregation, or neither
// has. A site without a group has a nil SiteGroup.
func (g *SiteGroup) CheckRun(run *config.Config) error {
	switch {
	case g == nil && run.Aggregate.Secure:
		return errors.New("aggregate.secure needs a group in site.yaml, and this site has none")
	case g != nil && !run.Aggregate.Secure:
		return errors.New("this site sends only masked updates (group in site.yaml), so the run needs aggregate.secure: true")
	}
	return nil
}

// groupMember is a worker's identity in its group. It is immutable, and nil without secure
// aggregation.
type groupMember struct {
	*SiteGroup
	signer           *mask.Signer
	dominanceWarning sync.Once
}

// loadGroupMember refuses a run that would make a site with a group send a plain update.
func loadGroupMember(cfg *Config) (*groupMember, error) {
	g := cfg.Rules.Group
	if err := g.CheckRun(&cfg.Run); err != nil || g == nil {
		return nil, err
	}
	if len(cfg.Clients) != 1 {
		return nil, fmt.Errorf("aggregate.secure needs one client at each site, but this one has %d", len(cfg.Clients))
	}
	signer, err := keys.LoadMaskSigner(g.Signer)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(g.Members, signer.Member) {
		return nil, fmt.Errorf("the group in site.yaml lacks this site's key %s", signer.Member)
	}
	return &groupMember{SiteGroup: g, signer: signer}, nil
}

func (m *groupMember) identifySigner(credential []byte) (string, ed25519.PublicKey, error) {
	return keys.IdentifyMaskSigner(m.Bundle, credential)
}

// maskedRound is the part of a roundJob that secure aggregation adds.
type maskedRound[T vec.Float] struct {
	run     [sha256.Size]byte // mask.Context.Run
	rules   ledger.Rules      // the run's semantics version
	pending *mask.Pending[T]  // set by the pool after a successful round
	offers  []mask.Offer      // set by the event loop before it requests the encoding
}

// prepareOffer applies the site's limits to a successful round, and draws the key of its update.
func (p *trainingPool[T]) prepareOffer(t *roundJob[T], delta []T) error {
	if err := client.Validate(&t.report, nil, delta); err != nil && !p.privacy.Enabled() { // a private run's loss decides nothing
		t.voidReason = err
		return nil
	}
	if err := mask.CheckRange(delta, p.nameTensorAt); err != nil { // before applyEgressRules, which would send zeros in a private run
		return wrapMaskError(err)
	}
	if err := p.applyEgressRules(t, delta); err != nil {
		return err
	}
	size := 1
	if p.sizedLater {
		size = max(size, t.report.Size)
	} else if p.clientSamples != nil {
		size = p.clientSamples[t.client]
	}
	c := mask.Context{Run: t.masked.run, Base: mask.HashModel(t.base.X), Round: t.seq, Members: p.group.Members}
	c.Orders = [...]uint64{t.base.Number, uint64(t.masked.rules)}
	var err error
	t.masked.pending, err = mask.NewPending(c, p.group.signer, uint64(size), delta)
	return wrapMaskError(err)
}

// nameTensorAt names the tensor that holds a value of the model. A name discloses no data.
func (p *trainingPool[T]) nameTensorAt(index int) string {
	for _, t := range p.tensors {
		if t.At <= index && index < t.At+t.Size() {
			return t.Name
		}
	}
	return fmt.Sprint("value ", index)
}

// wrapMaskError makes a refusal the failure of one round.
func wrapMaskError(err error) error {
	if errors.Is(err, mask.ErrRefused) {
		return &problem.Failure{What: err.Error(), Err: err}
	}
	return err
}

// maxHiddenShare is the share of its group's samples above which a site is warned.
const maxHiddenShare = 0.8

// maskUpdate is encodeUpdate with secure aggregation. It makes the round void if the offers are invalid.
func (p *trainingPool[T]) maskUpdate(t *roundJob[T], report *protocol.Report) *client.Update {
	u := &client.Update{Seq: t.seq, Base: t.base.Number, Report: *report.Disclosed()}
	if t.voidReason == nil {
		stream, err := t.masked.pending.Mask(t.masked.offers, p.group.identifySigner)
		if t.voidReason = wrapMaskError(err); err == nil {
			p.warnIfDominant(float64(t.masked.pending.Offer.Size) / float64(stream.List.Total))
			u.Frames = p.codec.EncodeMasked(compress.ID{Client: t.client, Seq: t.seq, Base: t.base.Number}, stream)
			return u
		}
	}
	u.Report.Void = t.seq
	if failure, _ := client.IsVoid(t.voidReason); errors.Is(t.voidReason, mask.ErrRefused) {
		u.Report.Failure = failure.What
	} else if failure != nil {
		u.Report.Failure = p.policy.describeFailure(failure)
	}
	return u
}

func (p *trainingPool[T]) warnIfDominant(share float64) {
	if share > maxHiddenShare {
		p.group.dominanceWarning.Do(func() {
			p.log.Warn("this site has most of its group's samples, so the group's sum hardly hides its update", zap.Float64("share", share))
		})
	}
}

// groupRound is the event loop's state of a client's round in its group.
type groupRound[T vec.Float] struct {
	seq, base uint64       // the newest assignment that the leader has announced
	offers    []mask.Offer // the offers of round seq; nil until the leader has listed them
	offering  *roundJob[T] // the trained round that waits for the offers, or nil

	isFetchingBase bool             // a download of an exact version is in progress
	fetchedBase    *modelVersion[T] // its result, until a round takes it; or nil
}

// learnGroupRound records what a notification says about the group's round. Unlike client.Client it
// follows a change of the base within a round, because a new leader chooses the base again.
func (w *worker[T]) learnGroupRound(c *hostedClient[T], n protocol.Note, isSync bool) {
	g := &c.group
	if n.Seq < g.seq {
		return
	}
	if n.Seq > g.seq {
		g.offers = nil
		if !isSync && c.round != nil {
			w.heartbeats.expedite() // only a Sync says that the client's earlier round is void
		}
	}
	g.seq, g.base = n.Seq, n.Base
	// A list without the client's key is from before a restart. The leader voids the round when it gets that key.
	isOwn := func(o mask.Offer) bool { return bytes.Equal(o.Key, g.offering.masked.pending.Offer.Key) }
	if g.offering != nil && g.offering.seq == n.Seq && slices.ContainsFunc(n.Offers, isOwn) {
		g.offers = n.Offers
	}
}

// describeGroupMember returns Hello.Group.
func (w *worker[T]) describeGroupMember() *protocol.GroupMember {
	m := w.pool.group
	if m == nil {
		return nil
	}
	described := &protocol.GroupMember{Client: w.Clients[0], Members: m.Members, Index: slices.Index(m.Members, m.signer.Member)}
	if c := w.clientsByID[described.Client]; c != nil && c.group.offering != nil {
		t := c.group.offering
		described.Offer = &protocol.RoundOffer{Seq: t.seq, Base: t.base.Number, Offer: t.masked.pending.Offer}
	}
	return described
}

// beginOffer makes a trained round wait for its group.
func (w *worker[T]) beginOffer(c *hostedClient[T], t *roundJob[T]) error {
	c.group.offering = t
	w.heartbeats.expedite()
	return w.advanceClient(c)
}

// advanceOffer ends the wait of a trained round if the round is void, or if the offers have arrived.
func (w *worker[T]) advanceOffer(c *hostedClient[T]) error {
	g := &c.group
	switch t := g.offering; {
	case t == nil:
	case c.Abandon():
		g.offering = nil
		return w.discardRound(c, t)
	case g.offers != nil:
		t.masked.offers, g.offers, g.offering = g.offers, nil, nil
		w.requestEncoding(c, t)
	}
	return nil
}

// The members of a group must train from the same version, or they refuse each other's offers. Other
// groups may have committed newer versions by the time a member downloads. The leader keeps the
// round's base, and such a member downloads it in full, as it would a version to evaluate.

// baseDownload is the result of downloading the base of a group's round.
type baseDownload[T vec.Float] struct {
	client  *hostedClient[T]
	version *modelVersion[T]
	err     error
}

// acquireGroupBase is acquireBaseModel with secure aggregation.
func (w *worker[T]) acquireGroupBase(c *hostedClient[T], r *activeRound[T]) bool {
	g, newest := &c.group, w.models.newest
	fetched := g.fetchedBase
	if g.fetchedBase = nil; fetched != nil {
		defer w.models.release(fetched)
	}
	var base *modelVersion[T]
	switch {
	case g.seq != c.Working: // the round is void, and the next Sync ends it
		return false
	case fetched != nil && fetched.Number == g.base:
		base = fetched
	case newest == nil || newest.Number < g.base:
		w.awaitVersion(c, g.base)
		return false
	case newest.Number > g.base:
		w.fetchGroupBase(c)
		return false
	case w.mustRoundWait():
		return false
	default:
		base = newest
	}
	r.base, r.baseReadyAt = w.models.retain(base), time.Now()
	r.downloadedBytes, w.models.unreportedDownloadBytes = w.models.unreportedDownloadBytes, 0
	return true
}

// fetchGroupBase starts to download the base of the client's round, unless a download is running.
func (w *worker[T]) fetchGroupBase(c *hostedClient[T]) {
	if c.group.isFetchingBase {
		return
	}
	c.group.isFetchingBase = true
	d := baseDownload[T]{client: c, version: w.models.retain(w.models.allocate())}
	d.version.Number = c.group.base
	job := w.tasks.newJob(protocol.Result{Task: protocol.Task{Evaluate: d.version.Number + 1}})
	w.goroutines.Go(func() {
		if d.err = job.downloadVersion(w.ctx, d.version.X); d.err != nil {
			_ = sleep(w.ctx, maxRetryDelay) // an error means that the worker is exiting
		}
		select {
		case w.inbox <- d:
		case <-w.ctx.Done():
		}
	})
}

// handleBaseDownload continues the round that has waited for its base, or downloads again.
func (w *worker[T]) handleBaseDownload(d baseDownload[T]) error {
	c := d.client
	c.group.isFetchingBase = false
	if d.err != nil {
		w.Log.Debug("cannot download the base of the group's round", zap.Uint64("version", d.version.Number), zap.Error(d.err))
	}
	if d.err == nil && c.isAwaitingModel() && c.group.fetchedBase == nil {
		c.group.fetchedBase = d.version
		w.models.unreportedDownloadBytes += w.models.fullModelBytes
	} else {
		w.models.release(d.version)
	}
	if w.clientsByID[c.id] != c { // the client was excluded meanwhile
		return nil
	}
	return w.advanceClient(c)
}
