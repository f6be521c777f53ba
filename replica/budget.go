package replica

// StoppedByBudget is the stop reason of a run with privacy.kind: sample whose clients have all used
// their rounds.
const StoppedByBudget = "budget"
