package replica

import (
	"math/rand/v2"
	"testing"

	"weir/ledger"
)

func TestShortenedRoundsEndAtTheBudget(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		full := make([]int, 1+random.IntN(8))
		for i := range full {
			full[i] = 4 + random.IntN(30)
		}
		budget, spent := 300+random.IntN(1000), 0
		for spent < budget {
			var plans []*RoundPlan
			for _, steps := range full {
				plans = append(plans, &RoundPlan{Steps: steps})
			}
			shortenToBudget(plans, budget-spent)
			for i, p := range plans {
				if p.Steps < 1 || p.Steps > full[i] || p.Steps < full[i]/2-2 {
					t.Fatalf("client %d of %v takes %d steps, with %d left", i, full, p.Steps, budget-spent)
				}
			}
			spent += sumSteps(plans)
		}
		if spent != budget {
			t.Fatalf("rounds of %v end at %d, want %d", full, spent, budget)
		}
	}
}

func TestShorteningKeepsTheEarlySteps(t *testing.T) {
	plans := []*RoundPlan{{Steps: 30, EarlySteps: 15}, {Steps: 30}}
	if shortenToBudget(plans, 1); plans[0].Steps != 16 || plans[1].Steps != 1 {
		t.Errorf("the rounds have %d and %d steps, want 16 and 1", plans[0].Steps, plans[1].Steps)
	}
}

func TestOverlapFollowsTheShortestTransfer(t *testing.T) {
	var transfers Transfers
	for i, c := range []struct {
		transfer int64
		want     int
	}{{900, 15}, {75, 8}, {5000, 8}, {75, 8}, {29, 0}} {
		if transfers.recordRound(1, 30, 300, c.transfer, 0); transfers.countOverlapSteps(1, 30) != c.want {
			t.Errorf("after round %d: %d steps, want %d", i, transfers.countOverlapSteps(1, 30), c.want)
		}
	}
	if steps := transfers.countOverlapSteps(0, 30) + transfers.countOverlapSteps(2, 30); steps != 0 {
		t.Errorf("clients without a round overlap %d steps", steps)
	}
}

func TestOverlappedTimeSurvivesTheLog(t *testing.T) {
	a := Admission{Command: ledger.Command{Kind: ledger.Admit}, Before: 3, Frame: []byte("frame")}
	a.Report.Waits.Process, a.Report.Overlapped = 1, 7
	got, err := DecodeAdmission(a.Append(nil)[1:])
	if err != nil || got.Report.Overlapped != 7 || got.Report.Waits != a.Report.Waits || got.Before != 3 || string(got.Frame) != "frame" {
		t.Errorf("%+v, %v", got, err)
	}
}
