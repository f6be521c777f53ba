package coordinator

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
)

// stuck is a problem whose trainer hangs for one client, from some round on.
type stuck struct {
	problem.Problem[float32]
	client int
	from   *atomic.Uint64
}

func (p stuck) Operator() problem.Operator[float32] { return p }

func (p stuck) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	if r.Client == p.client && r.Number >= p.from.Load() {
		<-ctx.Done()
		return problem.Report{}, ctx.Err()
	}
	time.Sleep(500 * time.Millisecond)
	return p.Problem.Operator().Work(ctx, r, x, delta)
}

// A client whose round does not end is named within a minute, whether it had rounds before or none,
// and so is it that the others wait for it.
func TestHungClientIsNamed(t *testing.T) {
	for name, from := range map[string]uint64{"after some rounds": 5, "in its first round": 1} {
		t.Run(name, func(t *testing.T) {
			cfg := loadConfig(t, small, "clients.concurrency=0", "aggregate={kind: fedavg}", "evaluate.every=1000",
				"stop={versions: 0, time: 10h}")
			opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Test(t, func(t *testing.T) {
				p := stuck{opened.(problem.Problem[float32]), 2, new(atomic.Uint64)}
				p.from.Store(from)
				s := newAlarmLab(t, p, cfg)
				s.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
				time.Sleep(time.Minute)
				began, _ := s.alarms()
				if len(began) != 1 || !strings.HasPrefix(began[0], "client 2 on worker-a has been training for ") ||
					!strings.Contains(began[0], "; 5 other clients are waiting for it: check the machine of worker-a") {
					t.Errorf("named %q", began)
				}
				s.quit()
			})
		})
	}
}
