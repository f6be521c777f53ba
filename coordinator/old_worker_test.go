package coordinator

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"weir/protocol"
	"weir/transport"
)

// connWithoutRules removes the semantics version from heartbeats, as release 0.2.0 sends none.
type connWithoutRules struct{ transport.Conn }

func (c connWithoutRules) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if h := (protocol.Hello{}); protocol.Decode(data, &h) == nil && h.Rules > 0 {
		h.Rules = 0
		data = protocol.Encode(h)
	}
	return c.Conn.Request(ctx, subject, data)
}

// The nodes divide the updates of a worker of 0.2.0 by its EMA coefficient, 0.6. This worker only poses
// as one, and sends its first update in full, so the first step shows which divisor they took.
func TestNodesAllowForAnOldWorkersEMACoefficient(t *testing.T) {
	game := filepath.Join(t.TempDir(), "game.json")
	if err := os.WriteFile(game, []byte(`{"A": [[[1]], [[1]]], "c": [[6], [0]], "theta0": [0]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := loadConfig(t, `
clients: {durations: [1, 2]}
aggregate: {kind: fedbuff, size: 1, memory: mean}
stop: {versions: 1}
`, "problem={kind: quadratic, file: "+game+"}")
	firstStep := func(isOld bool) (step float64) {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, cfg, 3)
			if isOld {
				l.wire = func(_ string, c transport.Conn) transport.Conn { return connWithoutRules{c} }
			}
			l.begin(map[string][]uint32{"worker-a": {0, 1}})
			l.end()
			step = l.summary(l.ids[0]).Theta[0]
		})
		return step
	}
	if ratio := firstStep(true) / firstStep(false); !(math.Abs(ratio-1/.6) < 1e-9) {
		t.Errorf("the old worker's step is %v of today's, want 1 / 0.6", ratio)
	}
}
