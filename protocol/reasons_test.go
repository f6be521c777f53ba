package protocol

import "testing"

// A reason passes several filters on its way, and no text beside its phrase travels with it.
func TestAFixedReasonReplacesTheWholeFailure(t *testing.T) {
	for _, r := range fixedReasons {
		report := &Report{Failure: "patient 4711: " + r.phrase + " 4711"}
		if got := report.Disclosed().Disclosed().Failure; got != r.reason {
			t.Errorf("%q is disclosed as %q", r.phrase, got)
		}
	}
	if got := DiscloseFailure(DiscloseFailure("patient 4711")); got != UndisclosedFailure {
		t.Error(got)
	}
}
