package coordinator

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/config"
	"weir/internal/mask"
	"weir/internal/suite"
	"weir/keys"
	"weir/protocol"
	"weir/record"
	"weir/transport"
	"weir/transport/transporttest"
	"weir/worker"
)

const (
	oneGroup  = "problem: {kind: wards}\nclients: {count: 3}\naggregate: {secure: true}\nstop: {versions: 5}\n"
	twoGroups = "problem: {kind: wards}\nclients: {count: 6}\naggregate: {secure: true, groups: 2}\nstop: {versions: 40}\n"
)

// groupLab is a lab whose workers are sites with pinned groups. It records all that they send.
type groupLab struct {
	*lab
	policies map[string]*worker.SiteGroup

	mu     sync.Mutex
	frames []protocol.Frame
	hellos []protocol.Hello
}

func siteName(client uint32) string { return fmt.Sprint("site-", client) }

// newGroupLab pins the given groups of clients at their sites.
func newGroupLab(t *testing.T, cfg config.Config, nodes int, groups ...[]uint32) *groupLab {
	l := &groupLab{lab: newLab(t, cfg, nodes), policies: map[string]*worker.SiteGroup{}}
	for _, clients := range groups {
		var members []string
		for _, client := range clients {
			name := siteName(client)
			key, err := keys.EnsureMemberKey(filepath.Join(l.dir, name+".pem"), name, "")
			if err != nil {
				t.Fatal(err)
			}
			g := &worker.SiteGroup{Bundle: "bundle", Signer: filepath.Join(l.dir, name+".json")}
			signer, err := key.DeriveMaskSigner(g.Bundle)
			if err == nil {
				err = os.WriteFile(g.Signer, signer, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			l.policies[name], members = g, append(members, keys.Fingerprint(key.Leaf))
		}
		slices.Sort(members)
		for _, client := range clients {
			l.policies[siteName(client)].Members = members
		}
	}
	l.serve = func(ctx context.Context, c worker.Config) error {
		c.Rules.Group, c.Emulate = l.policies[c.Name], false
		return worker.Run(ctx, c)
	}
	l.wire = func(_ string, c transport.Conn) transport.Conn { return tappedConn{c, l} }
	return l
}

// tappedConn records a worker's frames and heartbeats.
type tappedConn struct {
	transport.Conn
	l *groupLab
}

func (c tappedConn) Publish(subject string, data []byte) error {
	if f, err := protocol.DecodeFrame(slices.Clone(data)); err == nil {
		c.l.mu.Lock()
		c.l.frames = append(c.l.frames, f)
		c.l.mu.Unlock()
	}
	return c.Conn.Publish(subject, data)
}

func (c tappedConn) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if h := (protocol.Hello{}); protocol.Decode(data, &h) == nil && h.Worker != "" {
		c.l.mu.Lock()
		c.l.hellos = append(c.l.hellos, h)
		c.l.mu.Unlock()
	}
	return c.Conn.Request(ctx, subject, data)
}

func (l *groupLab) startAll() {
	hosted := map[string][]uint32{}
	for client := range uint32(l.cfg.Clients.Count) {
		hosted[siteName(client)] = []uint32{client}
	}
	l.begin(hosted)
}

func (l *groupLab) finalModel() []float32 {
	l.t.Helper()
	m, err := record.ReadModel(filepath.Join(l.dir, l.ids[0], "run"))
	if err != nil {
		l.t.Fatal(err)
	}
	return m.X32
}

// checkFedAvg compares the final model with FedAvg of the first clients, written by hand.
func (l *groupLab) checkFedAvg(clients, versions int) {
	l.t.Helper()
	got := l.finalModel()
	for i, value := range got[:len(got)-1] {
		x, target, total := 0.0, 0.0, 0.0
		if i == len(got)-2 {
			x = 1
		}
		for client := range clients {
			target, total = target+float64(client+1)*wardTarget(client, i), total+float64(client+1)
		}
		for range versions {
			x -= (x - target/total) / 2
		}
		if math.Abs(float64(value)-x) > 1e-6 {
			l.t.Fatalf("value %d is %v, and %v by hand", i, value, x)
		}
	}
	if constant := got[len(got)-1]; constant != wardConstant {
		l.t.Errorf("the constant has become %v", constant)
	}
}

// Groups in synchronous rounds compute FedAvg, also if an update has several frames and messages are
// lost or repeated. No site's loss leaves it.
func TestGroupsEqualFedAvg(t *testing.T) {
	for name, c := range map[string]struct {
		cfg    config.Config
		groups [][]uint32
		faults transporttest.Faults
	}{
		"one group": {loadConfig(t, oneGroup), [][]uint32{{0, 1, 2}}, transporttest.Faults{}},
		"two groups": {
			loadConfig(t, twoGroups, "aggregate.kind=fedavg", "stop={rounds: 5, versions: 0}"),
			[][]uint32{{0, 3, 5}, {1, 2, 4}},
			transporttest.Faults{},
		},
		"bad network": {
			loadConfig(t, oneGroup, "problem.ward_dim=140000"),
			[][]uint32{{0, 1, 2}},
			transporttest.Faults{Latency: time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.03, Duplicate: 0.2},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newGroupLab(t, c.cfg, 1, c.groups...)
				if c.faults.Latency > 0 {
					l.net = transporttest.NewMemory(1, c.faults)
				}
				l.startAll()
				l.end()
				l.checkFedAvg(c.cfg.Clients.Count, 5)
				if s := l.summary(l.ids[0]); s.Updates.Committed != uint64(5*len(c.groups)) || s.Updates.Refused > 0 {
					t.Errorf("%+v", s.Updates)
				}
				if b := l.summary(l.ids[0]).Bias; b.TotalVariation > 1e-9 || math.Abs(b.Share[2]-3*b.Share[0]) > 1e-9 || b.Share[0] == 0 {
					t.Errorf("the record does not have the sites' shares: %+v", b)
				}
				for _, f := range l.frames {
					if !compress.IsMasked(f.Bytes) || f.Report != nil && (f.Report.Loss != 0 || f.Report.Norm != 0) {
						t.Fatalf("a site has sent a plain frame, or the report %+v", f.Report)
					}
				}
			})
		})
	}
}

// findCanary reports whether b has the canary's signs at any offset: as floats, or as words of the
// fixed-point encoding.
func findCanary(b []byte) bool {
	const n = 48 // random bytes match with probability 2^-47 at each offset
	for _, width := range []int{4, mask.WordBytes} {
		for at := 0; at+n*width <= len(b); at++ {
			agreeing := 0
			for i := range n {
				if isNegative := b[at+(i+1)*width-1] >= 0x80; isNegative == (canaryValue(i) < 0) {
					agreeing++
				}
				if agreeing != 0 && agreeing != i+1 {
					break
				}
			}
			if agreeing == n || agreeing == 0 {
				return true
			}
		}
	}
	return false
}

// Two members add opposite canaries. No message and no server's file has them, unless the run is
// unmasked. The sites' own folders have only masked updates too.
func TestCanariesStayAtTheirSites(t *testing.T) {
	for _, secure := range []bool{true, false} {
		cfg := loadConfig(t, oneGroup, "problem.canary=true", "aggregate.kind=fedavg", "aggregate.max_norm=0",
			fmt.Sprint("aggregate.secure=", secure))
		synctest.Test(t, func(t *testing.T) {
			l := newGroupLab(t, cfg, 3, []uint32{0, 1, 2})
			if !secure {
				clear(l.policies)
			}
			l.startAll()
			l.end()
			inMessages := slices.ContainsFunc(l.frames, func(f protocol.Frame) bool { return findCanary(f.Bytes) })
			inFiles := map[bool]bool{} // by whether the file is a node's
			err := filepath.WalkDir(l.dir, func(path string, e fs.DirEntry, err error) error {
				if err != nil || e.IsDir() {
					return err
				}
				b, err := os.ReadFile(path)
				isNode := strings.Contains(path, "node-")
				inFiles[isNode] = inFiles[isNode] || findCanary(bytes.TrimRight(b, "\x00"))
				return err
			})
			if err != nil || inMessages == secure || inFiles[true] == secure || secure && inFiles[false] {
				t.Errorf("secure %v: canary in messages %v, in the nodes' files %v, in the sites' %v: %v",
					secure, inMessages, inFiles[true], inFiles[false], err)
			}
		})
	}
}

// A site with a group sends no frame to a leader whose run is unmasked, whether the site's own config
// names the key, leaves it to the leader, or is the leader's.
func TestAnUnmaskedRunGetsNoFrame(t *testing.T) {
	const plain = "problem: {kind: wards}\nclients: {count: 3}\naggregate: {kind: fedavg}\nstop: {versions: 5}\n"
	for name, own := range map[string]config.Config{"secure": loadConfig(t, oneGroup), "plain": loadConfig(t, plain)} {
		t.Run(name, func(t *testing.T) {
			cfg := loadConfig(t, plain)
			synctest.Test(t, func(t *testing.T) {
				l := newGroupLab(t, cfg, 1, []uint32{0, 1, 2})
				serve := l.serve
				l.serve = func(ctx context.Context, c worker.Config) error {
					c.Run = own
					return serve(ctx, c)
				}
				l.startAll()
				for name, p := range l.workers {
					if err := <-p.done; err == nil || !strings.Contains(err.Error(), "aggregate.secure") {
						t.Errorf("%s: %v", name, err)
					}
				}
				if l.kill(l.ids[0]); len(l.frames) > 0 {
					t.Errorf("the sites have sent %d frames", len(l.frames))
				}
			})
		})
	}
}

// countGroupFrames returns how many frames the given clients have sent so far.
func (l *groupLab) countGroupFrames(clients ...uint32) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.frames {
		if len(f.Bytes) >= compress.HeaderSize && slices.Contains(clients, binary.LittleEndian.Uint32(f.Bytes[8:])) {
			n++
		}
	}
	return n
}

// While a member is away, the other group makes versions and the member's group sends nothing. The
// group continues when the member returns, whether or not that member stands for the group.
func TestAGroupWaitsForItsMember(t *testing.T) {
	cfg := loadConfig(t, twoGroups, "stop={time: 32s, versions: 0}")
	for _, away := range []uint32{1, 5} {
		if !suite.ShouldRun(t, away == 5) {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			l := newGroupLab(t, cfg, 1, []uint32{0, 2, 4}, []uint32{1, 3, 5})
			l.startAll()
			time.Sleep(4 * time.Second)
			l.kill(siteName(away))
			time.Sleep(protocol.Lease + time.Second)
			waiting, working := l.countGroupFrames(1, 3, 5), l.countGroupFrames(0, 2, 4)
			time.Sleep(protocol.Lease / 2)
			if waiting == 0 || l.countGroupFrames(1, 3, 5) != waiting || l.countGroupFrames(0, 2, 4) < working+20 {
				t.Errorf("frames: %d then %d of the incomplete group, %d then %d of the other",
					waiting, l.countGroupFrames(1, 3, 5), working, l.countGroupFrames(0, 2, 4))
			}
			l.heal()
			l.startWorker(siteName(away), away)
			l.end()
			if s := l.summary(l.ids[0]); l.countGroupFrames(1, 3, 5) < waiting+30 || s.Updates.Refused > 0 {
				t.Errorf("%d frames after the return, %+v", l.countGroupFrames(1, 3, 5)-waiting, s.Updates)
			}
		})
	}
}

func TestAGroupWaitsForItsMember_Long(t *testing.T) {
	suite.Long(t)
	TestAGroupWaitsForItsMember(t)
}

// A member on a slow link trains from its group's base, although the other group has made newer
// versions since: no round is void.
func TestMembersTrainFromOneBase(t *testing.T) {
	checkOneBase(t, false)
	checkOneBase(t, true)
}

func checkOneBase(t *testing.T, spills bool) {
	cfg := loadConfig(t, twoGroups, "compress.down.kind=quant", "problem.ward_dim=2000", "stop.versions=24")
	synctest.Test(t, func(t *testing.T) {
		l := newGroupLab(t, cfg, 1, []uint32{0, 1, 2}, []uint32{3, 4, 5})
		l.tune = func(c *Config) { c.alwaysSpill = spills }
		l.wire = func(name string, c transport.Conn) transport.Conn {
			if name == siteName(4) {
				c = slowDownloads{c}
			}
			return tappedConn{c, l}
		}
		l.startAll()
		l.end()
		var last uint64
		for _, h := range l.hellos {
			if h.HasOffer() && h.Group.Client == 4 {
				last = max(last, h.Group.Offer.Seq)
			}
		}
		if sent := l.countGroupFrames(4); sent < 3 || uint64(sent)+1 < last {
			t.Errorf("the slow member has masked %d updates in %d rounds", sent, last)
		}
	})
}

// slowDownloads delays a worker's requests for the newest version.
type slowDownloads struct{ transport.Conn }

func (c slowDownloads) Request(ctx context.Context, subject string, data []byte) ([]byte, error) {
	if bytes.Contains(data, []byte("AtLeast")) {
		time.Sleep(600 * time.Millisecond)
	}
	return c.Conn.Request(ctx, subject, data)
}

// A run whose groups cannot work ends, and says why.
func TestGroupsThatCannotWorkEndTheRun(t *testing.T) {
	for want, c := range map[string]struct {
		cfg    config.Config
		groups [][]uint32
	}{
		"has 4 members, and 3 of the run's sites": {loadConfig(t, oneGroup), [][]uint32{{0, 1, 2, 3}}},
		"diverged":               {loadConfig(t, oneGroup, "problem.diverged=true"), [][]uint32{{0, 1, 2}}},
		"set aggregate.groups=2": {loadConfig(t, twoGroups, "aggregate.groups=1"), [][]uint32{{0, 1, 2}, {3, 4, 5}}},
		"site-1: secure aggregation refused the round": {loadConfig(t, oneGroup, "problem.broken=2"), [][]uint32{{0, 1, 2}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newGroupLab(t, c.cfg, 1, c.groups...)
			l.startAll()
			l.end()
			s := l.summary(l.ids[0])
			if !strings.Contains(s.StoppedBy+s.Error, want) || s.Versions > 0 || l.countGroupFrames(0, 1, 2, 3, 4, 5) > 0 {
				t.Errorf("%d versions and the error %q, want none and %q", s.Versions, s.Error, want)
			}
		})
	}
}

// checkKeysAreUsedOnce checks that no key is offered for two rounds, and that no list of keys
// accompanies two different payloads of a member. It returns the number of repeated frames.
func (l *groupLab) checkKeysAreUsedOnce() (repeated int) {
	l.t.Helper()
	offered := map[string]string{}
	for _, h := range l.hellos {
		if !h.HasOffer() {
			continue
		}
		o := h.Group.Offer
		use := fmt.Sprint(h.Process, o.Seq, o.Base)
		if before, seen := offered[string(o.Offer.Key)]; seen && before != use {
			l.t.Errorf("%s has offered one key as %s and as %s", h.Worker, before, use)
		}
		offered[string(o.Offer.Key)] = use
	}
	payloads := map[string][sha256.Size]byte{}
	for _, f := range l.frames {
		if len(f.Bytes) == 0 {
			continue
		}
		masks := fmt.Sprintf("%x%x%x", f.Bytes[8:12], f.Bytes[32:36], f.Bytes[compress.HeaderSize:][:sha256.Size]) // client, fragment, list
		before, seen := payloads[masks]
		if payloads[masks] = sha256.Sum256(f.Bytes); seen && before != payloads[masks] {
			l.t.Errorf("two payloads have the masks %s", masks)
		}
		if seen {
			repeated++
		}
	}
	return repeated
}

// injectFault kills a node or a site, and starts it again: at once, after its lease, or from an older
// copy of its folder.
func (l *groupLab) injectFault(random *rand.Rand) {
	if random.IntN(4) == 0 {
		id := l.leader()
		l.kill(id)
		l.startNode(id)
		return
	}
	client := random.Uint32N(uint32(l.cfg.Clients.Count))
	name := siteName(client)
	path := filepath.Join(l.dir, name, fmt.Sprintf("client-%d.state", client))
	backup, err := os.ReadFile(path)
	time.Sleep(time.Duration(random.IntN(900)) * time.Millisecond)
	l.kill(name)
	switch fault := random.IntN(8); {
	case fault == 0:
		time.Sleep(protocol.Lease + time.Second)
	case fault < 4 && err == nil:
		if err := os.WriteFile(path, backup, 0o600); err != nil {
			l.t.Fatal(err)
		}
	}
	l.heal()
	l.startWorker(name, client)
}

// Under kills, failovers and restored folders, a key masks one update, the replicas agree, and no
// sum is left with a mask in it.
func TestGroupsUnderFaults(t *testing.T) {
	for seed := range uint64(suite.Repeats(4, 10)) {
		if !suite.ShouldRun(t, seed == 1) {
			continue
		}
		text, groups := twoGroups, [][]uint32{{0, 2, 4}, {1, 3, 5}}
		if seed%2 == 1 {
			text, groups = oneGroup, [][]uint32{{0, 1, 2}}
		}
		cfg := loadConfig(t, text, "problem.noisy=true", "aggregate.max_norm=0", "stop={time: 10m, versions: 0}")
		synctest.Test(t, func(t *testing.T) {
			l, random := newGroupLab(t, cfg, 3, groups...), rand.New(rand.NewPCG(seed, 0))
			l.net = transporttest.NewMemory(seed, transporttest.Faults{Latency: 30 * time.Millisecond, Jitter: 60 * time.Millisecond})
			l.startAll()
			const faults = 25
			for range faults {
				time.Sleep(time.Duration(500+random.IntN(2500)) * time.Millisecond)
				l.injectFault(random)
			}
			time.Sleep(protocol.Lease)
			var before []int
			for _, g := range groups {
				before = append(before, l.countGroupFrames(g...))
			}
			time.Sleep(protocol.Lease / 2)
			for i, g := range groups {
				if l.countGroupFrames(g...) < before[i]+6 {
					t.Errorf("seed %d: group %v is stuck after the faults", seed, g)
				}
			}
			if refusal := l.sendControl(protocol.Control{Name: cfg.Name, Stop: "test"}); refusal != "" {
				t.Fatal(refusal)
			}
			l.end()
			l.agreedDigest()
			s, x := l.summary(l.ids[0]), l.finalModel()
			t.Logf("seed %d: %d versions, %d repeated frames", seed, s.Versions, l.checkKeysAreUsedOnce())
			if low, high := slices.Min(x[:len(x)-1]), slices.Max(x); s.Updates.Refused > 0 || low < -1 || high > 3 {
				t.Errorf("seed %d: %+v, and values from %v to %v", seed, s.Updates, low, high)
			}
		})
	}
}

func TestGroupsUnderFaults_Long(t *testing.T) {
	suite.Long(t)
	TestGroupsUnderFaults(t)
}
