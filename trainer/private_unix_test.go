//go:build unix

package trainer

import (
	"errors"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/internal/faketrainer"
	"weir/problem"
)

// privateAnswers has what each client of makePrivate changes in a sound answer, and the error.
var privateAnswers = []struct {
	change message
	why    string
}{
	{nil, ""},
	{message{"loss": nil, "rms": nil}, ""},
	{message{"noisy_steps": 0}, "0 noisy steps"},
	{message{"noisy_steps": 9}, "9 noisy steps"},
	{message{"noisy_steps": 11}, "11 noisy steps"},
	{message{"items": 0}, "does not report the items"},
	{message{"items": 100_000}, "privacy.delta must be below 1e-05"},
	{message{"keeps state": true}, "keeps client state"},
}

// makePrivate is a trainer whose update shows the plan and the seed that it got.
func makePrivate(p *faketrainer.Trainer) {
	p.Describe["privacy"] = "sample"
	p.Work = func(m message, _ []byte, x []float32) (message, []byte) {
		plan := m["privacy"].(message)
		seed, err := strconv.ParseUint(m["seed"].(string), 10, 64)
		if err != nil || p.Welcome["privacy"] != "sample" {
			panic(p.Welcome)
		}
		for i, v := range []any{plan["noise_multiplier"], plan["clip"], plan["rate"], float64(seed % (1 << 20)), float64(seed >> 44)} {
			x[i] -= float32(v.(float64))
		}
		done := message{"noisy_steps": plan["steps"], "items": 1000, "samples": 2473}
		if maps.Copy(done, privateAnswers[int(m["client"].(float64))].change); done["keeps state"] != nil {
			return done, []byte{1}
		}
		return done, nil
	}
}

func openPrivate(t *testing.T, how, kind string) (*Pool[float32], error) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	plan := &problem.PrivateSGD{NoiseMultiplier: 1.5, Clip: 2, Rate: 0.25, Steps: 10, Delta: 1e-5}
	run := RunInfo{Kind: kind, Clients: len(privateAnswers), PrivateSGD: plan}
	p, err := Open[float32](t.Context(), Config{Command: []string{self, how}, Processes: 1}, run)
	if err == nil {
		t.Cleanup(func() { p.Close() })
	}
	return p, err
}

func TestATrainerThatDoesNotKnowThePrivacyPlanGetsNoRound(t *testing.T) {
	if _, err := openPrivate(t, "shared", "cluster"); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), "weir.join") {
		t.Error(err)
	}
}

func TestAnUpdateThatDoesNotFollowThePrivacyPlanIsWithheld(t *testing.T) {
	p, err := openPrivate(t, "private", "sim")
	if err != nil {
		t.Fatal(err)
	}
	for client, c := range privateAnswers {
		report, delta, err := runRound(t, p, client)
		var failure *problem.Failure
		switch {
		case c.why != "":
			if !errors.As(err, &failure) || !strings.Contains(failure.What, c.why) || !slices.Equal(delta, make([]float32, 5)) {
				t.Errorf("%v: the update is %v: %v", c.change, delta, err)
			}
		case err != nil || !slices.Equal(delta, []float32{1.5, 2, 0.25, 0, 0}):
			t.Errorf("%v: the update is %v: %v", c.change, delta, err)
		case math.IsNaN(report.Loss+report.RMS) || report.Samples != 1000:
			t.Errorf("%v: secret values are in the report: %+v", c.change, report)
		}
	}
}

func TestTheSeedOfAPrivateRoundIsSecretOnACluster(t *testing.T) {
	p, err := openPrivate(t, "private", "cluster")
	if err != nil {
		t.Fatal(err)
	}
	_, first, firstErr := runRound(t, p, 0)
	_, second, secondErr := runRound(t, p, 0)
	if err := errors.Join(firstErr, secondErr); err != nil || slices.Equal(first, second) {
		t.Error(first, second, err)
	}
}
