package report

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"

	"weir/internal/suite"
	"weir/record"
)

var quorumAdvicePattern = regexp.MustCompile(`(aggregate.quorum=\S+) commits (\S+) times .* but (\S+)% of the data`)

// measureLateData returns the fraction of a client's rounds that came late, averaged by the shares of the data.
func measureLateData(l *record.Loaded) (fraction float64) {
	rounds, committed := map[int]float64{}, map[int]float64{}
	for _, u := range l.Updates {
		if rounds[u.Client]++; u.Verdict == "admitted" {
			committed[u.Client]++
		}
	}
	for _, u := range l.Summary.Unfinished {
		if u.Assigned < l.Versions[len(l.Versions)-1].Time {
			rounds[u.Client]++
		}
	}
	for client, n := range rounds {
		fraction += l.Summary.Bias.Target[client] * (1 - committed[client]/n)
	}
	return fraction
}

// In random environments that provoke the advice, following it has the stated gain and price. It also
// reaches an accuracy sooner: nine tenths of the first run's best.
func TestQuorumHasItsGainAndPrice(t *testing.T) {
	wanted, provoked, sooner := suite.Repeats(2, 20), 0, 0
	for env := uint64(0); provoked < wanted; env++ {
		if env > uint64(20*wanted) {
			t.Fatal("too few environments get the advice")
		}
		r := rand.New(rand.NewPCG(suite.Seed(), env))
		clients := 4 + r.IntN(40)
		speed := []string{
			fmt.Sprintf("{kind: lognormal, sigma: %.2f}", 0.5+r.Float64()),
			fmt.Sprintf("{kind: two-class, slow: %.2f, factor: %d}", 0.05+0.2*r.Float64(), 3+r.IntN(20)),
		}[r.IntN(2)]
		sets := []string{
			fmt.Sprintf("clients={count: %d, concurrency: %d, speed: %s}", clients, min(clients, 3+r.IntN(clients)), speed),
			fmt.Sprintf("problem.partition.alpha=%.2f", 0.2+2*r.Float64()), fmt.Sprint("seed=", env), "aggregate.kind=fedavg",
			"stop.versions=80", "evaluate.every=4",
		}
		before := simulateWith(t, sets...)
		c, err := Compare([]*record.Loaded{before}, nil)
		must(t, err)
		m := quorumAdvicePattern.FindStringSubmatch(c.Runs[0].DescribeBottleneck())
		if m == nil {
			continue
		}
		provoked++
		after := simulateWith(t, append(sets, m[1])...)
		c, err = Compare([]*record.Loaded{before, after}, &Target{"test_accuracy", 0.9 * before.Summary.Metrics["test_accuracy"].Best})
		must(t, err)
		if a, b := c.Runs[0].TimeToTarget, c.Runs[1].TimeToTarget; a != nil && b != nil && b.Seconds < a.Seconds {
			sooner++
		}
		gain := c.Pools[1].Figures["updates_per_second"].Mean / c.Pools[0].Figures["updates_per_second"].Mean
		price := 100 * measureLateData(after)
		t.Logf("%s %s: gain %s, really %.2f; price %s, really %.1f", sets[0], m[1], m[2], gain, m[3], price)
		for i, measured := range []float64{gain, price} {
			stated, err := strconv.ParseFloat(m[2+i], 64)
			if must(t, err); !(max(stated/measured, measured/stated) <= 1.5) || gain <= 1 {
				t.Errorf("%q: stated %g, measured %g", sets, stated, measured)
			}
		}
	}
	if t.Logf("%d of %d reach the accuracy sooner", sooner, provoked); sooner < provoked*9/10 {
		t.Error("the advice gains too seldom")
	}
}
