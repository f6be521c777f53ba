package coordinator

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/protocol"
)

// A worker that resends all that an honest one may is never banned; one that sends much more is,
// and comes back.
func TestBudgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := rateLimiter{buckets: map[string]*tokenBucket{}}
		b.setClientCount("alice", 100)
		for range 60 { // a leader that is slow for two minutes
			for range 100 * protocol.MaxInFlight {
				if b.charge("alice", uselessMessageCost+compress.MaxFrame/frameBytesPerToken) {
					t.Fatal("an honest worker has spent its budget")
				}
			}
			time.Sleep(protocol.ResendAfter)
		}
		sent := 1
		for ; !b.charge("mallory", uselessMessageCost); sent++ {
			time.Sleep(time.Millisecond)
		}
		if !b.ban("mallory") || b.ban("mallory") || !b.isBanned("mallory") || b.isBanned("alice") || sent > 2*bucketBaseTokens {
			t.Errorf("barred after %d messages: %v, alice: %v", sent, b.isBanned("mallory"), b.isBanned("alice"))
		}
		time.Sleep(protocol.BarredFor)
		if b.isBanned("mallory") || b.charge("mallory", uselessMessageCost) {
			t.Error("it is barred for good")
		}
	})
}

// A worker gets every version, twice if it has to, and the same one again and again only later.
func TestDownloadsAreDelayedNotRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, model := rateLimiter{buckets: map[string]*tokenBucket{}}, 20<<20
		for version := range uint64(100) {
			for range 2 {
				if b.throttleDownload("alice", version, model, model) > 0 {
					t.Fatalf("version %d is refused", version)
				}
			}
		}
		began := time.Now()
		for range 20 { // restarts
			for wait := b.throttleDownload("alice", 99, model, model); wait > 0; wait = b.throttleDownload("alice", 99, model, model) {
				time.Sleep(wait)
			}
		}
		if took, want := time.Since(began), 20*time.Duration(model/redownloadBytesPerSecond)*time.Second; took != want {
			t.Errorf("20 more downloads took %v, want %v", took, want)
		}
	})
}

// However much some workers take, there is room for the next; and all of it comes back.
func TestBufferQuota(t *testing.T) {
	r := newBufferQuota(1 << 20)
	const size = 1 << 20
	var taken []*update
	for _, worker := range []string{"mallory", "mallet", "alice"} {
		n := 0
		for r.reserve(worker, size) {
			taken = append(taken, &update{worker: worker, reservedBytes: size})
			n++
		}
		if n < 30 {
			t.Errorf("%s has room for %d updates", worker, n)
		}
	}
	if r.reservedBytes > r.capacityBytes {
		t.Errorf("%d bytes taken of %d", r.reservedBytes, r.capacityBytes)
	}
	for _, u := range taken {
		r.release(u)
	}
	if r.reservedBytes != 0 || len(r.bytesByWorker) != 0 {
		t.Errorf("%d bytes are still taken by %v", r.reservedBytes, r.bytesByWorker)
	}
}

// Where workers name themselves, made-up names take a bounded amount of memory.
func TestBudgetsAreBounded(t *testing.T) {
	b := rateLimiter{buckets: map[string]*tokenBucket{}}
	for i := range maxRateLimitBuckets + 10 {
		b.charge(strconv.Itoa(i), uselessMessageCost)
	}
	if len(b.buckets) > maxRateLimitBuckets {
		t.Errorf("%d budgets are kept", len(b.buckets))
	}
}
