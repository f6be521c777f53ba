package ledger_test

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"weir/config"
	"weir/ledger"
)

// startPrivateLedger returns the ledger of a run with record-level privacy, and its first rounds.
func startPrivateLedger(t *testing.T, rules ledger.Rules, sizes []uint64, sets ...string) (*ledger.Ledger, []ledger.Assignment) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "run.yaml")
	text := "problem: {kind: program, command: [t]}\nclients: {count: 3}\nprivacy: {kind: sample, rounds: 100}\nstop: {versions: 1000}"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path, sets)
	if err != nil {
		t.Fatal(err)
	}
	l, err := ledger.New(cfg.UnderRules(rules).Ledger())
	if err != nil {
		t.Fatal(err)
	}
	for id, n := range sizes {
		l.Apply(ledger.Command{Kind: ledger.Register, Client: uint32(id), Samples: n})
	}
	return l, append([]ledger.Assignment{}, l.Apply(ledger.Command{Kind: ledger.Start}).Assign...)
}

// playRounds answers 60 rounds in their order, and ticks after each. It calls visit with every decision.
func playRounds(l *ledger.Ledger, rounds []ledger.Assignment, answer func(*ledger.Command), visit func(*ledger.Decision)) {
	for i := 0; i < 60 && i < len(rounds); i++ {
		r := rounds[i]
		c := ledger.Command{Kind: ledger.Admit, Time: int64(i+1) * 1e9, Client: r.Client, Seq: r.Seq, Base: r.Base, Norm: 1}
		answer(&c)
		for _, c := range []ledger.Command{c, {Kind: ledger.Tick, Time: c.Time}} {
			d := l.Apply(c)
			rounds = append(rounds, d.Assign...)
			visit(d)
		}
	}
}

// The large site loses every third round. Release 0.3.0 shows that the test can fail.
func TestNoPrivateUpdateWeighsMoreThanItsShare(t *testing.T) {
	for _, policy := range []string{
		"{kind: fedavg}", "{kind: fedbuff, size: 2}", "{kind: fedbuff, size: 2, weights: identical}", "{kind: fedasync}",
		"{kind: fedfix, window: 2s}", "{kind: fedfix, window: 2s, weights: unbiased}",
	} {
		for _, rules := range []ledger.Rules{ledger.NewestRules, ledger.RulesV4} {
			l, rounds := startPrivateLedger(t, rules, []uint64{20000, 600, 200}, "aggregate="+policy)
			maxRatio := 0.0
			playRounds(l, rounds, func(c *ledger.Command) {
				if c.Client == 0 && c.Seq%3 == 0 {
					c.Fault = ledger.NotFinite
				}
			}, func(d *ledger.Decision) {
				for i := 0; d.Commit != nil && i < len(d.Commit.Updates); i++ {
					u := d.Commit.Updates[i]
					maxRatio = max(maxRatio, d.Commit.Weight(u)/l.Share(u.Client))
				}
			})
			if rules == ledger.NewestRules && math.Abs(maxRatio-1) > 1e-9 || rules == ledger.RulesV4 && maxRatio < 1.2 {
				t.Errorf("%s, rules %d: an update weighs %g times its share", policy, rules, maxRatio)
			}
		}
	}
}

func TestSampledPrivateClientsStillTakeAWholeStep(t *testing.T) {
	l, rounds := startPrivateLedger(t, ledger.NewestRules, []uint64{500, 500, 500}, "clients.concurrency=1")
	playRounds(l, rounds, func(*ledger.Command) {}, func(d *ledger.Decision) {
		if d.Commit != nil && math.Abs(d.Commit.Weight(d.Commit.Updates[0])-1) > 1e-9 {
			t.Errorf("the weight is %g", d.Commit.Weight(d.Commit.Updates[0]))
		}
	})
	if l.Version() != 60 {
		t.Errorf("%d versions", l.Version())
	}
}

func TestTheNormBoundAllowsForPlannedNoiseOnly(t *testing.T) {
	for _, sizes := range [][]uint64{{5000, 3000, 200}, {200, 3000, 5000}, {200, 200, 20000}, {20000, 200, 200}} {
		for name, c := range map[string]struct {
			norm      func(client uint32, n float64) float64
			isRefused bool
		}{
			"only noise":     {func(_ uint32, n float64) float64 { return 1000 / n }, false},
			"only gradients": {func(uint32, float64) float64 { return 1 }, false},
			"a liar":         {func(client uint32, n float64) float64 { return math.Pow(1e4, float64(client/2)) * 1000 / n }, true},
		} {
			l, rounds := startPrivateLedger(t, ledger.NewestRules, sizes)
			setNorm := func(a *ledger.Command) { a.Norm = c.norm(a.Client, float64(sizes[a.Client])) }
			playRounds(l, rounds, setNorm, func(*ledger.Decision) {})
			if n := l.Counts().Refused; n > 0 != c.isRefused {
				t.Errorf("%v, %s: %d updates refused", sizes, name, n)
			}
		}
	}
}
