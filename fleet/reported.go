package fleet

// FollowsReports reports whether a round's duration depends on the samples that its trainer reports,
// and is therefore unknown until the round has been trained.
func (f *Fleet) FollowsReports() bool { return f.reportedWorkload > 0 }

// ComputeReported is Compute for a round that has been trained, and has reported its samples.
func (f *Fleet) ComputeReported(client uint32, seq uint64, samples int) int64 {
	return f.reportedWorkload.ScaleDuration(f.Compute(client, seq), samples)
}

// ComputeReportedSteps is ComputeReported for a round of the given number of steps.
func (f *Fleet) ComputeReportedSteps(client uint32, seq uint64, steps, samples int) int64 {
	return f.reportedWorkload.ScaleDuration(f.ComputeSteps(client, seq, steps), samples)
}
