package coordinator

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/compress"
	"weir/protocol"
	"weir/transport"
)

// A worker with valid keys can send anything at any rate. A plain rate limit would have to allow
// the rate of the fastest honest worker, and so would limit nobody. Messages that advance the run
// are therefore free, and only useless messages (junk, duplicates, and more heartbeats or downloads
// than an honest worker needs) are charged to a per-worker token bucket. A worker that empties its
// bucket is banned temporarily. The nodes ignore its messages and close its connections, because
// receiving a message is most of the cost.

// Token costs of useless messages, and the size of a worker's bucket. The bucket lets a worker
// resend the in-flight frames of all its clients every ResendAfter, with slack for some errors.
const (
	uselessMessageCost      = 1
	invalidMessageTokenCost = 10 // an invalid message can fail a round, which costs a log entry and a new assignment
	heartbeatTokenCost      = 10
	uselessBytesPerToken    = 4 << 10  // useless bytes that cost one token
	frameBytesPerToken      = 64 << 10 // frame bytes that cost one token; cheaper, because honest workers also resend frames

	redownloadBytesPerSecond = 4 << 20 // throttles a worker that repeatedly downloads the same version

	bucketBaseTokens                    = 1000
	bucketTokensPerClient               = 2 * protocol.MaxInFlight * (uselessMessageCost + compress.MaxFrame/frameBytesPerToken)
	bucketRefillTime      time.Duration = 2 * protocol.ResendAfter // time to refill an empty bucket

	// maxRateLimitBuckets bounds the number of buckets; exceeding it resets them all. That many
	// worker names occur only without keys, where a sender can evade the limit by inventing names
	// anyway.
	maxRateLimitBuckets = 100_000
)

// frameTokenCost returns the token cost of a useless frame of size bytes.
func frameTokenCost(size int) float64 { return uselessMessageCost + float64(size)/frameBytesPerToken }

// tokenBucket is one worker's token bucket, with its ban and download throttle.
type tokenBucket struct {
	clientCount    int // number of clients that the worker is known to host
	spentTokens    float64
	lastChargeTime time.Time // time of the last charge
	bannedUntil    time.Time // zero if the worker was never banned

	downloadVersion  uint64    // the newest version that the worker has downloaded
	downloadedBytes  int       // bytes downloaded of that version
	nextDownloadTime time.Time // earliest start of another download of that version
}

// rateLimiter holds a token bucket for each worker. It is safe for concurrent use.
type rateLimiter struct {
	cfg         *Config
	log         *zap.Logger
	counters    *counters
	announceBan func(worker string) // tells the other nodes

	mu      sync.Mutex
	buckets map[string]*tokenBucket
}

// bucketLocked returns a worker's bucket, creating it if necessary. The caller must hold b.mu.
func (b *rateLimiter) bucketLocked(worker string) *tokenBucket {
	k := b.buckets[worker]
	if k == nil {
		if len(b.buckets) == maxRateLimitBuckets {
			clear(b.buckets)
		}
		k = &tokenBucket{}
		b.buckets[worker] = k
	}
	return k
}

// isBanned reports whether a worker is currently banned.
func (b *rateLimiter) isBanned(worker string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	k := b.buckets[worker]
	return k != nil && !k.bannedUntil.IsZero() && time.Now().Before(k.bannedUntil)
}

// ban bans a worker for protocol.BarredFor, and reports whether the ban is new.
func (b *rateLimiter) ban(worker string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	k, now := b.bucketLocked(worker), time.Now()
	isNew := now.After(k.bannedUntil)
	k.spentTokens, k.bannedUntil = 0, now.Add(protocol.BarredFor)
	return isNew
}

// setClientCount sizes a worker's bucket for the number of clients that it hosts.
func (b *rateLimiter) setClientCount(worker string, clients int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bucketLocked(worker).clientCount = clients
}

// charge takes cost tokens from a worker's bucket, and reports whether the bucket is exhausted.
func (b *rateLimiter) charge(worker string, cost float64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	k, now := b.bucketLocked(worker), time.Now()
	capacity := float64(bucketBaseTokens + bucketTokensPerClient*k.clientCount)
	k.spentTokens = max(0, k.spentTokens-capacity*now.Sub(k.lastChargeTime).Seconds()/bucketRefillTime.Seconds()) + cost
	k.lastChargeTime = now
	return k.spentTokens > capacity
}

// throttleDownload records the start of a download, or returns how long the worker must wait first.
// For each version, twice the model size is unthrottled. A worker that needs more, after a restart
// or a broken connection, is delayed.
func (b *rateLimiter) throttleDownload(worker string, version uint64, bytes, modelBytes int) (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	k, now := b.bucketLocked(worker), time.Now()
	if k.downloadVersion < version { // a stripe may name an older version, which earns no new allowance
		k.downloadVersion, k.downloadedBytes = version, 0
	}
	if k.downloadedBytes+bytes > 2*modelBytes && now.Before(k.nextDownloadTime) {
		return k.nextDownloadTime.Sub(now)
	}
	k.downloadedBytes += bytes
	k.nextDownloadTime = now.Add(time.Duration(bytes) * time.Second / redownloadBytesPerSecond)
	return 0
}

// subscribe subscribes handle to a subject. It drops messages from banned workers, and
// requests whose reply subject does not belong to the sender.
func (b *rateLimiter) subscribe(subject, group string, handle func(transport.Message)) (transport.Subscription, error) {
	return b.cfg.Conn.Subscribe(subject, group, func(m transport.Message) {
		switch sender := m.Sender(); {
		case b.isBanned(sender):
			b.counters.countRejection("barred worker")
		case !m.HasValidReply():
			b.rejectMessage(sender, "answer to somebody else", invalidMessageTokenCost)
		default:
			handle(m)
		}
	})
}

// rejectMessage counts a rejected message and charges its sender.
func (b *rateLimiter) rejectMessage(sender, reason string, cost float64) {
	b.counters.countRejection(reason)
	b.chargeSender(sender, cost)
}

// chargeSender takes cost tokens from the sender's bucket. If that exhausts the bucket, all nodes
// ban the sender.
func (b *rateLimiter) chargeSender(sender string, cost float64) {
	if cost == 0 || !b.charge(sender, cost) || !b.ban(sender) {
		return
	}
	b.log.Warn("worker sent too many invalid or redundant messages; banning it temporarily", zap.String("worker", sender),
		zap.Duration("for", protocol.BarredFor))
	b.announceBan(sender)
	b.disconnectWorker(sender)
}

// handleBan applies a ban that another node has announced.
func (b *rateLimiter) handleBan(m transport.Message) {
	if worker := string(m.Data); b.ban(worker) {
		b.disconnectWorker(worker)
	}
}

func (b *rateLimiter) disconnectWorker(worker string) {
	if b.cfg.Bar != nil {
		b.cfg.Bar(worker, protocol.BarredFor)
	}
}
