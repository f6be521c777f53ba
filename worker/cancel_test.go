package worker

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"weir/aggregate"
	"weir/config"
	"weir/problem"
	"weir/transport"
)

// withheld is a connection on which no update of client 1 arrives.
type withheld struct{ transport.Conn }

func (c withheld) Publish(subject string, data []byte) error {
	if strings.Contains(subject, "update.1.") {
		return nil
	}
	return c.Conn.Publish(subject, data)
}

// With a cutoff of 3 versions a client that is too slow is told to stop after three rounds of the
// other, in the middle of its work or while its update is on its way. It begins anew at once, from
// the newest version.
func TestCancelledWorkStops(t *testing.T) {
	set := func(c *config.Config) {
		c.Clients.Count, c.Clients.Concurrency, c.Aggregate.Policy = 2, 2, aggregate.FedAsync{Alpha: 1}
		c.Staleness.Cutoff = 3
	}
	for name, more := range map[string]time.Duration{"at work": time.Minute, "on its way": 0} {
		t.Run(name, func(t *testing.T) {
			inRun(t, set, func(t *testing.T, r *testCluster) {
				var mu sync.Mutex
				var from []uint64
				r.toy.takes, r.toy.more = time.Second, more
				r.toy.begins = func(r problem.Round) {
					mu.Lock()
					defer mu.Unlock()
					if r.Client == 1 {
						from = append(from, r.Version)
					}
				}
				if err := r.host(t.Context(), t, func(c *Config) { c.Conn = withheld{c.Conn} }); err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff([]uint64{0, 3, 6, 9}, from); diff != "" {
					t.Errorf("client 1 began from: -want +got\n%s", diff)
				}
			})
		})
	}
}
