package problem

import "weir/vec"

// maxPrivateNorm2 is the largest squared norm of an update in a private run. It leaves room for
// error feedback in float32, so that encoding does not fail because of the update's values.
const maxPrivateNorm2 = 1e30

// Withhold prepares a round's result for a run with differential privacy. It removes everything from
// r that was computed from the data, except the state, which stays with its client. It replaces an
// update that is not finite by zeros, because a failed round would change the schedule, and reports
// whether it did.
func Withhold[T Float](r *Report, delta []T) (zeroed bool) {
	*r = Report{Unmeasured: true, State: r.State, TrainingTime: r.TrainingTime, IsLast: r.IsLast}
	if zeroed = !(vec.Norm2(delta) <= maxPrivateNorm2); zeroed {
		clear(delta)
	}
	return zeroed
}
