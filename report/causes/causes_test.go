package causes

import (
	"context"
	"math"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/suite"
	"weir/record"
	"weir/simulate"
)

// rows keeps a record in memory.
type rows struct {
	versions []record.VersionRow
	updates  []record.UpdateRow
}

func (r *rows) Version(v record.VersionRow) error { r.versions = append(r.versions, v); return nil }
func (r *rows) Update(u record.UpdateRow) error   { r.updates = append(r.updates, u); return nil }
func (r *rows) Rewind(versions, updates int) error {
	r.versions, r.updates = r.versions[:versions], r.updates[:updates]
	return nil
}

// simulated is the record of a simulated run of 30 clients without a problem.
func simulated(t *testing.T, sets ...string) *Analysis {
	t.Helper()
	cfg, err := config.New(append([]string{"problem={kind: none, dim: 1000}", "clients.count=30", "stop.versions=200"}, sets...)...)
	if err != nil {
		t.Fatal(err)
	}
	all := &rows{}
	if _, err := simulate.Run(context.Background(), cfg, simulate.Options{Rows: all}); err != nil {
		t.Fatal(err)
	}
	settings, err := config.Flatten(cfg.YAML())
	if err != nil {
		t.Fatal(err)
	}
	return Analyse(&record.Loaded{Commits: all.versions, Updates: all.updates, Settings: settings})
}

// policies are all ways to close a window, with few and with all clients active.
var policies = map[string][]string{
	"default":      {"clients.concurrency=10"},
	"memory":       {"clients.concurrency=10", "aggregate.kind=fedbuff", "aggregate.memory=mean"},
	"fedavg":       {"clients.concurrency=10", "aggregate.kind=fedavg"},
	"quorum":       {"clients.concurrency=10", "aggregate.kind=fedavg", "aggregate.quorum=0.6"},
	"fedbuff":      {"clients.concurrency=10", "aggregate.kind=fedbuff"},
	"fedbuff, all": {"clients.concurrency=0", "aggregate.kind=fedbuff"},
	"fedfix":       {"clients.concurrency=10", "aggregate.kind=fedfix"},
	"fedfix, all":  {"clients.concurrency=0", "aggregate.kind=fedfix"},
	"fedasync":     {"clients.concurrency=10", "aggregate.kind=fedasync"},
}

// A worked example of docs/staleness.md#waiting.
func TestWorkedExample(t *testing.T) {
	two := []string{"clients={count: 2, concurrency: 0, durations: [2, 5]}", "stop.versions=5"}
	async := simulated(t, append(two, "aggregate.kind=fedasync")...)
	if s := async.Shares(); s.Seconds != 8 || s.Clients[0].Client != 0 || s.Clients[0].Phases[Compute] != 1 {
		t.Errorf("fedasync waited for %+v", s)
	}
	if l := *async.LittlesLaw(); !near(l.Staleness, 0.6) || !near(l.InFlight, 1) || !near(l.Unfinished, 0.4) {
		t.Errorf("fedasync: %+v", l)
	}
	if s := simulated(t, append(two, "aggregate.kind=fedavg")...).Shares(); s.Seconds != 25 || s.Clients[0].Client != 1 ||
		s.Clients[0].Phases[Compute] != 1 {
		t.Errorf("fedavg waited for %+v", s)
	}
}

func near(a, b float64) bool { return math.Abs(a-b) < 1e-9 }

// In rounds, everybody waits for a slow client. Whoever it is, it is named.
func TestNamesTheSlowClient_Long(t *testing.T) {
	suite.Long(t)
	for slow := range 30 {
		durations := strings.Split(strings.Repeat("1 ", 30), " ")[:30]
		durations[slow] = "8"
		for _, sets := range [][]string{
			{"aggregate.kind=fedavg"},
			{"aggregate.kind=co2"},
			{"aggregate.kind=fedavg", "clients.concurrency=10"},
		} {
			s := simulated(t, append(sets, "clients.durations=["+strings.Join(durations, ",")+"]", "stop.versions=60")...).Shares()
			if c := s.Culprit; c.Phase != "compute" || c.Client == nil || *c.Client != slow || s.Clients[0].Client != slow {
				t.Errorf("%s: client %d is slow, named are %+v and client %d", sets, slow, c, s.Clients[0].Client)
			}
		}
	}
}

// Asynchronous policies wait for no slow client, so none is named.
func TestBlamesNobodyWhereNobodyIsWaitedFor(t *testing.T) {
	for _, name := range []string{"default", "memory", "fedbuff", "fedbuff, all", "fedfix", "fedfix, all", "fedasync"} {
		if c := simulated(t, policies[name]...).Shares().Culprit; c.Client != nil {
			t.Errorf("%s: client %d is named, for a share of %.2f", name, *c.Client, c.Share)
		}
	}
}

// A link that takes longer than the work is named under every policy, and no client.
func TestNamesTheSlowLink(t *testing.T) {
	for name, sets := range policies {
		for link, phase := range map[string]string{"up": "upload", "down": "download"} {
			for _, seed := range []string{"seed=1", "seed=2"} {
				s := simulated(t, append(sets, seed, "clients.speed={kind: lognormal, median: 1s, sigma: 0.5}",
					"clients.link."+link+"=2kbit")...).Shares()
				if c := s.Culprit; c.Phase != phase || c.Client != nil {
					t.Errorf("%s, %s: the link %s is slow, named is %+v of %v", name, seed, link, c, s.Phases)
				}
			}
		}
	}
}

// Without dropouts every client in flight is accounted for, under every policy.
func TestLittlesIdentity(t *testing.T) {
	more := map[string][]string{
		"too old": {"clients.concurrency=10", "aggregate.kind=fedasync", "staleness.max=8"},
		"refused": {"clients.concurrency=10", "aggregate.kind=fedbuff", "aggregate.max_norm=1x"},
	}
	for _, all := range []map[string][]string{policies, more} {
		for name, sets := range all {
			l := simulated(t, sets...).LittlesLaw()
			sum := l.Staleness + l.Late + l.Refused + l.Newer + l.Unfinished + l.Lost
			if !near(l.InFlight, sum) || !near(l.Lost, 0) || l.Newer != 0 {
				t.Errorf("%s: %+v", name, *l)
			}
			if name == "too old" && l.Late == 0 || name == "refused" && l.Refused == 0 {
				t.Errorf("%s: there is none: %+v", name, *l)
			}
			if concurrency := 9.; name == "fedasync" && !near(l.InFlight, concurrency) {
				t.Errorf("%s: %g in flight besides the client that has arrived, want %g", name, l.InFlight, concurrency)
			}
		}
	}
}

func TestLittlesIdentityFindsLostWork(t *testing.T) {
	for name, sets := range map[string][]string{
		"dropouts": {"clients.dropout=0.3", "clients.away=1s"},
		"cutoff":   {"staleness.cutoff=8"},
	} {
		l := simulated(t, append(sets, "clients.concurrency=10", "aggregate.kind=fedasync")...).LittlesLaw()
		if l.Lost < 0.1 || l.Lost > l.InFlight {
			t.Errorf("%s: %+v", name, *l)
		}
	}
}

// The phases of the critical path take all of the run's time, also where clocks close the windows.
func TestPathLastsAsLongAsTheRun(t *testing.T) {
	for name, sets := range policies {
		r := simulated(t, append(sets, "clients.link={up: 1Mbit, down: 1Mbit, latency: 40ms}")...)
		if got, want := r.Shares().Seconds, r.committedVersions[len(r.committedVersions)-1].Time; math.Abs(got-want) > 1e-6 {
			t.Errorf("%s: the path takes %g s, the run %g", name, got, want)
		}
	}
}
