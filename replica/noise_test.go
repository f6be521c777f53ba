package replica

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/privacy"
	"weir/problem/none"
)

// privateRun writes and applies the log of a run with client-level privacy, as a leader would.
type privateRun struct {
	*State[float32]
	t   testing.TB
	log [][]byte
}

func privateConfig(t testing.TB, sets ...string) config.Config {
	t.Helper()
	c, err := config.New(append([]string{
		"privacy={kind: client, epsilon: 2, delta: 1e-5, clip: 0.25}", "clients={count: 8, concurrency: 8}",
		"aggregate={size: 2, separation: 3}", "stop.versions=6",
	}, sets...)...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newPrivateState(t testing.TB, c config.Config) *State[float32] {
	t.Helper()
	s, err := New[float32](c, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.AllowResume()
	return s
}

// startPrivateRun returns a run whose clients have their first rounds.
func startPrivateRun(t testing.TB, c config.Config, dim int) *privateRun {
	t.Helper()
	r := &privateRun{State: newPrivateState(t, c), t: t}
	target, _ := c.NoiseTarget(dim)
	plan, planErr := privacy.PlanNoise(target)
	opening, err := Opening(none.New(c.Clients.Count, dim))
	if err = errors.Join(planErr, err); err != nil {
		t.Fatal(err)
	}
	r.add(r.Identity(), NoiseKey{privacy.SimulationKey(1)}, NoisePlan(plan))
	r.add(opening...)
	for i := range uint32(c.Clients.Count) {
		r.add(Command{Kind: ledger.Register, Client: i, Samples: 1})
	}
	r.add(Command{Kind: ledger.Start})
	return r
}

func (r *privateRun) add(entries ...Entry) (last Effect) {
	r.t.Helper()
	for _, e := range entries {
		var err error
		r.log = append(r.log, e.Append(nil))
		if last, err = r.Apply(r.log[len(r.log)-1]); err != nil {
			r.t.Fatal(err)
		}
	}
	return last
}

// send adds the update of a client's current round.
func (r *privateRun) send(client uint32, update []float32) Effect {
	r.t.Helper()
	id := compress.ID{Client: client, Seq: r.Ledger.Standing(client).Seq, Base: r.Clients[client].Base}
	frames, _, err := r.Model.Codec().NewEncoder().Encode(nil, id, nil, update)
	if err != nil {
		r.t.Fatal(err)
	}
	command := ledger.Command{Kind: ledger.Admit, Time: r.Time + 1, Client: client, Seq: id.Seq, Base: id.Base, Loss: math.NaN()}
	return r.add(&Admission{Command: command, Frame: frames})
}

// firstAwaitedClient returns the lowest client that has a round.
func (r *privateRun) firstAwaitedClient() (client uint32) {
	for !r.Ledger.Standing(client).Awaited {
		client++
	}
	return client
}

// publishAll returns every version of a run in which client 0 sends its update as often as the
// ledger lets it, and all other clients send zeros.
func publishAll(t *testing.T, c config.Config, update []float32) (versions [][]float32) {
	r, zeros := startPrivateRun(t, c, len(update)), make([]float32, len(update))
	for r.Ledger.Stopped() == "" {
		client, sent := r.firstAwaitedClient(), zeros
		if client == 0 {
			sent = update
		}
		if r.send(client, sent).Version != nil {
			versions = append(versions, slices.Clone(r.Model.Newest().X))
		}
	}
	return versions
}

// The best linear test on the published versions tells a greedy client from one that sends zeros
// with the mu that (2, 1e-5) allows. The client's effect is the difference of two runs with the same
// key. The noise's covariance over the versions is estimated with 20,000 coordinates as trials, so
// the test knows nothing of the plan.
func TestPublishedVersionsHaveThePromisedMu(t *testing.T) {
	const dim, promisedMu = 20_000, 1 / 1.9938124 // from dp-accounting 0.6.0
	c := privateConfig(t, "clients={count: 30, concurrency: 30}", "aggregate.separation=14", "stop.versions=140")
	update := make([]float32, dim)
	without := publishAll(t, c, update)
	update[0] = 1000
	with := publishAll(t, c, update)
	// Gram-Schmidt whitens the versions; the same steps whiten the client's effect.
	var whitened [][]float64
	var effects []float64
	squares := 0.0
	for v := range without {
		noise, effect := make([]float64, dim), float64(with[v][0]-without[v][0])
		for j, x := range without[v] {
			noise[j] = float64(x)
		}
		for i, earlier := range whitened {
			share := meanProduct(noise, earlier)
			for j := range noise {
				noise[j] -= share * earlier[j]
			}
			effect -= share * effects[i]
		}
		deviation := math.Sqrt(meanProduct(noise, noise))
		for j := range noise {
			noise[j] /= deviation
		}
		whitened, effects = append(whitened, noise), append(effects, effect/deviation)
		squares += effects[v] * effects[v]
	}
	t.Logf("measured mu %.4f over %d versions; promised %.4f", math.Sqrt(squares), len(without), promisedMu)
	if !(math.Abs(math.Sqrt(squares)-promisedMu) < 0.015) {
		t.Error("the measured mu is not the promised one")
	}
}

func meanProduct(a, b []float64) (mean float64) {
	for j := range a {
		mean += a[j] * b[j]
	}
	return mean / float64(len(a))
}

// A state that continues from a snapshot after any entry ends with the same model, and later entries
// do not change a snapshot that is still being written.
func TestPrivateRunContinuesFromAnySnapshot(t *testing.T) {
	c, update := privateConfig(t), make([]float32, 5)
	r := startPrivateRun(t, c, len(update))
	for i := uint64(0); r.Ledger.Stopped() == ""; i++ {
		none.Noise(update, i)
		if r.send(r.firstAwaitedClient(), update); i == 4 {
			r.add(NoiseKey{privacy.SimulationKey(2)})
		}
	}
	follow := func(s *State[float32], entries [][]byte) {
		for _, e := range entries {
			if _, err := s.Apply(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	for cut := range r.log {
		first, second := newPrivateState(t, c), newPrivateState(t, c)
		follow(first, r.log[:cut])
		head, headErr := first.Snapshot()
		frozen, err := first.Model.Freeze()
		if err = errors.Join(headErr, err); err != nil {
			t.Fatal(err)
		}
		follow(first, r.log[cut:])
		var model bytes.Buffer
		_, err = frozen.WriteTo(&model)
		if err = errors.Join(err, second.Restore(&head, &model)); err != nil {
			t.Fatal(err)
		}
		follow(second, r.log[cut:])
		if want := r.machine.Digest(); first.machine.Digest() != want || second.machine.Digest() != want {
			t.Errorf("a snapshot after %d entries leads to another state", cut)
		}
	}
}

// A late update starts no rest, so it must leave no trace in the model. Nor does the ledger learn
// the norm of any update.
func TestPrivateRunDropsLateUpdates(t *testing.T) {
	var digests [2]string
	for i := range digests {
		r := startPrivateRun(t, privateConfig(t, "staleness.max=1"), 1)
		for client := range uint32(4) {
			r.send(client, []float32{1})
		}
		if d := r.send(7, []float32{float32(i)}).Decision; d.Verdict != ledger.Late {
			t.Fatalf("the update is %v", d.Verdict)
		}
		r.send(r.firstAwaitedClient(), []float32{1 + float32(i)}) // both are clipped to the same value
		digests[i] = r.machine.Digest()
	}
	if digests[0] != digests[1] {
		t.Error("the state depends on a late update, or on a norm above the clip")
	}
}

func TestLogWithoutKeyOrPlanIsRefused(t *testing.T) {
	c := privateConfig(t)
	r := startPrivateRun(t, c, 1)
	if r.send(0, []float32{1}); r.Folds() {
		t.Error("a pre-aggregated sum would bypass the clip")
	}
	for _, missing := range []Kind{NoiseKeyEntry, NoisePlanEntry} {
		s, err := newPrivateState(t, c), error(nil)
		for _, e := range r.log {
			if Kind(e[0]) != missing && err == nil {
				_, err = s.Apply(e)
			}
		}
		if !errors.Is(err, ErrEntry) {
			t.Errorf("without entry type %d: got error %v", missing, err)
		}
	}
}

// No change of the stop conditions leads past the planned versions, or past a rescue.
func TestPrivateRunResumesOnlyWithinItsPlan(t *testing.T) {
	stop := Command{Kind: ledger.Stop, Why: "by hand"}
	for name, c := range map[string]struct {
		updates int
		end     []Entry
		resumes bool
	}{
		"stopped":             {3, []Entry{stop}, true},
		"spent":               {12, nil, false},
		"rescued":             {3, []Entry{Rescue{}}, false},
		"stopped and rescued": {3, []Entry{stop, Rescue{}}, false},
	} {
		r := startPrivateRun(t, privateConfig(t), 1)
		for range c.updates {
			r.send(r.firstAwaitedClient(), []float32{1})
		}
		r.add(c.end...)
		later := privateConfig(t, "stop.time=1h")
		r.requestedSettings = &steerableSettings{stop: later.Stop}
		if r.Ledger.Stopped() == "" || r.ResumeIsDue(0) != c.resumes {
			t.Errorf("%s: stopped by %q; a resume is due: %v", name, r.Ledger.Stopped(), r.ResumeIsDue(0))
		}
		if _, err := r.Apply(Resume{later.Shared()}.Append(nil)); (err == nil) != c.resumes {
			t.Errorf("%s: a resume entry gives error %v", name, err)
		}
	}
	genesis := newPrivateState(t, privateConfig(t)).Identity()
	_, err := newPrivateState(t, privateConfig(t, "stop.versions=7")).Apply(genesis.Append(nil))
	if !errors.Is(err, ErrOtherRun) || !strings.Contains(err.Error(), "stop.versions: 7: must stay 6") {
		t.Errorf("with more versions: got error %v", err)
	}
}

func FuzzNoiseEntries(f *testing.F) {
	c := privateConfig(f)
	for _, e := range startPrivateRun(f, c, 1).log[1:3] {
		f.Add(Kind(e[0]) == NoiseKeyEntry, e[1:])
	}
	f.Fuzz(func(t *testing.T, isKey bool, body []byte) {
		s, k := newPrivateState(t, c), NoisePlanEntry
		if isKey {
			k = NoiseKeyEntry
		}
		_, err := s.Apply(append([]byte{byte(k)}, body...))
		if plan, has := s.Model.NoisePlan(); has && (err != nil || plan.Check() != nil) {
			t.Errorf("the run has taken the plan %+v, with error %v", plan, err)
		}
	})
}
