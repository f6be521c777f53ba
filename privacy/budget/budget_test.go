package budget

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"weir/privacy"
)

func newBudget(t testing.TB, rounds int) (Budget, *privacy.SamplePlan) {
	t.Helper()
	b := Budget{File: filepath.Join(t.TempDir(), "budget"), Epsilon: 2, Delta: 1e-5}
	plan, err := privacy.PlanSample(privacy.SampleSettings{Epsilon: 2, Delta: 1e-5, Clip: 1, Rate: 0.02, Steps: 10, Rounds: rounds})
	if created, createErr := b.Create(t.Context()); !created || errors.Join(err, createErr) != nil {
		t.Fatal(created, err, createErr)
	}
	return b, &plan
}

// chargeAll charges rounds until the budget is used up, and returns their number.
func chargeAll(t testing.TB, b Budget, plan *privacy.SamplePlan) (rounds int) {
	t.Helper()
	for ; rounds < 1000; rounds++ {
		if err := b.Charge(t.Context(), plan, Payer{Run: "a\nb", Round: uint64(rounds)}); err != nil {
			if !errors.Is(err, ErrExhausted) {
				t.Error(err)
			}
			break
		}
	}
	return rounds
}

func TestConcurrentChargesNeverOverspend(t *testing.T) {
	b, plan := newBudget(t, 30)
	var paid atomic.Int64
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { paid.Add(int64(chargeAll(t, b, plan))) })
	}
	all.Wait()
	if a, err := b.Read(t.Context()); err != nil || paid.Load() != 30 || a.Runs[0].Rounds != 30 || a.SpentBy("a\nb") != a.Spent {
		t.Errorf("%d rounds were paid for: %+v, %v", paid.Load(), a, err)
	}
}

func TestRaisingEpsilonKeepsTheOrderAndTheCharges(t *testing.T) {
	b, plan := newBudget(t, 3)
	chargeAll(t, b, plan)
	b.Epsilon = 3 // at order 10 the allowance grows from 1.08 to 2.08, and a round costs 0.36
	created, err := b.Create(t.Context())
	more := chargeAll(t, b, plan)
	if a, readErr := b.Read(t.Context()); created || errors.Join(err, readErr) != nil || more != 2 || a.Order != 10 {
		t.Errorf("created again: %t; %d more rounds: %+v, %v, %v", created, more, a, err, readErr)
	}
}

func TestAMissingOrDamagedAccountPaysForNothing(t *testing.T) {
	b, plan := newBudget(t, 3)
	chargeAll(t, b, plan)
	b.Epsilon = 50
	sound, err := os.ReadFile(b.File)
	if err != nil {
		t.Fatal(err)
	}
	lines := slices.Collect(bytes.Lines(sound))
	damaged := [][]byte{nil, sound[:len(sound)-1], slices.Concat(lines[0], lines[2], lines[3]), slices.Concat(lines[1:]...)}
	for i := range sound {
		damaged = append(damaged, slices.Clone(sound))
		damaged[len(damaged)-1][i] ^= 1
	}
	for _, text := range damaged {
		if _, err := b.parse(bytes.NewReader(text)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if err := errors.Join(os.WriteFile(b.File, damaged[1], 0o600), b.Charge(t.Context(), plan, Payer{})); !errors.Is(err, ErrDamaged) {
		t.Errorf("with a cut line: %v", err)
	}
	if err := errors.Join(os.Remove(b.File), b.Charge(t.Context(), plan, Payer{})); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
}

// The fuzzer's lines get valid checksums, so that it reaches what lies behind them.
func FuzzAccount(f *testing.F) {
	f.Add([]byte(`{"format":1,"order":4}`), []byte(`{"run":"a","cost":0.5}`))
	f.Add([]byte(`{"format":1,"order":1}`), []byte(`{"cost":-1}`))
	f.Add([]byte(`{"format":1,"order":4}`), []byte(`{"cost":null}`))
	f.Add([]byte(`{"format":2,"order":4}`), []byte(`{}`))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		file := fmt.Appendf(nil, "%08x %s\n", crc32.ChecksumIEEE(first), first)
		file = fmt.Appendf(file, "%08x %s\n", crc32.ChecksumIEEE(slices.Concat(first, second)), second)
		a, err := Budget{Epsilon: 8, Delta: 1e-5}.parse(bytes.NewReader(file))
		if err == nil && !(a.format == formatVersion && a.Spent >= 0 && a.Order >= privacy.MinOrder && a.Order <= privacy.MaxOrder) {
			t.Errorf("accepted %+v", a)
		}
	})
}
