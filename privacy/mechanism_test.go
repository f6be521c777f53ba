package privacy

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"

	"weir/internal/suite"
	"weir/vec"
)

func newReadyMechanism(plan NoisePlan, dim int) *Mechanism[float64] {
	m := NewMechanism[float64](dim)
	m.SetPlan(plan)
	m.SetKey(SimulationKey(1))
	return m
}

func encodeMechanism(t testing.TB, m *Mechanism[float64]) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := m.WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestFirstDrawsGolden(t *testing.T) {
	got := newDraws(Key{}, 1, make([]int64, 4)).drawTile(0)
	if want := []int64{2518753472, -1252939394, -2381281990, 4364451483}; !slices.Equal(got, want) {
		t.Errorf("got %d, want %d", got, want)
	}
}

// Over 10^7 draws the variance has a standard error of 0.045%. The histogram, out to 4.5 deviations,
// is compared with the normal distribution by a chi-squared test with 72 degrees of freedom.
func TestDrawsAreStandardNormal_Long(t *testing.T) {
	suite.Long(t)
	const n, binsPerSigma, outerBin = 10_000_000, 8, 36
	key := SimulationKey(1)
	stream := key.newStream(1, 0)
	var squares, odd float64
	var counts [2*outerBin + 1]float64
	for range n {
		draw := drawNormal(stream)
		x := float64(draw) / (1 << 32)
		squares, odd = squares+x*x, odd+float64(draw&1)
		counts[outerBin+max(-outerBin, min(outerBin, int(math.Round(x*binsPerSigma))))]++
	}
	chiSquared, below := 0.0, 0.0
	for i, count := range counts {
		upTo := math.Erfc(-(float64(i-outerBin)+0.5)/binsPerSigma/math.Sqrt2) / 2
		if i == len(counts)-1 {
			upTo = 1
		}
		expected := n * (upTo - below)
		chiSquared, below = chiSquared+(count-expected)*(count-expected)/expected, upTo
	}
	t.Logf("variance %.5f, chi-squared %.1f, odd %.5f", squares/n, chiSquared, odd/n)
	if math.Abs(squares/n-1) > 0.002 || chiSquared > 115 || math.Abs(odd/n-0.5) > 0.001 {
		t.Error("the draws are not standard normal")
	}
}

// With chosen values in place of the draws, the releases are M^-1 times these values. The expected
// values come from jax_privacy 2.0.0.
func TestReleaseAppliesTheInverseMatrix(t *testing.T) {
	m := newReadyMechanism(NoisePlan{Clip: 1, Decay: 0.875, Scale: 0.5, Sensitivity: 1, Sigma: 1}, 1)
	want := []float64{1, 1.5, -2.1875, 0.0546875, 3.0205078}
	for i, z := range []int64{1, 2, -1, 0, 3} {
		m.Prepare(uint64(i)).retire()[0] = z << 32
		got := []float64{0}
		if m.Release(got, uint64(i), 1); math.Abs(got[0]/want[i]-1) > 1e-6 {
			t.Errorf("release %d: got %v, want %v", i, got[0], want[i])
		}
	}
}

func TestAddClipsEveryUpdate(t *testing.T) {
	plan := mustPlanNoise(t, documentedTarget)
	for _, c := range []struct {
		update       []float64
		weight, norm float64
	}{
		{[]float64{3, -4}, 1, 0.25},
		{[]float64{3, -4}, 0.5, 0.125},
		{[]float64{3, -4}, 7, 0.25},
		{[]float64{3, -4}, -7, 0},
		{[]float64{3, -4}, math.NaN(), 0},
		{[]float64{0.03, -0.04}, 1, 0.05},
		{[]float64{1e150, 1}, 1, 0.25},
		{[]float64{1e200, 1}, 1, 0},
		{[]float64{math.NaN(), 1}, 1, 0},
		{[]float64{0, 0}, 1, 0},
	} {
		m := newReadyMechanism(plan, 2)
		m.Add(c.update, c.weight)
		if got := math.Hypot(float64(m.sum[0]), float64(m.sum[1])) * plan.Sigma / (1 << 32); got > c.norm+1e-15 || got < c.norm-1e-8 {
			t.Errorf("%+v: the sum has norm %v", c, got)
		}
	}
}

func TestMechanismRefusesToWorkWithoutAKey(t *testing.T) {
	m := NewMechanism[float64](1)
	m.SetPlan(mustPlanNoise(t, documentedTarget))
	defer func() {
		if recover() == nil {
			t.Error("a version was released under the zero key")
		}
	}()
	m.Release([]float64{0}, 1, 1)
}

// releaseVersions releases six versions with a change of key, and returns a digest of the plan and
// of all releases. It calls beforeStep before each change of the mechanism, and continues with the
// result.
func releaseVersions(t *testing.T, beforeStep func(m *Mechanism[float64], version uint64) *Mechanism[float64]) string {
	const dim = 2*noiseTileLen + 5
	m, digest := newReadyMechanism(mustPlanNoise(t, documentedTarget), dim), sha256.New()
	fmt.Fprint(digest, m.Plan())
	x := make([]float64, dim)
	for version := uint64(1); version <= 6; version++ {
		m = beforeStep(m, version)
		m.Add(x, 1)
		if m = beforeStep(m, version); version == 4 {
			m.SetKey(SimulationKey(2))
		}
		m.Release(x, version, 3)
		if err := vec.Write(digest, x); err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("%x", digest.Sum(nil)[:8])
}

// Every build plans and releases the same bits, whether it draws ahead or continues from snapshots.
func TestNoiseDigests(t *testing.T) {
	var drawing sync.WaitGroup
	defer drawing.Wait()
	var view *Mechanism[float64]
	var viewBytes []byte
	for name, beforeStep := range map[string]func(*Mechanism[float64], uint64) *Mechanism[float64]{
		"plain": func(m *Mechanism[float64], _ uint64) *Mechanism[float64] { return m },
		"drawn ahead": func(m *Mechanism[float64], version uint64) *Mechanism[float64] {
			draws := m.Prepare(version)
			drawing.Go(func() { draws.Fill(func() bool { return false }) })
			return m
		},
		"restored": func(m *Mechanism[float64], _ uint64) *Mechanism[float64] {
			restored := NewMechanism[float64](len(m.sum))
			if err := restored.ReadSnapshot(bytes.NewReader(encodeMechanism(t, m))); err != nil {
				t.Fatal(err)
			}
			return restored
		},
		"shared with a snapshot": func(m *Mechanism[float64], _ uint64) *Mechanism[float64] {
			if view != nil && !bytes.Equal(encodeMechanism(t, view), viewBytes) {
				t.Error("a step has changed the snapshot")
			}
			m.SetShared(true)
			view, viewBytes = m.View(), encodeMechanism(t, m)
			return m
		},
	} {
		if got, want := releaseVersions(t, beforeStep), "9ff11c06a885fb7a"; got != want {
			t.Errorf("%s: got digest %s, want %s", name, got, want)
		}
	}
}

// No two tiles, versions or keys share their draws.
func TestStreamsAreDistinct(t *testing.T) {
	seen := map[int64]bool{}
	for seed := range uint64(3) {
		for version := range uint64(3) {
			draws := newDraws(SimulationKey(seed), version, make([]int64, 2*noiseTileLen+1))
			for tile := range 3 {
				seen[draws.drawTile(tile)[0]] = true
			}
		}
	}
	if len(seen) != 27 {
		t.Errorf("27 streams begin with only %d values", len(seen))
	}
}

func FuzzMechanismSnapshot(f *testing.F) {
	m := newReadyMechanism(mustPlanNoise(f, documentedTarget), 2)
	m.Release(make([]float64, 2), 1, 1)
	f.Add(encodeMechanism(f, m))
	f.Fuzz(func(t *testing.T, b []byte) {
		m := NewMechanism[float64](2)
		if m.ReadSnapshot(bytes.NewReader(b)) == nil && !bytes.HasPrefix(b, encodeMechanism(t, m)) {
			t.Error("the snapshot changed when it was read and written")
		}
	})
}

func BenchmarkDrawNormal(b *testing.B) {
	stream := new(Key).newStream(1, 0)
	for b.Loop() {
		drawNormal(stream)
	}
}
