package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"weir/aggregate"
	"weir/config"
	"weir/internal/ending"
	"weir/ledger"
	"weir/record"
	"weir/report/chart"
)

const (
	// minAdvisedGain is the factor by which a quorum must raise the rate of committed updates.
	minAdvisedGain = 1.25
	// minTimedClients is the fraction of the clients whose times a replay needs.
	minTimedClients = 0.9
)

// adviseQuorum returns a lower quorum with its gain and its price, from a replay of the run's times. It
// returns "" if the quorum gains little, or if the times alone do not decide the run's schedule.
func (l loadedRun) adviseQuorum() string {
	cfg, err := config.ParseStored(l.Config)
	if err != nil || !HasBias(l.Loaded) || l.TrainsDuringTransfers() || cfg.Selection.UsesProgram() || cfg.Compress.Mean() ||
		!slices.Contains([]string{"random", "size", "all"}, l.Setting("selection.kind")) || l.Summary.Updates.Dropouts > 0 {
		return ""
	}
	policy, isFedAvg := cfg.Aggregate.Policy.(aggregate.FedAvg)
	quorum := aggregate.QuorumWithoutOne(cfg.InFlight())
	set, times := fmt.Sprint("aggregate.quorum=", quorum), l.collectRoundTimes()
	if !isFedAvg || policy != (aggregate.FedAvg{}) || times == nil || !cfg.Accepts(set) {
		return ""
	}
	rules := cfg.Ledger()
	rules.Stop = ledger.Bounds{Versions: l.Summary.Versions}
	if l.Summary.StoppedBy == ending.Time {
		rules.Stop = ledger.Bounds{Time: int64(cfg.Stop.Time)}
	}
	before, _ := replayRounds(rules, times, l.Summary.Bias.Target)
	rules.Aggregate.Policy = aggregate.FedAvg{Quorum: quorum}
	after, lateData := replayRounds(rules, times, l.Summary.Bias.Target)
	if !(after/before >= minAdvisedGain) {
		return ""
	}
	return fmt.Sprintf("%s commits %.1f times as many updates a second on the recorded times, but %s of the data would miss its round",
		set, after/before, chart.Percent(lateData))
}

// collectRoundTimes returns each client's nanoseconds from assignment to arrival, or nil if too few clients have any.
func (l loadedRun) collectRoundTimes() [][]int64 {
	times := make([][]int64, len(l.Summary.Bias.Target))
	var all []int64
	for _, u := range l.Updates {
		if u.Version > 0 && u.Client >= 0 && u.Client < len(times) {
			all = append(all, max(1, int64(math.Round(1e9*(u.Arrived-u.Assigned)))))
			times[u.Client] = append(times[u.Client], all[len(all)-1])
		}
	}
	timed := len(times)
	for i := range times {
		if times[i] == nil && all != nil {
			times[i], timed = all[i%len(all):][:1], timed-1
		}
	}
	if all == nil || float64(timed) < minTimedClients*float64(len(times)) {
		return nil
	}
	return times
}

// replayRounds lets a ledger schedule rounds of the recorded durations. It returns the committed updates
// a second, and the fraction of a client's rounds that miss their version, averaged by the shares of the data.
func replayRounds(rules ledger.Config, times [][]int64, dataShares []float64) (rate, lateData float64) {
	l, err := ledger.New(rules)
	if err != nil {
		return math.NaN(), 0
	}
	for i, share := range dataShares {
		l.Apply(ledger.Command{Kind: ledger.Register, Client: uint32(i), Samples: 1 + uint64(share*1e9)})
	}
	var arrivals []ledger.Command // sorted by time
	rounds, late := make([]float64, len(times)), make([]float64, len(times))
	c := ledger.Command{Kind: ledger.Start}
	for range record.KeptUpdates {
		d := l.Apply(c)
		if d.Verdict == ledger.Late {
			late[c.Client]++
		}
		for _, a := range d.Assign {
			at := c.Time + times[a.Client][int(rounds[a.Client])%len(times[a.Client])]
			rounds[a.Client]++
			i, _ := slices.BinarySearchFunc(arrivals, at+1, func(c ledger.Command, at int64) int { return cmp.Compare(c.Time, at) })
			arrivals = slices.Insert(arrivals, i,
				ledger.Command{Kind: ledger.Admit, Time: at, Client: a.Client, Seq: a.Seq, Base: a.Base, Samples: 1, Norm: 1})
		}
		if d.Stopped != "" || len(arrivals) == 0 {
			break
		}
		if due := l.Due(); due < arrivals[0].Time {
			c = ledger.Command{Kind: ledger.Tick, Time: due}
		} else {
			c, arrivals = arrivals[0], arrivals[1:]
		}
	}
	for _, unfinished := range arrivals {
		if unfinished.Base < l.Version() {
			late[unfinished.Client]++
		}
	}
	for i, share := range dataShares {
		lateData += share * late[i] / max(1, rounds[i])
	}
	return 1e9 * float64(l.Counts().Committed) / float64(c.Time), lateData
}
