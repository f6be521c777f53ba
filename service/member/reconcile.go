package member

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"weir/service"
)

const (
	reportInterval    = time.Second
	reconcileInterval = 200 * time.Millisecond
)

// ErrRevoked is wrapped by the error of a machine that is no longer a member.
var ErrRevoked = errors.New("its key was revoked or replaced")

// RunReconcileLoop runs a machine's reconcile loop until ctx is done or the machine is revoked.
//
// The reconcile function makes the local processes match the latest view, and returns the machine's
// report. A single goroutine calls it: on each new view, on each signal of wake, and several times
// a second, even while no server responds.
func (l *Link) RunReconcileLoop(
	ctx context.Context, log *zap.Logger, wake <-chan struct{}, reconcile func(*service.View) service.Report,
) error {
	f := &reconciler{Link: l, log: log, views: make(chan service.View), reports: make(chan service.Report, 1)}
	group, inner := errgroup.WithContext(ctx)
	group.Go(func() error { return f.watchViews(inner) })
	group.Go(func() error { return f.sendReports(inner) })
	group.Go(func() error { return f.reconcileLoop(inner, wake, reconcile) })
	switch err := group.Wait(); {
	case ctx.Err() != nil:
		return nil
	case HasStatus(err, http.StatusForbidden):
		card := l.Membership()
		return fmt.Errorf("%s is no longer a member of %s: %w; run weir invite on a server to readmit it",
			card.Me.Name, card.Service, ErrRevoked)
	default:
		return err
	}
}

type reconciler struct {
	*Link
	log          *zap.Logger
	viewRevision atomic.Uint64 // revision of the newest view
	views        chan service.View
	reports      chan service.Report // holds the latest report that has not been sent yet
}

func (f *reconciler) reconcileLoop(ctx context.Context, wake <-chan struct{}, reconcile func(*service.View) service.Report) error {
	tick := time.NewTicker(reconcileInterval)
	defer tick.Stop()
	var view service.View
	var last service.Report
	for {
		select {
		case <-ctx.Done():
			return nil
		case v := <-f.views:
			if v.Revision > view.Revision { // a deposed leader may send an older view
				view = v
			}
		case <-wake:
		case <-tick.C:
		}
		if view.Revision == 0 {
			continue
		}
		if report := reconcile(&view); !reflect.DeepEqual(report, last) {
			select {
			case <-f.reports:
			default:
			}
			last = report
			f.reports <- report
		}
	}
}

// acceptView passes a view to the reconcile loop. An empty view means that nothing has changed.
func (f *reconciler) acceptView(ctx context.Context, v *service.View) {
	if v.Revision == 0 {
		return
	}
	f.viewRevision.Store(v.Revision)
	if err := f.UpdateServers(v); err != nil {
		f.log.Warn("cannot save the service's list of servers", zap.Error(err))
	}
	select {
	case f.views <- *v:
	case <-ctx.Done():
	}
}

// watchViews long-polls the leader, so that the machine learns of state changes at once.
func (f *reconciler) watchViews(ctx context.Context) error {
	for unreachable := false; ctx.Err() == nil; {
		var v service.View
		err := f.CallLongRunning(ctx, fmt.Sprint("/view?after=", f.viewRevision.Load()), nil, &v)
		switch {
		case HasStatus(err, http.StatusForbidden):
			return err
		case err == nil && unreachable:
			f.log.Info("the service is reachable again")
		case err != nil && !unreachable && ctx.Err() == nil:
			f.log.Warn("the service is unreachable; local processes keep running", zap.Error(err))
		}
		if unreachable = err != nil; unreachable {
			sleep(ctx, reportInterval)
		}
		f.acceptView(ctx, &v)
	}
	return nil
}

// sendReports sends the latest report on every change and every reportInterval. The response also
// carries the view, because watchViews may be stuck on a partitioned leader.
func (f *reconciler) sendReports(ctx context.Context) error {
	var report service.Report
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case report = <-f.reports:
		case <-again:
		}
		var v service.View
		if err := f.Call(ctx, fmt.Sprint("/view?after=", f.viewRevision.Load()), report, &v); HasStatus(err, http.StatusForbidden) {
			return err
		}
		f.acceptView(ctx, &v)
		again = time.After(reportInterval)
	}
}
