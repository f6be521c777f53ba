package coordinator

import (
	"context"
	"encoding/csv"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/problem"
	"weir/transport"
	"weir/worker"
)

// stamped is a problem that remembers when its clients worked.
type stamped struct {
	problem.Problem[float32]
	mu   *sync.Mutex
	work map[[2]int][2]float64 // by client and round: begin and end, in seconds
}

func (p stamped) Operator() problem.Operator[float32] { return p }

func (p stamped) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	began := time.Now()
	report, err := p.Problem.Operator().Work(ctx, r, x, delta)
	time.Sleep(time.Duration(rand.IntN(200)) * time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.work[[2]int{r.Client, int(r.Number)}] = [2]float64{float64(began.UnixNano()) / 1e9, float64(time.Now().UnixNano()) / 1e9}
	return report, err
}

// far is a connection on which messages take a while, in both directions.
type far struct{ transport.Conn }

func (c far) Publish(subject string, data []byte) error {
	time.Sleep(time.Duration(rand.IntN(60)) * time.Millisecond)
	return c.Conn.Publish(subject, data)
}

// The record has the duration of a client's work exactly, and its beginning within the interval
// that docs/record.md claims: there is one moment at which the run can have begun for all updates.
func TestStamps(t *testing.T) {
	for range seeds(1) {
		cfg := loadConfig(t, small, "stop.versions=50")
		opened, err := cfg.OpenProblem(t.Context(), problem.Machine{})
		if err != nil {
			t.Fatal(err)
		}
		p := stamped{opened.(problem.Problem[float32]), new(sync.Mutex), map[[2]int][2]float64{}}
		var rows [][]string
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 1)
			l.wire = func(_ string, c transport.Conn) transport.Conn { return far{c} }
			l.serve = func(ctx context.Context, c worker.Config) error {
				c.Emulate, c.Cores = false, len(c.Clients)
				return worker.Serve(ctx, c, problem.Problem[float32](p))
			}
			l.begin(map[string][]uint32{"worker-a": {0, 1, 2}, "worker-b": {3, 4, 5}})
			l.end()
			if rows, err = csv.NewReader(strings.NewReader(l.file(l.ids[0], "updates.csv"))).ReadAll(); err != nil {
				t.Fatal(err)
			}
		})
		earliest, latest := math.Inf(-1), math.Inf(1) // when the run began
		for _, row := range rows[1:] {
			v := map[string]float64{}
			for i, name := range rows[0] {
				v[name], _ = strconv.ParseFloat(row[i], 64) //nolint:errcheck // words are not read
			}
			real := p.work[[2]int{int(v["client"]), int(v["seq"])}]
			if took := real[1] - real[0]; math.Abs(v["finished"]-v["started"]-took) > 1e-6 {
				t.Errorf("client %v worked for %v, the record has %v", v["client"], took, v["finished"]-v["started"])
			}
			latest = min(latest, real[0]-v["started"])
			earliest = max(earliest, real[0]-v["started"]-(v["arrived"]-v["finished"]))
		}
		if len(rows) < 50 || earliest > latest+1e-6 {
			t.Errorf("%d updates; the run began after %v and before %v", len(rows), earliest, latest)
		}
	}
}
