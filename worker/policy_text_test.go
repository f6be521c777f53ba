package worker

import (
	"strings"
	"testing"

	"weir/internal/finding"
	"weir/internal/phase"
	"weir/problem"
	"weir/protocol"
	"weir/trainer"
)

func TestTextLeavesOnlyIfAllowed(t *testing.T) {
	const cell = "patient 4711"
	crash := &trainer.Error{What: "ended with status 1: " + cell}
	for _, policy := range []SitePolicy{{}, {OmitsText: true}, {Silent: true}} {
		cfg := &Config{Rules: policy, watch: newTrainerWatch()}
		cfg.watch.findings.Receive(finding.New(finding.TrainerWarning, nil).Quoting(cell))
		cfg.watch.recordPhases([]phase.Status{{Reason: cell}})
		sender := findingSender{cfg: cfg}
		warnings, _ := sender.listDisclosed()
		failure := policy.describeFailure(&problem.Failure{What: crash.What, Err: crash})
		for _, sent := range []any{failure, warnings, sender.readPhases()} {
			if text := string(protocol.Encode(sent)); strings.Contains(text, cell) != (!policy.OmitsText && !policy.Silent) {
				t.Errorf("%+v sends %s", policy, text)
			}
		}
		if strings.Contains(failure, "status 1") == policy.Silent {
			t.Errorf("%+v sends %s", policy, failure)
		}
	}
}
