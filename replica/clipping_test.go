package replica

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/ledger"
	"weir/problem"
)

// Followers clip statistics by the norm in the log. Runs without such a norm keep their bytes.
func TestSumsCarryTheNormOfStatistics(t *testing.T) {
	update := FoldedUpdate{Admission: Admission{Command: ledger.Command{Kind: ledger.Admit}}}
	f := Folded{Updates: []FoldedUpdate{update, update, update}}
	without := len(f.Append(nil))
	f.Updates[1].StatisticsNorm = 2.5
	read, err := decodeFolded(f.Append(nil)[1:])
	if err != nil || len(read.Updates) != 3 || len(f.Append(nil)) != without+9 {
		t.Fatalf("%d updates, error %v", len(read.Updates), err)
	}
	for i, u := range read.Updates {
		if u.Trace != f.Updates[i].Trace {
			t.Errorf("update %d has %+v", i, u.Trace)
		}
	}
}

func TestVariancesAreFoundByName(t *testing.T) {
	p := &problem.Description{Tensors: []problem.Tensor{{Name: "prior.var", Shape: []int{2}}}}
	for i, name := range []string{"1.running_mean", "1.running_var", "batch_stats/bn/var", "log_var", "covariance", "moving_variance"} {
		p.Tensors = append(p.Tensors, problem.Tensor{Name: name, Shape: []int{2}, At: 2 + 2*i, Role: problem.Mean})
	}
	if diff := cmp.Diff([]ledger.Range{{Lo: 4, Hi: 6}, {Lo: 6, Hi: 8}, {Lo: 12, Hi: 14}}, variances(p)); diff != "" {
		t.Error(diff)
	}
}
