package mask

import (
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// testGroup is a group whose credentials are the members' names.
type testGroup struct {
	context Context
	signers []*Signer
}

func newSigner(name string) *Signer {
	return &Signer{Member: name, Key: ed25519.NewKeyFromSeed([]byte(strings.Repeat(name, 32))[:32]), Credential: []byte(name)}
}

func identifyByName(credential []byte) (string, ed25519.PublicKey, error) {
	if len(credential) == 0 {
		return "", nil, errors.New("no name")
	}
	return string(credential), newSigner(string(credential)).Key.Public().(ed25519.PublicKey), nil
}

func newTestGroup(members int) *testGroup {
	g := &testGroup{context: Context{Run: [32]byte{1}, Base: [32]byte{2}, Round: 3}}
	for i := range members {
		s := newSigner(string(rune('a' + i)))
		g.signers, g.context.Members = append(g.signers, s), append(g.context.Members, s.Member)
	}
	return g
}

func mustOffer(tb testing.TB, c Context, s *Signer, size uint64, update []float32) *Pending[float32] {
	tb.Helper()
	p, err := NewPending(c, s, size, update)
	if err != nil {
		tb.Fatal(err)
	}
	return p
}

// offerAll returns the pending updates of all members, and their offers.
func (g *testGroup) offerAll(tb testing.TB, sizes []uint64, updates [][]float32) (all []*Pending[float32], offers []Offer) {
	for i, s := range g.signers {
		p := mustOffer(tb, g.context, s, sizes[i], updates[i])
		all, offers = append(all, p), append(offers, p.Offer)
	}
	return all, offers
}

// maskAll returns the masked updates of all members.
func (g *testGroup) maskAll(t *testing.T, sizes []uint64, updates [][]float32) (masked [][]byte) {
	all, offers := g.offerAll(t, sizes, updates)
	for i, p := range all {
		s, err := p.Mask(offers, identifyByName)
		if err != nil {
			t.Fatal(err)
		}
		words := make([]byte, WordBytes*len(updates[i]))
		for part := range slices.Chunk(words, WordBytes*(1000+1111*i)) { // the masks must not depend on the parts
			s.Fill(part)
		}
		masked = append(masked, words)
	}
	return masked
}

func drawUpdates(members, dim int, deviation float64) (updates [][]float32) {
	random := rand.New(rand.NewPCG(1, 2))
	for range members {
		u := make([]float32, dim)
		for j := range u {
			u[j] = float32(deviation * random.NormFloat64())
		}
		updates = append(updates, u)
	}
	return updates
}

func sumWords(masked ...[]byte) []uint64 {
	sum := make([]uint64, len(masked[0])/WordBytes)
	for _, words := range masked {
		AddWords(sum, words)
	}
	return sum
}

var testSizes = []uint64{2000, 600, 200, 60}

func TestTheSumIsTheWeightedMean(t *testing.T) {
	updates := drawUpdates(4, 10_000, 1e-3)
	for _, u := range updates { // the largest values must not overflow
		u[0], u[1] = math.Nextafter32(maxMagnitude, 0), -math.Nextafter32(maxMagnitude, 0)
	}
	for j, got := range DecodeMean[float64](sumWords(newTestGroup(4).maskAll(t, testSizes, updates)...)) {
		want := 0.0
		for i, u := range updates {
			want += float64(testSizes[i]) / 2860 * float64(u[j])
		}
		if math.Abs(got-want) > 4*0x1p-37+1e-15*math.Abs(want) {
			t.Fatalf("value %d is %g, want %g", j, got, want)
		}
	}
}

// checkUniform applies a chi-square test to each of the words' eight bytes.
func checkUniform(t *testing.T, what string, words []uint64) {
	t.Helper()
	const limit = 450 // with 255 degrees of freedom, a uniform sample exceeds this with probability below 1e-12
	for b := range WordBytes {
		var counts [256]float64
		for _, w := range words {
			counts[byte(w>>(8*b))]++
		}
		chi2, expected := 0.0, float64(len(words))/256
		for _, n := range counts {
			chi2 += (n - expected) * (n - expected) / expected
		}
		if chi2 > limit {
			t.Fatalf("%s: byte %d has chi-square %.0f", what, b, chi2)
		}
	}
}

func TestIncompleteSumsAreUniform(t *testing.T) {
	masked := newTestGroup(4).maskAll(t, testSizes, drawUpdates(4, 20_000, 1e-3))
	for subset := 1; subset < 15; subset++ {
		var some [][]byte
		for i, words := range masked {
			if subset>>i&1 == 1 {
				some = append(some, words)
			}
		}
		checkUniform(t, "a sum without some member", sumWords(some...))
	}
}

func TestTwoAttemptsAtARoundHaveOtherMasks(t *testing.T) {
	g, updates := newTestGroup(4), drawUpdates(4, 20_000, 1e-3)
	difference, second := sumWords(g.maskAll(t, testSizes, updates)[0]), g.maskAll(t, testSizes, updates)[0]
	for j := range difference {
		difference[j] -= binary.LittleEndian.Uint64(second[WordBytes*j:])
	}
	checkUniform(t, "the difference of two attempts", difference)
}

func TestInvalidListsAreRefused(t *testing.T) {
	g, update := newTestGroup(3), []float32{1}
	replace := func(change func(c *Context)) func([]Offer) []Offer {
		return func(offers []Offer) []Offer {
			c := g.context
			change(&c)
			offers[1] = mustOffer(t, c, g.signers[1], 100, update).Offer
			return offers
		}
	}
	const altered = "was altered, or is for another"
	for name, c := range map[string]struct {
		change func([]Offer) []Offer
		want   string
	}{
		"another base":  {replace(func(c *Context) { c.Base[0]++ }), altered},
		"another run":   {replace(func(c *Context) { c.Run[0]++ }), altered},
		"another round": {replace(func(c *Context) { c.Round++ }), altered},
		"another group": {replace(func(c *Context) { c.Members = []string{"a", "b", "x"} }), altered},
		"another size":  {func(o []Offer) []Offer { o[1].Size++; return o }, altered},
		"another key":   {func(o []Offer) []Offer { o[1].Key = o[2].Key; return o }, altered},
		"another signer": {func(o []Offer) []Offer {
			stranger := newSigner("x")
			stranger.Member = "b"
			o[1] = mustOffer(t, g.context, stranger, 100, update).Offer
			return o
		}, "is not from that member"},
		"a short list":  {func(o []Offer) []Offer { return o[:2] }, "listed 2 offers for a group of 3"},
		"a missing key": {func(o []Offer) []Offer { o[2].Key = nil; return o }, "malformed"},
		"a key of low order": {func(o []Offer) []Offer {
			o[1].Key = make([]byte, publicKeyBytes)
			o[1].Signature = ed25519.Sign(g.signers[1].Key, g.context.hashOffer(1, &o[1]))
			return o
		}, "the key of b is invalid"},
		"an inflated size": {func(o []Offer) []Offer {
			o[1] = mustOffer(t, g.context, g.signers[1], 100_000, update).Offer
			return o
		}, "under 0.1%"},
		"an earlier own offer": {func(o []Offer) []Offer {
			o[0] = mustOffer(t, g.context, g.signers[0], 100, update).Offer
			return o
		}, "an earlier offer"},
	} {
		all, offers := g.offerAll(t, []uint64{100, 100, 100}, [][]float32{update, update, update})
		_, err := all[0].Mask(c.change(slices.Clone(offers)), identifyByName)
		if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := all[0].Mask(offers, identifyByName); err == nil {
			t.Errorf("%s: the key outlives a refusal", name)
		}
		for use, isValid := range []bool{true, false} {
			if _, err := all[2].Mask(offers, identifyByName); (err == nil) != isValid {
				t.Errorf("use %d of a key: %v", use+1, err)
			}
		}
	}
}

func TestUnencodableUpdatesGetNoKey(t *testing.T) {
	g := newTestGroup(3)
	for _, v := range []float64{math.NaN(), math.Inf(1), maxMagnitude, -maxMagnitude} {
		if _, err := NewPending(g.context, g.signers[0], 1, []float64{0, v}); !errors.Is(err, ErrRefused) {
			t.Errorf("%v: %v", v, err)
		}
	}
	if _, err := NewPending(newTestGroup(2).context, g.signers[0], 1, []float64{0}); !errors.Is(err, ErrRefused) {
		t.Errorf("a group of two: %v", err)
	}
}

func TestHashModelIgnoresOnlyTheSignOfZero(t *testing.T) {
	zero := HashModel([]float32{1, 0})
	if HashModel([]float32{1, float32(math.Copysign(0, -1))}) != zero || HashModel([]float32{1, 1e-45}) == zero {
		t.Error("-0 must equal 0, and the smallest other value must not")
	}
}

// Whatever a leader changes in an offer, the list is refused.
func FuzzOffer(f *testing.F) {
	g, update := newTestGroup(3), []float32{1}
	_, offers := g.offerAll(f, []uint64{100, 100, 100}, [][]float32{update, update, update})
	valid := offers[1]
	f.Add(valid.Size, valid.Key, valid.Credential, valid.Signature)
	f.Add(uint64(0), []byte{}, []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, size uint64, key, credential, signature []byte) {
		o := Offer{size, key, credential, signature}
		_, err := g.context.verifyOffers([]Offer{offers[0], o, offers[2]}, identifyByName)
		isSigned := slices.Equal(signature, ed25519.Sign(g.signers[1].Key, g.context.hashOffer(1, &o))) && string(credential) == "b"
		if err == nil && !isSigned || err != nil && !errors.Is(err, ErrRefused) {
			t.Errorf("%+v: %v", o, err)
		}
	})
}

// A leader that tells one member another version number, and so another learning rate, learns nothing.
func TestMasksCancelOnlyUnderEqualOrders(t *testing.T) {
	const dim = 20_000
	for name, c := range map[string]struct {
		orders       [4][2]uint64
		wantsUniform bool
	}{
		"equal orders":    {[4][2]uint64{{7, 6}, {7, 6}, {7, 6}, {7, 6}}, false},
		"another version": {[4][2]uint64{{0, 6}, {7, 6}, {7, 6}, {7, 6}}, true},
		"other rules":     {[4][2]uint64{{7, 6}, {7, 6}, {7, 5}, {7, 6}}, true},
	} {
		g := newTestGroup(4)
		var all []*Pending[float32]
		var offers []Offer
		for i, s := range g.signers {
			g.context.Orders = c.orders[i]
			p := mustOffer(t, g.context, s, 1, make([]float32, dim))
			all, offers = append(all, p), append(offers, p.Offer)
		}
		sum := make([]uint64, dim)
		for _, p := range all {
			s, err := p.Mask(offers, identifyByName)
			if err != nil {
				t.Fatal(name, err)
			}
			words := make([]byte, dim*WordBytes)
			s.Fill(words)
			AddWords(sum, words)
		}
		if c.wantsUniform {
			checkUniform(t, name, sum)
		} else if slices.Max(sum) != 0 {
			t.Errorf("%s: the masks do not cancel", name)
		}
	}
}

func TestRangeErrorsNameTheTensor(t *testing.T) {
	name := func(i int) string { return []string{"weight", "running_var"}[i] }
	for want, update := range map[string][]float64{"running_var changes by 2^26": {0, 9e9}, "weight is NaN": {math.NaN(), 0}} {
		if err := CheckRange(update, name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
