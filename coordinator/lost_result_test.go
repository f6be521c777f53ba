package coordinator

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol"
	"weir/transport"
)

// resultLosingConn loses the result of its first evaluation, and then closes lost.
type resultLosingConn struct {
	transport.Conn
	hasLost atomic.Bool
	lost    chan struct{}
}

func (c *resultLosingConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if strings.Contains(subject, ".result.") {
		if r, err := protocol.DecodeResult(data); err == nil && r.Task.Evaluate > 0 && !c.hasLost.Swap(true) {
			close(c.lost)
			<-ctx.Done()
			return nil, ctx.Err()
		}
	}
	return c.Conn.Request(ctx, subject, data)
}

// A worker whose result is lost with its leader or its link evaluates again when the fault is over, and not after the
// request's timeout of 30 s.
func TestALostEvaluationDoesNotDelayTheEnd(t *testing.T) {
	cfg := loadConfig(t, "clients: {count: 2}\nstop: {time: 8s}")
	for name, injectFault := range map[string]func(*lab){
		"failover": func(l *lab) {
			leader, _ := l.awaitLeader("")
			l.kill(leader)
			delete(l.nodes, leader)
		},
		"outage": func(l *lab) {
			l.partition("worker")
			time.Sleep(4 * time.Second)
			l.heal()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, lost, began := newLab(t, cfg, 3), make(chan struct{}), time.Now()
				l.wire = func(_ string, c transport.Conn) transport.Conn { return &resultLosingConn{Conn: c, lost: lost} }
				l.begin(map[string][]uint32{"worker": {0, 1}})
				<-lost
				injectFault(l)
				l.end()
				if took := time.Since(began); took > 13*time.Second {
					t.Errorf("a run of 8s took %v", took)
				}
			})
		})
	}
}
