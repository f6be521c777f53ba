package record

// FindOutdatedEvaluation returns the version of the newest evaluation, if the run has later versions, as
// after an interrupt. The summary's final metrics are then not those of the saved model.
func (l *Loaded) FindOutdatedEvaluation() (version uint64, isOutdated bool) {
	if len(l.Evaluated) == 0 {
		return 0, false
	}
	version = l.Evaluated[len(l.Evaluated)-1].Version
	return version, version < l.Summary.Versions
}

// LearningRateMetric is the metric of a round in which a program reports its learning rate.
const LearningRateMetric = "lr"

// FindLearningRate returns the rate that the newest update reports, unless the run has too many to load.
func (l *Loaded) FindLearningRate() (rate float64, isKnown bool) {
	n := len(l.Updates)
	if n == 0 || n >= KeptUpdates || l.Updates[n-1].Reported == nil {
		return 0, false
	}
	return l.Updates[n-1].Reported.Get(LearningRateMetric)
}
