package budget

import (
	"testing"

	"weir/privacy"
)

// A budget pays for one run with its own epsilon, at whichever order that run is planned.
func TestOnlyAnAccountWithoutChargesTakesAPlansOrder(t *testing.T) {
	for _, hasCharge := range []bool{false, true} {
		b, fixed := newBudget(t, 30)
		plan, err := privacy.PlanSampleAtBestOrder(fixed.SampleSettings)
		if err != nil || plan.Order == fixed.Order {
			t.Fatal(plan, err)
		}
		wantOrder := plan.Order
		if hasCharge {
			if wantOrder, err = fixed.Order, b.Charge(t.Context(), fixed, Payer{}); err != nil {
				t.Fatal(err)
			}
		}
		foreseen, _ := b.ReadFor(t.Context(), &plan)
		rounds := chargeAll(t, b, &plan)
		a, err := b.Read(t.Context())
		if err != nil || a.Order != wantOrder || foreseen.Order != wantOrder || a.Spent > a.Allowance || (rounds == 30) == hasCharge {
			t.Errorf("%d rounds, order %d foreseen, %+v: %v", rounds, foreseen.Order, a, err)
		}
	}
}
