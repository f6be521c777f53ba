package coordinator

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/coordinator/web"
)

// openSite serves HTTP until the returned function is called. It comes before all else: a
// supervisor kills a node that does not answer, however busy its disk is.
func (n *node[T]) openSite(ctx context.Context) (end func()) {
	n.doing.Store("opens its folder")
	ctx, stop := context.WithCancel(ctx)
	var serving sync.WaitGroup
	if n.cfg.HTTP != nil {
		c := web.Config{Node: n.cfg.Node, Members: n.cfg.shows(n.cfg.Members), Keys: n.cfg.Keys, Log: n.log}
		serving.Go(func() { web.Serve(ctx, n.cfg.HTTP, n, c) })
	}
	return func() {
		stop()
		serving.Wait()
	}
}

// slowStep is the time after which a step of a node's start is logged.
const slowStep = 3 * time.Second

// step does a step of the node's start, and tells who asks or waits what it is.
func (n *node[T]) step(what string, do func() error) error {
	n.doing.Store(what)
	slow := time.AfterFunc(slowStep, func() { n.log.Warn("this node is still starting: it "+what, zap.String("folder", n.cfg.Dir)) })
	defer slow.Stop()
	return do()
}

// Starting implements web.Node.
func (n *node[T]) Starting() string { return n.doing.Load().(string) }
