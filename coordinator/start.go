package coordinator

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/web"
)

// startHTTP serves HTTP until the returned function is called. It runs first, because a supervisor
// kills a node that fails its health check, however busy the disk is.
func (n *node[T]) startHTTP(ctx context.Context) (shutdown func()) {
	n.startupStep.Store("is opening its folder")
	ctx, stop := context.WithCancel(ctx)
	var serving sync.WaitGroup
	if n.cfg.HTTP != nil {
		c := web.Config{Node: n.cfg.Node, Members: n.cfg.webMembers(n.cfg.Members), Keys: n.cfg.Keys, Log: n.log}
		serving.Go(func() { web.Serve(ctx, n.cfg.HTTP, n, c) })
	}
	return func() {
		stop()
		serving.Wait()
	}
}

// slowStartupThreshold is the time after which a startup step is logged as slow.
const slowStartupThreshold = 3 * time.Second

// runStartupStep runs one startup step, exposes its description over HTTP, and logs a warning if it
// is slow.
func (n *node[T]) runStartupStep(what string, do func() error) error {
	n.startupStep.Store(what)
	slow := time.AfterFunc(slowStartupThreshold, func() {
		n.log.Warn("this node is still starting: it "+what, zap.String("folder", n.cfg.Dir))
	})
	defer slow.Stop()
	return do()
}

// StartupStep implements web.Node.
func (n *node[T]) StartupStep() string { return n.startupStep.Load().(string) }
