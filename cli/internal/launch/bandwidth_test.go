package launch

import (
	"fmt"
	"math"
	"testing"

	"weir/internal/suite"
)

func TestALinkIsMeasured(t *testing.T) {
	address, served := fmt.Sprint("127.0.0.1:", suite.ReservePort(t)), make(chan error)
	go func() { served <- ServeLinkTest(t.Context(), address, 1) }()
	if rate, err := MeasureLink(t.Context(), address); err != nil || rate <= 0 || <-served != nil {
		t.Errorf("got %g bytes a second (%v)", rate, err)
	}
}

func TestAStarvedTransferIsNoThinLink(t *testing.T) {
	type receiver struct{ shared, alone float64 }
	for name, c := range map[string]struct {
		receivers []receiver
		want      float64
		tests     int
	}{
		"starved": {[]receiver{{42, 50}, {1, 50}, {5, 50}}, 16, 2},
		"thin":    {[]receiver{{100, 100}, {4, 5}, {100, 100}}, 5, 2},
		"even":    {[]receiver{{17, 50}, {15, 50}, {16, 50}}, 15, 1},
	} {
		tests := 0
		got, err := FindEvenRate(c.receivers, func(tested []receiver) (rates []float64, _ error) {
			if tests++; len(tested) == 1 {
				return []float64{tested[0].alone}, nil
			}
			for _, r := range tested {
				rates = append(rates, r.shared)
			}
			return rates, nil
		})
		if err != nil || math.Abs(got-c.want) > 1e-9 || tests != c.tests {
			t.Errorf("%s: got %v after %d tests, want %v after %d (%v)", name, got, tests, c.want, c.tests, err)
		}
	}
}
