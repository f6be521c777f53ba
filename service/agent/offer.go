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
	"weir/internal/supervise"
	"weir/keys"
	"weir/protocol"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

const (
	bundleFile         = "bundle.tar" // the downloaded bundle in a run's folder, until it is unpacked
	downloadRetryDelay = 5 * time.Second
)

// siteRunState is the site's state for a run that it is invited to.
type siteRunState struct {
	Review // its ID is empty until the bundle is unpacked

	signerKey       string    // fingerprint of the key whose signature was verified
	signedDigest    string    // digest of the bundle that this signature covers
	downloadRetryAt time.Time // when a failed download is retried
	bundleErr       error     // why the bundle cannot be downloaded or unpacked
	configChecked   bool      // the config was checked against the current site.yaml
	configErr       error     // the result of that check
	cfg             config.Config
	workerKey       string // public key of the run's worker

	lastExcludedAt   time.Time // when the run was last seen active without this site
	workerJob        keeper.Job
	jobViewRevision  uint64 // revision of the view that job was built for
	workerErr        error  // the worker's final failure; cleared when site.yaml changes
	isDiskFull       bool   // the worker's disk was just found to be full
	lastLoggedStatus service.Answer

	restartCause error         // why a worker that had trained failed; nil once it trains again
	restartDelay time.Duration // doubles with each such failure
	restartAt    time.Time     // when the worker is restarted; zero unless a restart is pending
	restartedAt  time.Time     // time of the latest restart
}

// decideRunStatus decides the site's status for a run, and starts the bundle's download if
// necessary. The status is empty until the bundle is unpacked.
func (a *agent) decideRunStatus(ctx context.Context, v *service.View, r *service.Run, o *siteRunState) service.Answer {
	refuse := func(err error) service.Answer { return service.Answer{Say: service.StatusRefused, Why: err.Error()} }
	if err := a.checkSignature(r, o); err != nil {
		return refuse(err)
	}
	if o.ID == "" {
		a.startDownload(ctx, r, o)
		if supervise.IsDiskFull(o.bundleErr) {
			return service.Answer{Say: service.StatusPaused, Why: service.DiskFullReason}
		} else if o.bundleErr != nil {
			return refuse(o.bundleErr)
		}
		return service.Answer{}
	}
	if !o.configChecked {
		o.configChecked, o.configErr, o.jobViewRevision = true, a.checkConfig(r, o), 0
		o.workerKey = a.Link.DeriveRunKeys(v, r, keys.Worker, "", map[string][]byte{}).Key
	}
	assignment, _ := r.AssignmentOf(a.siteName)
	trusted := a.site.isTrusted(o.Key) && (a.site.Programs == "any" || len(o.Code.Command) == 0)
	limitErr := cmp.Or(a.site.checkLimits(o, countClients(assignment), time.Now()), a.checkBuildKnowsLimits(r, o), a.checkEvaluation(o))
	if o.configErr == nil && limitErr == nil {
		limitErr = a.checkBudget(ctx, v, r, o)
	}
	pending := o.configErr == nil && limitErr == nil && !trusted && !o.isApproved(a.Dir)
	a.setReviewPending(r.Number, pending)
	switch {
	case o.configErr != nil:
		return refuse(o.configErr)
	case o.Bundle != r.Bundle || o.Key != o.signerKey:
		return refuse(errors.New("this site has a different bundle for this run number"))
	case a.site.Data == "own" && !assignment.Own:
		return refuse(errors.New("this site no longer has shared data; submit the run again"))
	case limitErr != nil:
		return refuse(limitErr)
	case pending && a.site.Programs == "known":
		return refuse(errors.New("this site runs only programs that it has already approved"))
	case pending:
		return service.Answer{Say: service.StatusReviewing}
	case o.workerErr != nil && !allowsText(a.logLevel(o)):
		return refuse(errors.New(discloseWorkerError(o.workerErr, "its worker failed; the site does not disclose the reason")))
	case o.workerErr != nil:
		return refuse(o.workerErr)
	case a.siteConfigInvalid && assignment.Key != o.workerKey: // the intended settings may be stricter than the last valid ones
		return service.Answer{Say: service.StatusPaused}
	case o.isDiskFull || supervise.IsDiskFull(o.restartCause):
		return service.Answer{Say: service.StatusReady, Key: o.workerKey, Why: service.DiskFullReason}
	case o.restartCause != nil && !allowsText(a.logLevel(o)):
		why := discloseWorkerError(o.restartCause, "the site does not disclose the reason")
		return service.Answer{Say: service.StatusReady, Key: o.workerKey, Why: why}
	case o.restartCause != nil:
		return service.Answer{Say: service.StatusReady, Key: o.workerKey, Why: o.restartCause.Error()}
	}
	return service.Answer{Say: service.StatusReady, Key: o.workerKey}
}

// discloseWorkerError returns the fixed text for one of weir's own errors, and otherwise the argument withheld.
func discloseWorkerError(err error, withheld string) string {
	reason, _ := protocol.FindFixedReason(err.Error())
	return cmp.Or(reason, withheld)
}

// logLevel returns which logs of a run its submitter may read. Logs and errors carry no noise, so a
// private run discloses none.
func (a *agent) logLevel(o *siteRunState) string {
	if o.cfg.Privacy.Enabled() {
		return "none"
	}
	return a.site.Logs
}

// checkSignature returns an error unless a submitter whom the site accepts has signed the bundle.
func (a *agent) checkSignature(r *service.Run, o *siteRunState) error {
	if o.signedDigest != r.Bundle || o.signerKey == "" {
		cert, err := keys.VerifySignature(r.Signer, r.Bundle, r.Signature)
		if err != nil || !bundle.IsDigest(r.Bundle) || cert.Subject.CommonName != r.By {
			return cmp.Or(err, errors.New("the signature does not match the run's submitter or bundle"))
		}
		o.signerKey, o.signedDigest = keys.Fingerprint(cert), r.Bundle
	}
	if len(a.site.From) > 0 && !a.site.isTrusted(o.signerKey) {
		return fmt.Errorf("submitter %s:%s is not listed under from in site.yaml", r.By, o.signerKey)
	}
	return nil
}

// checkConfig loads a run's config, and returns an error if it needs files that the site withholds.
func (a *agent) checkConfig(r *service.Run, o *siteRunState) (err error) {
	dir := filepath.Join(keeper.RunFolder(a.Dir, r.Number), member.BundleFolder)
	if o.cfg, err = bundle.LoadConfig(dir); err != nil {
		return err
	}
	if err := a.checkGroupRun(r, o); err != nil {
		return err
	}
	files := filepath.Join(dir, bundle.FilesFolder)
	return cmp.Or(bundle.CheckPathsConfined(o.cfg, append([]string{files}, a.site.Datasets...)...), a.checkTableAccess(o, files))
}

// setReviewPending creates or removes the marker file by which weir allow finds pending reviews.
func (a *agent) setReviewPending(run uint64, pending bool) {
	path := filepath.Join(keeper.RunFolder(a.Dir, run), pendingReviewFile)
	var err error
	if _, statErr := os.Stat(path); pending && statErr != nil {
		err = os.WriteFile(path, nil, 0o600)
	} else if !pending && statErr == nil {
		err = os.Remove(path)
	}
	if err != nil {
		a.Log.Debug("cannot update the marker file of a pending review", zap.Error(err))
	}
}

// downloadResult is the result of downloading and unpacking a bundle.
type downloadResult struct {
	review    Review
	err       error
	retryable bool // the download failed, and may succeed next time
}

// startDownload downloads and unpacks a run's bundle in the background, one bundle at a time.
func (a *agent) startDownload(ctx context.Context, r *service.Run, o *siteRunState) {
	if a.downloadingRun != 0 || time.Now().Before(o.downloadRetryAt) || r.Number == 0 {
		return
	}
	a.downloadingRun = r.Number
	f := downloadResult{review: Review{Run: r.Number, Name: r.Name, By: r.By, Key: o.signerKey, Bundle: r.Bundle}}
	dir := keeper.RunFolder(a.Dir, r.Number)
	a.tasks.Go(func() {
		f.err = cmp.Or(os.MkdirAll(dir, 0o700), a.Link.DownloadBundle(ctx, f.review.Bundle, filepath.Join(dir, bundleFile)))
		if f.retryable = f.err != nil; !f.retryable {
			f.err = unpackBundle(dir, &f.review)
		}
		a.downloadResults <- f
		keeper.Wake(a.wake)
	})
}

// unpackBundle unpacks a verified bundle, and records the code that it would run for review.
func unpackBundle(dir string, r *Review) error {
	file, to := filepath.Join(dir, bundleFile), filepath.Join(dir, member.BundleFolder)
	if _, err := os.Stat(filepath.Join(dir, keeper.LogsFolder)); err == nil { // a trainer has run, and its review is lost
		if _, err := keepSavedFiles(dir, Review{}); err != nil {
			return err
		}
	}
	if err := cmp.Or(os.RemoveAll(to), bundle.UnpackFile(file, to, bundle.UnpackProgram), os.Remove(file)); err != nil {
		return err
	}
	cfg, err := bundle.LoadConfig(to)
	if err == nil {
		r.Code, err = bundle.ListCode(&cfg, to)
	}
	if err == nil {
		err = r.computeID()
	}
	if err != nil {
		return err
	}
	return r.write(filepath.Join(dir, reviewJSONFile))
}

// applyDownloadResult applies the result of a finished download, if there is one.
func (a *agent) applyDownloadResult() {
	select {
	case f := <-a.downloadResults:
		o := a.runStates[a.downloadingRun]
		a.downloadingRun = 0
		switch {
		case f.err == nil:
			o.Review, o.bundleErr = f.review, nil
		case supervise.IsDiskFull(f.err):
			o.bundleErr, o.downloadRetryAt = f.err, time.Now().Add(downloadRetryDelay)
		case f.retryable && !errors.Is(f.err, member.ErrDigestMismatch):
			a.Log.Warn("cannot download a run's bundle; will retry", zap.Uint64("run", f.review.Run), zap.Error(f.err))
			o.downloadRetryAt = time.Now().Add(downloadRetryDelay)
		default: // retry later: the server or the local disk may have been repaired by then
			o.bundleErr, o.downloadRetryAt = f.err, time.Now().Add(time.Minute)
		}
	default:
	}
}
