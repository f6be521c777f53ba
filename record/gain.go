package record

import "fmt"

// minWorthwhileGain is the factor by which twice as many machines must shorten a run to pay.
const minWorthwhileGain = 1.25

// GainEstimate says how many times sooner a run with outer.kind gain trains than its script on the fastest machine alone. It follows from
// the updates and the cost of the rounds, and leaves out the start and the validations. It is no measured time to the same loss.
type GainEstimate struct {
	SpeedUp        float64 `json:"speed_up"`
	DoubledSpeedUp float64 `json:"doubled_speed_up"` // with twice as many machines
}

// WouldMoreMachinesPay reports whether twice as many machines would be clearly faster than these, and than one.
func (g *GainEstimate) WouldMoreMachinesPay() bool {
	return g.DoubledSpeedUp >= minWorthwhileGain*max(1, g.SpeedUp)
}

// Describe gives the estimate in a phrase.
func (g *GainEstimate) Describe() string {
	return fmt.Sprintf("an estimated %.1f times as fast as the fastest machine alone", g.SpeedUp)
}

// DescribeMoreMachines says in a phrase whether more machines would pay.
func (g *GainEstimate) DescribeMoreMachines() string {
	verdict := "more machines would gain little"
	if g.WouldMoreMachinesPay() {
		verdict = "more machines would probably pay"
	}
	return fmt.Sprintf("%s: twice as many might be %.0f%% faster than these", verdict, 100*(g.DoubledSpeedUp/g.SpeedUp-1))
}
