package aggregate

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestNormBoundIsReadAsItIsWritten(t *testing.T) {
	for _, text := range []string{"0", "5", "0.25", "12x", "1x"} {
		var b NormBound
		if err := b.UnmarshalText([]byte(text)); err != nil || b.String() != text {
			t.Errorf("%s: %v, %v", text, b, err)
		}
	}
	for _, text := range []string{"", "x", "-1", "0x", "0.5x", "-12x", "12xx", "NaN", "NaNx", "Inf", "1e999x", "median"} {
		var b NormBound
		if err := b.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is read as %v", text, b)
		}
	}
}

// The median that follows every change is that of all newest norms.
func TestMedianOfNewestNorms(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var n Norms
	clients := make([]Sizes, 40)
	for range 20_000 {
		i := random.IntN(len(clients))
		norm := math.Exp(40 * random.NormFloat64()) // some are 0 or infinite as a float32
		n.TooLarge(NormBound{12, true}, &clients[i], norm)
		var all []NormCode
		for _, c := range clients {
			if c.Newest > 0 {
				all = append(all, c.Newest)
			}
		}
		slices.Sort(all)
		want := NormCode(0)
		if len(all) > 0 {
			want = all[len(all)/2]
		}
		if got := n.newestNorms.median(); got != want {
			t.Fatalf("median %v of %d norms, want %v", got.decode(), len(all), want.decode())
		}
	}
	if got := encodeNorm(math.Pi).decode(); math.Abs(got/math.Pi-1) > 0.008 {
		t.Errorf("a norm of pi is kept as %v", got)
	}
}

// crowd is 9 clients of norm 1 that have been heard.
func crowd() (*Norms, []Sizes) {
	n, clients := &Norms{}, make([]Sizes, 9)
	for range 2 {
		for i := range clients {
			n.TooLarge(NormBound{12, true}, &clients[i], 1)
		}
	}
	return n, clients
}

func TestLargeUpdates(t *testing.T) {
	bound := NormBound{12, true}
	n, clients := crowd()
	if n.TooLarge(bound, &clients[0], 7.9) || !n.TooLarge(bound, &clients[1], 8.1) {
		t.Error("an update may have eight times the client's usual norm")
	}
	if !n.TooLarge(bound, &clients[1], 2.1) || n.TooLarge(bound, &clients[1], 1.9) {
		t.Error("after a refusal two medians are the most")
	}
	n, clients = crowd()
	norm := 1.
	for ; !n.TooLarge(bound, &clients[0], norm); norm *= 1.1 { //nolint:revive // the condition is the work
	}
	if norm < 11.9 || norm > 13.3 {
		t.Errorf("a client that grows slowly comes to %v medians, want 12", norm)
	}
	if !(NormBound{Value: 5}).absolute(5.1) || (NormBound{Value: 5}).absolute(4.9) || (NormBound{}).absolute(1e300) {
		t.Error("an absolute bound is not kept to")
	}
}

// When the updates of most clients have grown, whatever the reason, the run continues.
func TestWhatMostSendIsNormal(t *testing.T) {
	n, clients := crowd()
	refused := 0
	for range 10 {
		for i := range clients {
			if n.TooLarge(NormBound{12, true}, &clients[i], 1000) {
				refused++
			}
		}
	}
	if refused == 0 || refused > 3*len(clients) {
		t.Errorf("%d of %d updates refused, want some of the first", refused, 10*len(clients))
	}
}

// Of two clients the one that has more to learn is not taken for an attacker.
func TestTwoClientsOfDifferentNorms(t *testing.T) {
	n, clients := &Norms{}, make([]Sizes, 2)
	refused := 0
	for range 100 {
		for i, norm := range []float64{1, 20} {
			if n.TooLarge(NormBound{12, true}, &clients[i], norm) {
				refused++
			}
		}
	}
	if refused > 2 {
		t.Errorf("%d updates refused, want the first two at most", refused)
	}
}

func (b NormBound) absolute(norm float64) bool { return new(Norms).TooLarge(b, &Sizes{}, norm) }

// Differences shrink, and their median does not. The bound follows a client down to twice the
// median.
func TestTheBoundOfDifferencesFalls(t *testing.T) {
	n, bound, clients := Norms{Differences: true}, NormBound{12, true}, make([]Sizes, 3)
	for round := range 40 {
		for i := range clients {
			if n.Refuses(bound, &clients[i], math.Pow(0.5, float64(round)), false) {
				t.Fatalf("round %d of client %d is refused", round, i)
			}
		}
	}
	if n.Refuses(bound, &clients[0], 1.9, false) || !n.Refuses(bound, &clients[1], 2.2, false) {
		t.Errorf("the bound is not twice the first norms: %v", clients)
	}
}

func TestAFirstDifferenceResetsTheMemoryOnce(t *testing.T) {
	n, bound, clients := Norms{Differences: true}, NormBound{12, true}, make([]Sizes, 3)
	for i, norm := range []float64{30, 1, 1} {
		if n.Regrets(bound, &clients[0]) || n.Refuses(bound, &clients[i], norm, false) {
			t.Fatalf("before the median is known: %v", clients)
		}
	}
	if n.Regrets(bound, &clients[1]) || !n.Regrets(bound, &clients[0]) || n.Regrets(bound, &clients[0]) {
		t.Errorf("not the first client alone, once: %v", clients)
	}
	if !n.Refuses(bound, &clients[0], 30, false) {
		t.Error("it gets in again")
	}
}

// The norms are those of examples/jax, whose loss spikes late in the run.
func TestLenientBoundAdmitsASpike(t *testing.T) {
	n, bound, clients := Norms{Differences: true, Lenient: true}, NormBound{12, true}, make([]Sizes, 3)
	for round := range 40 {
		for i := range clients {
			n.Refuses(bound, &clients[i], max(0.06, 0.5*math.Pow(0.5, float64(round))), false)
		}
	}
	if n.Refuses(bound, &clients[0], 1.1, false) || !n.Refuses(bound, &clients[1], 2.2, false) {
		t.Errorf("the bound is not between 2.2 and 4.4 times the first norms: %v", clients)
	}
	if !n.Refuses(bound, &clients[1], 1.1, false) {
		t.Error("a refusal does not halve the bound")
	}
}

func TestLenientBoundAdmitsRoundingErrors(t *testing.T) {
	for _, lenient := range []bool{false, true} {
		n, bound, clients := Norms{Lenient: lenient}, NormBound{12, true}, make([]Sizes, 3)
		for round := range 50 {
			for i := range clients {
				n.Refuses(bound, &clients[i], math.Pow(0.5, float64(round)), false)
			}
		}
		if refused := n.Refuses(bound, &clients[0], 1e-10, false); refused == lenient {
			t.Errorf("lenient %t: a norm of 1e-10 among norms of 2e-15: refused is %t", lenient, refused)
		}
		if !n.Refuses(bound, &clients[1], 0.1, false) {
			t.Errorf("lenient %t: a tenth of the first norms is admitted", lenient)
		}
	}
}
