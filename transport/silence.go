package transport

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/protocol"
)

// A machine that loses power resets no connection: its packets just end. A slow link looks the same
// for a while, so a timeout alone would be either long or wrong. A server therefore counts as silent
// only if it has acknowledged and sent nothing, and then loses several races: another server accepts
// a new connection, and this one does not. If the process's own link is slow or down, no server wins.
const (
	silenceCheckInterval = 100 * time.Millisecond
	minSuspicionDelay    = 500 * time.Millisecond // plus two retransmission timeouts
	racesBeforeVerdict   = 3                      // a full queue drops single packets
	minRaceGrace         = 250 * time.Millisecond // how long after the winner the suspect may answer
	raceGraceInWinTimes  = 4
	silentServerPause    = 3 * time.Second // no connection is attempted for this long
)

// linkState is what the operating system knows of a TCP connection.
type linkState struct {
	isOpen       bool
	isWaiting    bool          // written bytes are unacknowledged
	quietFor     time.Duration // since the peer's last packet
	maxRoundTrip time.Duration // the smoothed round-trip time plus four deviations; timeouts do not raise it
}

// silenceDetector closes a process's connections to a server that has gone silent. A nil detector
// does nothing.
type silenceDetector struct {
	servers  []string                                       // the host:port of every server
	probe    func(ctx context.Context, address string) bool // reports whether a server accepts a connection
	log      *zap.Logger
	stretch  protocol.Stretch
	verdicts atomic.Uint64 // how often a server was found silent

	mu        sync.Mutex
	byAddress map[string]*watchedServer
}

// watchedServer has the connections to one server. A goroutine watches it while there are any.
type watchedServer struct {
	conns       []*pacedConn
	isWatched   bool
	silentUntil time.Time
}

// newSilenceDetector returns nil if there is no other server to go to.
func newSilenceDetector(cluster config.Cluster, log *zap.Logger) *silenceDetector {
	urls := cluster.NATSURLs()
	if len(urls) < 2 {
		return nil
	}
	prober := newDialer(cluster, nil)
	d := &silenceDetector{log: log, stretch: protocol.ChooseStretch(len(cluster.Workers)), byAddress: map[string]*watchedServer{}}
	d.probe = func(ctx context.Context, address string) bool { return prober.isReachable(ctx, "nats://"+address) }
	for _, url := range urls {
		d.servers = append(d.servers, url[max(strings.LastIndexAny(url, "/@")+1, 0):])
	}
	return d
}

// add watches a connection to the server at address, until the connection is closed.
func (d *silenceDetector) add(address string, conn *pacedConn) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.byAddress[address]
	if s == nil {
		s = &watchedServer{}
		d.byAddress[address] = s
	}
	if s.conns = append(s.conns, conn); !s.isWatched {
		s.isWatched = true
		go d.watchServer(address, s)
	}
}

// isSilent reports whether the server at address has recently been found silent.
func (d *silenceDetector) isSilent(address string) bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.byAddress[address]
	return s != nil && time.Now().Before(s.silentUntil)
}

// readLinks merges the states of a server's connections, and forgets those that are closed.
func (d *silenceDetector) readLinks(s *watchedServer) (all linkState) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.conns = slices.DeleteFunc(s.conns, func(c *pacedConn) bool {
		l := c.readLink()
		if l.isOpen {
			if !all.isOpen || l.quietFor < all.quietFor {
				all.quietFor = l.quietFor
			}
			all.isOpen, all.isWaiting, all.maxRoundTrip = true, all.isWaiting || l.isWaiting, max(all.maxRoundTrip, l.maxRoundTrip)
		}
		return !l.isOpen
	})
	return all
}

// keepWatching reports whether a server has connections, and otherwise marks it as unwatched.
func (d *silenceDetector) keepWatching(s *watchedServer) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.isWatched = len(s.conns) > 0
	return s.isWatched
}

func (d *silenceDetector) watchServer(address string, s *watchedServer) {
	for waitingSince := time.Now(); d.keepWatching(s); {
		time.Sleep(protocol.LengthenDuration(d.stretch, silenceCheckInterval))
		l := d.readLinks(s)
		if !l.isWaiting {
			waitingSince = time.Now()
		}
		if min(l.quietFor, time.Since(waitingSince)) < minSuspicionDelay+2*l.maxRoundTrip {
			continue
		}
		if d.confirmSilence(address, s) {
			d.abandonServer(address, s)
		}
		waitingSince = time.Now()
	}
}

// confirmSilence reports whether a server loses every race, and sends nothing meanwhile.
func (d *silenceDetector) confirmSilence(address string, s *watchedServer) bool {
	ctx, acquit := context.WithCancel(context.Background())
	defer acquit()
	began := time.Now()
	for range racesBeforeVerdict {
		go func() { // a late answer counts too
			if d.probe(ctx, address) {
				acquit()
			}
		}()
		took, hasWinner := d.probeOthers(ctx, address)
		if !hasWinner {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(max(minRaceGrace, raceGraceInWinTimes*took, d.readLinks(s).maxRoundTrip)):
		}
		if l := d.readLinks(s); !l.isWaiting || l.quietFor < time.Since(began) {
			return false
		}
	}
	return true
}

// probeOthers returns how long the fastest other server takes to accept a connection.
func (d *silenceDetector) probeOthers(ctx context.Context, suspect string) (took time.Duration, hasWinner bool) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	began, answers := time.Now(), make(chan bool, len(d.servers))
	for _, address := range d.servers {
		go func() { answers <- address != suspect && d.probe(ctx, address) }()
	}
	for range d.servers {
		if <-answers {
			return time.Since(began), true
		}
	}
	return 0, false
}

func (d *silenceDetector) abandonServer(address string, s *watchedServer) {
	d.log.Info("a server has gone silent; leaving it", zap.String("address", address))
	d.mu.Lock()
	defer d.mu.Unlock()
	s.silentUntil = time.Now().Add(silentServerPause)
	for _, c := range s.conns {
		c.Close()
	}
	d.verdicts.Add(1)
}

// CountSilentServers returns how often conn's process has left a silent server. What it had
// published there is lost.
func CountSilentServers(conn Conn) uint64 {
	if c, isNATS := conn.(*natsConn); isNATS && c.dialer.detector != nil {
		return c.dialer.detector.verdicts.Load()
	}
	return 0
}
