package worker

import (
	"errors"
	"testing"

	"go.uber.org/zap"

	"weir/compress"
	"weir/problem"
)

// newPayingPool returns the pool of one client with record-level privacy, whose model is one
// parameter and one buffer.
func newPayingPool(t *testing.T, d *problem.Description, minSamples int) *trainingPool[float32] {
	t.Helper()
	cfg := &Config{Run: testConfig(t, withRounds(5, 0)), Dir: t.TempDir(), Clients: []uint32{0}}
	cfg.Run.Compress.Means = 1
	codec, err := compress.NewCodec[float32](cfg.Run.Compress, 2, 0)
	payer, payerErr := newRoundPayer(cfg, d)
	if err := errors.Join(err, payerErr); err != nil {
		t.Fatal(err)
	}
	return &trainingPool[float32]{
		privacy: cfg.Run.Privacy, policy: SitePolicy{Samples: minSamples}, payer: payer, codec: codec, log: zap.NewNop(),
	}
}

func TestAClientDoesNotPayForUpdatesThatCannotLeave(t *testing.T) {
	declared, undeclared := &problem.Description{Samples: []int{200}}, &problem.Description{Samples: []int{1}, Unweighted: true}
	for _, c := range []struct {
		description            *problem.Description
		minSamples, paid, sent int
	}{
		{declared, 200, 3, 3}, {declared, 201, 0, 0}, {undeclared, 200, 3, 3}, {undeclared, 201, 1, 0},
	} {
		p, sent := newPayingPool(t, c.description, c.minSamples), 0
		for seq := range uint64(3) {
			job := &roundJob[float32]{ctx: t.Context(), seq: seq + 1, report: problem.Report{Samples: 200}}
			err := p.payForRound(job)
			if err == nil {
				err = p.applyEgressRules(job, []float32{1, 0})
			}
			if err == nil {
				sent++
			} else if !errors.Is(err, errEgressLimitExceeded) {
				t.Fatal(err)
			}
		}
		if paid := CountPaidRounds(t.Context(), p.payer.dir, 0); paid != c.paid || sent != c.sent {
			t.Errorf("%+v: %d rounds paid, %d sent", c, paid, sent)
		}
	}
}

func TestAPrivateUpdateThatChangesABufferStaysAtTheSite(t *testing.T) {
	p := newPayingPool(t, &problem.Description{Samples: []int{200}}, 0)
	if err := p.applyEgressRules(new(roundJob[float32]), []float32{1, 1e-9}); !errors.Is(err, errBufferChanged) {
		t.Error(err)
	}
}
