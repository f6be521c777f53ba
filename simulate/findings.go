package simulate

import "weir/internal/finding"

// What weir says about a run, as it appears in the run's summary.
type (
	// Finding is one statement about a run. Its kind and its subject are stable, and its sentence is not.
	Finding = finding.Finding
	// FindingKind says what was found.
	FindingKind = finding.Kind
	// FindingSubject is what a finding is about.
	FindingSubject = finding.Subject
	// FindingEvidence has the values that a finding rests on.
	FindingEvidence = finding.Evidence
	// FindingKey is the identity of a finding.
	FindingKey = finding.Key
)
