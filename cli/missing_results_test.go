package cli

import (
	"testing"

	"weir/cli/internal/delivery"
	"weir/internal/finding"
	"weir/record"
)

func TestAMissingPartOfTheResultFailsTheCommand(t *testing.T) {
	var none, whole, incomplete delivery.Script
	whole.HasExited, whole.IsComplete, incomplete.HasExited = true, true, true
	notCopied, _ := finding.NewTrainerKind("checkpoints_not_copied")
	for _, c := range []struct {
		found   finding.Finding
		script  delivery.Script
		isError bool
	}{
		{finding.New(finding.FailedEnding, nil).Of(1), none, true},
		{finding.New(finding.MissedFinalModel, nil), none, true},
		{finding.New(finding.MissingModels, nil), whole, true},
		{finding.New(finding.UnknownMetric, nil), whole, true},
		{finding.New(finding.MostlyRefused, finding.Evidence{"percent": 50}), whole, true},
		{finding.New(finding.MostlyRefused, finding.Evidence{"percent": 33}), whole, false},
		{finding.New(notCopied, nil).Of(0), incomplete, true},
		{finding.New(finding.FailedEnding, nil).Of(1), whole, false},
		{finding.New(finding.FailedEnding, nil).Of(1), incomplete, false},
		{finding.New(finding.MissedValidations, nil), incomplete, false},
	} {
		l := &record.Loaded{Summary: record.Summary{Findings: []finding.Finding{c.found}}}
		if err := checkWholeResult(l, c.script); (err != nil) != c.isError {
			t.Errorf("%s with the script %+v gives %v", c.found.Kind, c.script, err)
		}
	}
}
