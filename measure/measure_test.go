package measure

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/config"
	"weir/fleet"
	"weir/internal/suite"
	"weir/record"
	"weir/simulate"
)

// small is a run of a second's work on unequal machines.
const small = `
problem: {kind: learn, dataset: synthetic, model: {kind: logistic}, partition: {kind: dirichlet, alpha: 0.3}}
clients: {count: 12, concurrency: 5}
local: {batch: 16, epochs: 1}
stop: {versions: 40}
evaluate: {every: 2}
`

// load returns the config small with some changes.
func load(t *testing.T, sets ...string) config.Config {
	t.Helper()
	path := filepath.Join(t.TempDir(), "small.yaml")
	if err := os.WriteFile(path, []byte(small), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path, sets)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// simulated records a simulation of small.
func simulated(t *testing.T, sets ...string) *record.Loaded {
	t.Helper()
	cfg, dir := load(t, sets...), filepath.Join(t.TempDir(), "run")
	rows, err := record.Create(dir, cfg.YAML())
	if err != nil {
		t.Fatal(err)
	}
	result, err := simulate.Run(t.Context(), cfg, simulate.Options{Rows: rows})
	if err := errors.Join(err, rows.Finish(result.Summary, result.Model)); err != nil {
		t.Fatal(err)
	}
	run, err := record.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// calibrated writes the machines of runs to a file, and returns the setting that uses it.
func calibrated(t *testing.T, runs ...*record.Loaded) string {
	t.Helper()
	c, err := Calibrate(runs)
	if err != nil {
		t.Fatal(err)
	}
	return file(t, c.Machines)
}

func file(t *testing.T, m *fleet.Machines) string {
	t.Helper()
	text, err := m.MarshalYAML()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "measured.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return "clients.file=" + path
}

// order is what a policy decides about an update, and when.
type order struct {
	Client          int
	Seq, Base       uint64
	Version         uint64
	Staleness       uint64
	Assigned, Start float64
	Finish, Arrived float64
}

func orders(t *testing.T, run *record.Loaded) (all []order) {
	t.Helper()
	err := record.EachUpdate(run, func(u record.UpdateRow) {
		all = append(all, order{u.Client, u.Seq, u.Base, u.Version, uint64(u.Staleness), u.Assigned, u.Started, u.Finished, u.Arrived})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// A simulation on the machines of a recorded run, with its policy and seed, makes the same versions
// of the same updates at the same times.
func TestRecordedRunIsRepeated_Long(t *testing.T) {
	suite.Long(t)
	link := "clients.link={up: 1Mbit, down: 5Mbit, latency: 40ms}"
	for _, sets := range [][]string{
		{"aggregate.kind=fedbuff", "aggregate.size=3", link},
		{"aggregate.kind=fedavg", link},
		{"aggregate.kind=fedfix", link}, // whose window is the median of the cycles that the clients declare
		{"aggregate={kind: fedfix, window: 2s}", link, "compress={kind: topk, density: 0.05}"},
		{"aggregate={kind: fedbuff, memory: mean}"},
	} {
		recorded := simulated(t, sets...)
		for i, set := range sets {
			if set == link {
				sets[i] = "seed=1" // measured now
			}
		}
		again := simulated(t, append(sets, calibrated(t, recorded))...)
		if want := orders(t, recorded); len(want) < 40 {
			t.Errorf("%s: only %d updates", sets[0], len(want))
		} else if diff := cmp.Diff(want, orders(t, again)); diff != "" {
			t.Errorf("%s: -recorded +again\n%s", sets[0], diff)
		}
	}
}

// A client starts from the newest version at the time of its request. The record tells that time
// from the version.
func TestBaseOfTheRequest(t *testing.T) {
	machines := &fleet.Machines{Seed: 1}
	for i := range 12 {
		machines.Clients = append(machines.Clients, fleet.Machine{Rounds: []fleet.Times{{0.3, 0.1 + 0.07*float64(i), 0.1, 0.2}}})
	}
	sets := []string{"aggregate.kind=fedbuff", "aggregate.size=2", "clients.concurrency=12"}
	recorded := simulated(t, append(sets, file(t, machines))...)
	versions, newer := []float64{}, 0
	if err := recorded.EachVersion(func(v record.VersionRow) { versions = append(versions, v.Time) }); err != nil {
		t.Fatal(err)
	}
	for _, o := range orders(t, recorded) {
		if versions[o.Base] > o.Assigned {
			newer++
		}
	}
	if newer < 10 {
		t.Errorf("%d rounds start from a version that is newer than their assignment", newer)
	}
	if diff := cmp.Diff(orders(t, recorded), orders(t, simulated(t, append(sets, calibrated(t, recorded))...))); diff != "" {
		t.Errorf("-recorded +again\n%s", diff)
	}
}

// The bandwidth and the latency of the links are told apart where transfers differ in size.
func TestLinks(t *testing.T) {
	link := "clients.link={up: 1Mbit, down: 5Mbit, latency: 40ms}"
	dense := simulated(t, link)
	c, err := Calibrate([]*record.Loaded{
		dense,
		simulated(t, link, "compress={kind: topk, density: 0.05, down: {kind: topk, density: 0.05}}"),
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range c.Machines.Clients {
		typical := m.Typical()
		if near := func(got, want float64) bool { return math.Abs(got/want-1) < 1e-3 }; !near(float64(m.Up), 1e6) ||
			!near(float64(m.Down), 5e6) || !near(typical[0], 0.04) || !near(typical[2], 0.04) {
			t.Errorf("client %d: up %v, down %v, typical round %v, want 1Mbit, 5Mbit, 40ms before and after", i, m.Up, m.Down, typical)
		}
	}
	// One size says nothing of the bandwidth.
	if c, err = Calibrate([]*record.Loaded{dense}); err != nil {
		t.Fatal(err)
	}
	if m := c.Machines.Clients[0]; m.Up != 0 || c.Up.Least != c.Up.Most {
		t.Errorf("updates of %+v bytes show a bandwidth of %v", c.Up, m.Up)
	}
}

// Nothing of a client that is cut off arrives, fedavg continues without it when its lease ends, and
// calibration finds the outages in the record.
func TestOutages(t *testing.T) {
	machines := &fleet.Machines{Seed: 1}
	for range 12 {
		machines.Clients = append(machines.Clients, fleet.Machine{Rounds: []fleet.Times{{0.1, 0.5, 0.1, 0.1}}})
	}
	outages := [][2]float64{{5, 10}, {20, 35}}
	machines.Clients[3].Outages = outages
	recorded := simulated(t, "aggregate.kind=fedavg", "clients.concurrency=12", "stop.versions=50", file(t, machines))
	without := 0
	for _, o := range orders(t, recorded) {
		for _, cut := range outages {
			if o.Client == 3 && o.Arrived >= cut[0] && o.Arrived < cut[1] {
				t.Errorf("an update arrives after %v s, during an outage", o.Arrived)
			}
		}
		if o.Arrived > 30 && o.Arrived < 35 {
			without++
		}
	}
	if without == 0 {
		t.Error("the others wait for a client whose lease has ended")
	}
	c, err := Calibrate([]*record.Loaded{recorded})
	if err != nil {
		t.Fatal(err)
	}
	for i, m := range c.Machines.Clients {
		if i != 3 && len(m.Outages) > 0 {
			t.Errorf("client %d was never cut off, but has outages %v", i, m.Outages)
		}
	}
	found := c.Machines.Clients[3].Outages
	if len(found) != len(outages) {
		t.Fatalf("found the outages %v, want %v", found, outages)
	}
	for i, o := range found { // known to a round
		if math.Abs(o[0]-outages[i][0]) > 0.7 || math.Abs(o[1]-outages[i][1]) > 0.7 {
			t.Errorf("found the outage %v, want %v", o, outages[i])
		}
	}
}

// What cannot be compared is refused before anything is simulated, or after the first run.
func TestPredictRefusesEarly_Long(t *testing.T) {
	suite.Long(t)
	for want, sets := range map[string][]string{
		"short: has at most 4 evaluations, but a target needs 5: lower evaluate.every, or lengthen the run": {
			"evaluate.every=10",
		},
		"short: test_accuracy was evaluated less than five times in a run: lengthen it, or lower evaluate.every": {"stop={time: 4s}"},
	} {
		p := Predictor{Draws: 50, Progress: func(Candidate, int, simulate.Progress) {}}
		long := Candidate{Name: "long", Config: load(t, "evaluate.every=1")}
		if _, err := p.Predict(t.Context(), []Candidate{long, {Name: "short", Config: load(t, sets...)}}); err == nil ||
			err.Error() != want {
			t.Errorf("%q: %v, want %s", sets, err, want)
		}
	}
}
