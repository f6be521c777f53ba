package coordinator

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/transport"
)

// idle answers no task: its results never arrive.
type idle struct{ transport.Conn }

func (c idle) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if strings.Contains(subject, ".result.") {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return c.Conn.Request(ctx, subject, data)
}

// A worker that takes tasks and does none holds up neither the run's start nor its evaluations.
func TestTasksGoToAnotherWorker(t *testing.T) {
	cfg := loadConfig(t, small)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		l.wire = func(name string, c transport.Conn) transport.Conn {
			if name == "worker-1" {
				return idle{c}
			}
			return c
		}
		began := time.Now()
		l.begin(map[string][]uint32{"worker-1": {0, 1, 2}, "worker-2": {3, 4, 5}})
		l.end()
		if took := time.Since(began); took > 2*initialTaskTimeout {
			t.Errorf("the run took %v", took)
		}
		if s := l.summary("node-1"); s.Versions != 30 || s.Metrics["test_accuracy"].Best < 0.5 {
			t.Errorf("%+v", s)
		}
	})
}
