package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/keys"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

const (
	bundleFile = "bundle.tar" // in the folder of a run, until it is unpacked
	fetchAgain = 5 * time.Second
)

// offer is a run that asks this site.
type offer struct {
	Review // without an ID until its files are here

	signer  string // key whose signature fits, of the bundle signed
	signed  string
	retry   time.Time // of a download that failed
	unfit   error     // why its files cannot be had
	judged  bool      // by the site's present rules
	refusal error     // of that
	cfg     config.Config
	key     string // of its worker

	late     time.Time // when the run was last seen at work without this site
	job      keeper.Job
	revision uint64 // of the view that the job was made for
	failure  error  // of its worker, which is tried again when the site's rules change
	told     service.Answer

	restartCause error         // why a worker that had trained has failed; nil once it trains again
	restartDelay time.Duration // doubles with each such failure
	restartAt    time.Time     // when it is started again; zero unless it waits for that
	restartedAt  time.Time     // the same of its last restart
}

// answer returns what the site says to a run. It says nothing before it has the files.
func (a *agent) answer(ctx context.Context, v *service.View, r *service.Run, o *offer) service.Answer {
	no := func(err error) service.Answer { return service.Answer{Say: service.No, Why: err.Error()} }
	if err := a.checkSignature(r, o); err != nil {
		return no(err)
	}
	if o.ID == "" {
		a.fetch(ctx, r, o)
		if o.unfit != nil {
			return no(o.unfit)
		}
		return service.Answer{}
	}
	if !o.judged {
		o.judged, o.refusal, o.revision = true, a.judge(r, o), 0
		o.key = a.Link.KeysFor(v, r, keys.Worker, "", map[string][]byte{}).Key
	}
	seat, _ := r.Seat(a.me)
	trusted := a.site.trusts(o.Key) && (a.site.Programs == "any" || len(o.Code.Command) == 0)
	pending := o.refusal == nil && !trusted && !o.allowed(a.Dir)
	a.mark(r.Number, pending)
	switch {
	case o.refusal != nil:
		return no(o.refusal)
	case o.Bundle != r.Bundle || o.Key != o.signer:
		return no(errors.New("this site has other files under the run's number"))
	case a.site.Data == "own" && !seat.Own:
		return no(errors.New("this site shares its data no more: submit the run again"))
	case pending && a.site.Programs == "known":
		return no(errors.New("this site runs only programs that it has allowed"))
	case pending:
		return service.Answer{Say: service.Reviewing}
	case o.failure != nil && a.site.Logs == "none":
		return no(errors.New("its worker fails; the site keeps the reason"))
	case o.failure != nil:
		return no(o.failure)
	case a.invalid && seat.Key != o.key: // the intended rules may be stricter than the last valid ones
		return service.Answer{Say: service.Paused}
	case o.restartCause != nil && a.site.Logs == "none":
		return service.Answer{Say: service.Ready, Key: o.key, Why: "the site keeps the reason"}
	case o.restartCause != nil:
		return service.Answer{Say: service.Ready, Key: o.key, Why: o.restartCause.Error()}
	}
	return service.Answer{Say: service.Ready, Key: o.key}
}

// checkSignature returns an error unless somebody whose runs count has signed the run's bundle.
func (a *agent) checkSignature(r *service.Run, o *offer) error {
	if o.signed != r.Bundle || o.signer == "" {
		cert, err := keys.Signer(r.Signer, r.Bundle, r.Signature)
		if err != nil || !bundle.IsDigest(r.Bundle) || cert.Subject.CommonName != r.By {
			return cmp.Or(err, errors.New("the signature is somebody else's"))
		}
		o.signer, o.signed = keys.Fingerprint(cert), r.Bundle
	}
	if len(a.site.From) > 0 && !a.site.trusts(o.signer) {
		return fmt.Errorf("%s:%s is not among those whose runs it takes", r.By, o.signer)
	}
	return nil
}

// judge returns an error if a run's config asks for more than the site gives.
func (a *agent) judge(r *service.Run, o *offer) (err error) {
	dir := filepath.Join(keeper.Folder(a.Dir, r.Number), member.Submitted)
	if o.cfg, err = bundle.Load(dir); err != nil {
		return err
	}
	return bundle.Confined(o.cfg, filepath.Join(dir, bundle.Folder), a.site.Datasets)
}

// mark tells weir allow whether a run lacks a review.
func (a *agent) mark(run uint64, pending bool) {
	path := filepath.Join(keeper.Folder(a.Dir, run), pendingFile)
	var err error
	if _, none := os.Stat(path); pending && none != nil {
		err = os.WriteFile(path, nil, 0o600)
	} else if !pending && none == nil {
		err = os.Remove(path)
	}
	if err != nil {
		a.Log.Debug("cannot mark a review", zap.Error(err))
	}
}

// fetched is the end of a download.
type fetched struct {
	review Review
	err    error
	again  bool // it may succeed the next time
}

// fetch brings and unpacks the bundle of a run in the background, one at a time.
func (a *agent) fetch(ctx context.Context, r *service.Run, o *offer) {
	if a.busy != 0 || time.Now().Before(o.retry) || r.Number == 0 {
		return
	}
	a.busy = r.Number
	f := fetched{review: Review{Run: r.Number, Name: r.Name, By: r.By, Key: o.signer, Bundle: r.Bundle}}
	dir := keeper.Folder(a.Dir, r.Number)
	a.tasks.Go(func() {
		f.err = cmp.Or(os.MkdirAll(dir, 0o700), a.Link.Fetch(ctx, f.review.Bundle, filepath.Join(dir, bundleFile)))
		if f.again = f.err != nil; !f.again {
			f.err = unpack(dir, &f.review)
		}
		a.fetched <- f
		keeper.Signal(a.wake)
	})
}

// unpack unpacks a bundle that is the signed one, and writes down what it would run.
func unpack(dir string, r *Review) error {
	file, to := filepath.Join(dir, bundleFile), filepath.Join(dir, member.Submitted)
	if err := cmp.Or(os.RemoveAll(to), bundle.Open(file, to, bundle.Program), os.Remove(file)); err != nil {
		return err
	}
	cfg, err := bundle.Load(to)
	if err == nil {
		r.Code, err = bundle.CodeOf(&cfg, to)
	}
	if err == nil {
		err = r.identify()
	}
	if err != nil {
		return err
	}
	return r.write(filepath.Join(dir, offerFile))
}

// collect takes over a download that has ended.
func (a *agent) collect() {
	select {
	case f := <-a.fetched:
		o := a.offers[a.busy]
		a.busy = 0
		switch {
		case f.err == nil:
			o.Review, o.unfit = f.review, nil
		case f.again && !errors.Is(f.err, member.ErrDigest):
			a.Log.Warn("the files of a run have not come yet", zap.Uint64("run", f.review.Run), zap.Error(f.err))
			o.retry = time.Now().Add(fetchAgain)
		default: // a server may have been mended by then, or the disk
			o.unfit, o.retry = f.err, time.Now().Add(time.Minute)
		}
	default:
	}
}
