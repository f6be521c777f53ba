package worker

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"weir/problem"
)

func TestAnEvaluationIsStuckFromItsSecondFailureUntilASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r evaluationRetrier
		var before []bool // each attempt
		err := r.runEvaluation(t.Context(), zap.NewNop(), time.Minute, func() error {
			if before = append(before, r.isStuck()); len(before) <= 3 {
				return &problem.Failure{}
			}
			return nil
		})
		if err != nil || r.isStuck() || !slices.Equal(before, []bool{false, false, true, true}) {
			t.Errorf("stuck before each attempt: %v, and at the end: %v; error %v", before, r.isStuck(), err)
		}
	})
}
