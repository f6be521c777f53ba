package ledger

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"weir/aggregate"
	"weir/internal/suite"
	"weir/selection"
	"weir/staleness"
)

// A machine that plays a random but sensible history: what is assigned arrives some time, is lost,
// or comes twice.
type history struct {
	random  *rand.Rand
	now     int64
	pending []Assignment
}

func (h *history) next(l *Ledger) Command {
	h.now += int64(h.random.IntN(1000))
	c := Command{Time: h.now, Client: uint32(h.random.IntN(12)), Samples: 1 + uint64(h.random.IntN(50))}
	switch pick := h.random.IntN(20); {
	case pick == 0:
		c.Kind = Leave
	case pick <= 2:
		c.Kind = Register
	case pick <= 5 || len(h.pending) == 0:
		c.Kind = Tick
	default:
		c.Kind, c.Steps = Admit, 4
		at := h.random.IntN(len(h.pending))
		a := h.pending[at]
		if pick != 6 { // else it is sent again later
			h.pending = append(h.pending[:at], h.pending[at+1:]...)
		}
		c.Client, c.Seq, c.Base = a.Client, a.Seq, a.Base
		c.Loss, c.Norm = h.random.Float64(), h.random.Float64()
		c.RMS, c.Cosine = c.Loss, 2*h.random.Float64()-1
		if pick == 7 {
			c.RMS, c.Cosine = math.Inf(1), math.NaN()
		}
	}
	return c
}

// applyAndReport applies a command as a Machine does, for a model whose steps grow with every
// version.
func applyAndReport(l *Ledger, c Command) *Decision {
	d := l.Apply(c)
	if d.Commit != nil && l.Measures() {
		l.Moved(float64(l.Version()))
	}
	if l.AwaitsSelection() { // as a selection program that takes the first idle clients
		var q selection.Request
		var picks []selection.Pick
		l.FillSelectionRequest(&q)
		for id, isIdle := range q.Column(selection.IdleColumn) {
			if isIdle != 0 && len(picks) < q.Count {
				picks = append(picks, selection.Pick{Client: uint32(id), Score: 1})
			}
		}
		both := *d
		both.Cancel, both.Assign = slices.Clone(d.Cancel), l.Selected(q.Changes, picks, c.Time).Assign
		return &both
	}
	return d
}

func anyConfig(t *rapid.T) Config {
	return Config{
		Seed:        rapid.Uint64().Draw(t, "seed"),
		Concurrency: rapid.IntRange(1, 8).Draw(t, "concurrency"),
		Aggregate: aggregate.Config{
			Memory: aggregate.NoMemory{},
			Policy: rapid.SampledFrom([]aggregate.Policy{
				aggregate.FedAvg{Deadline: 4000},
				aggregate.FedAvg{Deadline: 9000, Quorum: 0.5, Grace: 700},
				aggregate.CO2{FedAvg: aggregate.FedAvg{Deadline: 4000}},
				aggregate.FedAsync{Alpha: .6},
				aggregate.FedBuff{Size: 3},
				aggregate.FedFix{Window: 5000},
				aggregate.FedFix{},
			}).Draw(t, "policy"),
			Weights: rapid.SampledFrom(aggregate.Weightings.All()).Draw(t, "weights"),
		},
		Staleness: staleness.Config{
			Rule: rapid.SampledFrom(staleness.Rules.All()).Draw(t, "staleness"), Max: 6,
			Cutoff: rapid.SampledFrom([]int{0, 1, 3}).Draw(t, "cutoff"),
		},
		Selection: anySelection(t),
	}
}

func anySelection(t *rapid.T) selection.Config {
	rules := append(selection.Rules.All(), selection.Oort{Penalty: 2, Blacklist: 3})
	return selection.Config{Rule: rapid.SampledFrom(rules).Draw(t, "selection")}
}

// A replica that starts from a snapshot decides like the one that took it, whatever happens next.
func TestReplicaFromSnapshotDecidesTheSame_Long(t *testing.T) {
	suite.Long(t)
	rapid.Check(t, func(t *rapid.T) {
		config := anyConfig(t)
		one, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		pace := rapid.SampledFrom([]int64{700, 0}).Draw(t, "pace") // nanoseconds; 0 is not known
		for i := range uint32(10) {
			one.Apply(Command{Kind: Register, Client: i, Samples: uint64(i + 1), Cycle: int64(i+1) * pace})
		}
		h := &history{random: rand.New(rand.NewPCG(config.Seed, 1))}
		h.pending = append(h.pending, applyAndReport(one, Command{Kind: Start}).Assign...)
		for range rapid.IntRange(0, 300).Draw(t, "before") {
			h.pending = append(h.pending, applyAndReport(one, h.next(one)).Assign...)
		}
		two, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		if err := two.Restore(one.AppendSnapshot(nil)); err != nil {
			t.Fatal(err)
		}
		for range 200 {
			c := h.next(one)
			a, b := applyAndReport(one, c), applyAndReport(two, c)
			if diff := cmp.Diff(a, b, cmpopts.EquateEmpty(), cmpopts.EquateNaNs()); diff != "" {
				t.Fatalf("%+v: -one +two:\n%s", c, diff)
			}
			h.pending = append(h.pending, a.Assign...)
		}
		if one.Digest() != two.Digest() {
			t.Fatal("the digests differ")
		}
	})
}

// Laws that hold whatever arrives in whatever order.
func TestLaws(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		config := anyConfig(t)
		l, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		pace := rapid.SampledFrom([]int64{700, 0}).Draw(t, "pace")
		for i := range uint32(10) {
			l.Apply(Command{Kind: Register, Client: i, Samples: uint64(i + 1), Cycle: int64(i+1) * pace})
		}
		h := &history{random: rand.New(rand.NewPCG(config.Seed, 2))}
		h.pending = append(h.pending, applyAndReport(l, Command{Kind: Start}).Assign...)
		type round struct {
			client uint32
			seq    uint64
		}
		committed, open := map[round]bool{}, map[round]uint64{}
		for _, a := range h.pending {
			open[round{a.Client, a.Seq}] = a.Base
		}
		var admits uint64
		for range 500 {
			c := h.next(l)
			version := l.Version()
			d := applyAndReport(l, c)
			if c.Kind == Admit {
				admits++
			}
			h.pending = append(h.pending, d.Assign...)
			for _, a := range d.Assign {
				if a.Base != l.Version() {
					t.Fatalf("assigned version %d, the newest is %d", a.Base, l.Version())
				}
				open[round{a.Client, a.Seq}] = a.Base
			}
			for _, a := range d.Cancel {
				if base, begun := open[round{a.Client, a.Seq}]; !begun || base != a.Base || committed[round{a.Client, a.Seq}] {
					t.Fatalf("cancelled %+v, which began from %d", a, base)
				}
				delete(open, round{a.Client, a.Seq})
			}
			for i := range l.clients {
				k := &l.clients[i]
				if base := open[round{uint32(i), k.seq}]; k.phase == training && l.stopReason == "" &&
					config.Staleness.CutOff(l.Version()-base) {
					t.Fatalf("client %d works from version %d, the newest is %d", i, base, l.Version())
				}
			}
			if d.Commit == nil {
				if l.Version() != version {
					t.Fatal("a version without a commit")
				}
				continue
			}
			if l.Version() != version+1 || d.Commit.Version != l.Version() || len(d.Commit.Updates) == 0 {
				t.Fatalf("commit %+v after version %d", d.Commit, version)
			}
			for _, e := range d.Commit.Updates {
				if committed[round{e.Client, e.Seq}] {
					t.Fatalf("update %d of client %d counted twice", e.Seq, e.Client)
				}
				committed[round{e.Client, e.Seq}] = true
				if _, counts := open[round{e.Client, e.Seq}]; !counts {
					t.Fatalf("update %d of client %d was cancelled", e.Seq, e.Client)
				}
				if !(e.Weight > 0) || math.IsInf(e.Weight, 0) {
					t.Fatalf("weight %v", e.Weight)
				}
			}
		}
		if l.activeClientCount > config.Concurrency || l.activeClientCount < 0 {
			t.Fatalf("%d clients at work in %d slots", l.activeClientCount, config.Concurrency)
		}
		n := l.Counts()
		if n.Admitted+n.Late+n.Duplicate+n.Refused != admits || n.Committed != uint64(len(committed)) {
			t.Fatalf("%+v does not account for %d arrivals, %d committed", n, admits, len(committed))
		}
		if achieved, target := l.Shares(); n.Committed > 0 {
			if tv := aggregate.TotalVariation(achieved, target); !(tv >= 0 && tv <= 1) {
				t.Fatalf("bias %v", tv)
			}
		}
	})
}

func TestDamagedSnapshotsAreRefused(t *testing.T) {
	config := Config{Concurrency: 1, Aggregate: aggregate.Config{
		Memory: aggregate.NoMemory{}, Policy: aggregate.FedAvg{},
		Weights: aggregate.Share{},
	}, Staleness: staleness.DefaultConfig(), Selection: selection.DefaultConfig()}
	l, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	l.Apply(Command{Kind: Register, Samples: 1})
	good := l.AppendSnapshot(nil)
	for cut := range len(good) {
		if err := must(New(config)).Restore(good[:cut]); err == nil {
			t.Fatalf("a snapshot cut to %d of %d bytes was taken", cut, len(good))
		}
	}
}

func TestCommandRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := Command{
			Kind: Kind(rapid.IntRange(1, int(Stop)).Draw(t, "kind")), Time: rapid.Int64().Draw(t, "time"),
			Client: rapid.Uint32().Draw(t, "client"), Samples: rapid.Uint64().Draw(t, "samples"), Cycle: rapid.Int64().Draw(t, "cycle"),
			Seq: rapid.Uint64().Draw(t, "seq"), Base: rapid.Uint64().Draw(t, "base"), Loss: rapid.Float64().Draw(t, "loss"),
			RMS: rapid.Float64().Draw(t, "rms"), Cosine: rapid.Float64().Draw(t, "cosine"),
			Norm: rapid.Float64().Draw(t, "norm"), Fault: Reason(rapid.IntRange(0, int(lastReason)).Draw(t, "fault")),
			Value: rapid.Float64().Draw(t, "value"), Why: rapid.StringN(0, 60, 255).Draw(t, "why"),
		}
		b := c.Append(nil)
		got, rest, err := DecodeCommand(append(b, 1, 2, 3))
		if err != nil || len(rest) != 3 || got != c {
			t.Fatalf("%+v came back as %+v, rest %d, %v", c, got, len(rest), err)
		}
		for cut := range len(b) {
			if _, _, err := DecodeCommand(b[:cut]); err == nil {
				t.Fatalf("a command cut to %d of %d bytes was taken", cut, len(b))
			}
		}
	})
}
