package coordinator

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"

	"weir/transport"
)

// newTestRateLimiter returns a limiter on an outbox, and the list of the bans that it announces.
func newTestRateLimiter() (*rateLimiter, *[]string) {
	var announced []string
	return &rateLimiter{
		cfg: &Config{Conn: &outbox{}}, log: zap.NewNop(), counters: newCounters(), buckets: map[string]*tokenBucket{},
		announceBan: func(worker string) { announced = append(announced, worker) },
	}, &announced
}

// A sender that empties its bucket is banned once, on every node, and its messages are dropped.
func TestRateLimiterBansASenderThatEmptiesItsBucket(t *testing.T) {
	b, announced := newTestRateLimiter()
	var disconnected, handled []string
	b.cfg.Bar = func(worker string, _ time.Duration) { disconnected = append(disconnected, worker) }
	if _, err := b.subscribe("", "", func(m transport.Message) { handled = append(handled, m.Sender()) }); err != nil {
		t.Fatal(err)
	}
	b.rejectMessage("honest", "malformed", invalidMessageTokenCost)
	b.rejectMessage("noisy", "malformed", 2*bucketBaseTokens)
	b.rejectMessage("noisy", "malformed", 2*bucketBaseTokens)
	b.handleBan(transport.Message{Data: []byte("elsewhere")})
	for _, sender := range []string{"honest", "noisy", "elsewhere"} {
		b.cfg.Conn.(*outbox).handle(transport.Message{Subject: transport.NewSubjects("run").WithRun("1a").WithSender(sender).Hello()})
	}
	if got := fmt.Sprint(*announced, disconnected, handled); got != "[noisy] [noisy elsewhere] [honest]" {
		t.Errorf("announced, disconnected and handled: %s", got)
	}
	if got := b.counters.rejectionCounts(); got["malformed"] != 3 || got["barred worker"] != 2 {
		t.Errorf("rejections: %v", got)
	}
}
