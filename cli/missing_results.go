package cli

import (
	"fmt"
	"slices"
	"strings"

	"weir/cli/internal/delivery"
	"weir/internal/finding"
	"weir/record"
)

// lostEndingKinds say that the files which a program writes after the run are missing, or hold another model.
var lostEndingKinds = []finding.Kind{
	finding.FailedEnding, finding.TerminatedEnding, finding.MissedFinalModel,
	"trainer:export_failed", "trainer:script_terminated", "trainer:checkpoints_not_copied", "trainer:own_model_saved",
}

// setFirstStageAside moves the models of a run whose script has trained a further stage by itself, which they lack.
func setFirstStageAside(l *record.Loaded) error {
	if !slices.ContainsFunc(l.Summary.Findings, func(f finding.Finding) bool { return f.Kind == "trainer:training_after_run" }) {
		return nil
	}
	return record.SetFirstStageAside(l.Dir)
}

// checkWholeResult returns an error if a run has trained to its end, but a part of its result is missing. All machines of a
// prepared script write the same files, so the failure of one does no harm if the delivered script is whole.
func checkWholeResult(l *record.Loaded, script delivery.Script) error {
	var kinds []string
	for _, f := range l.Summary.Findings {
		isOfOtherScript := script.IsWhole() || script.HasEndedWell() && !slices.Contains(f.Subject.Clients, uint32(script.Client))
		if isMissingForAll(f) || slices.Contains(lostEndingKinds, f.Kind) && !isOfOtherScript {
			kinds = append(kinds, strings.TrimPrefix(string(f.Kind), "trainer:"))
		}
	}
	if kinds == nil {
		return nil
	}
	slices.Sort(kinds)
	return fmt.Errorf("the training has finished, but a part of its result is missing (%s): see the warnings in weir report %s",
		strings.Join(slices.Compact(kinds), ", "), l.Dir)
}

// isMissingForAll reports whether a finding says that the run's own model, or the one that its config asks for, is missing.
// A script that has saved a machine's own model lacks it too. The refusal of a minority is what the norm bound is for.
func isMissingForAll(f finding.Finding) bool {
	percent, _ := f.Evidence["percent"].(float64)
	return f.Kind == "trainer:own_model" || f.Kind == finding.MissingModels || f.Kind == finding.UnknownMetric ||
		f.Kind == finding.MostlyRefused && percent >= 50
}

// checkWholeLocalResult is checkWholeResult for weir up, which delivers no script. Any prepared one that has ended well will do.
func checkWholeLocalResult(l *record.Loaded, isPrepared bool) error {
	var script delivery.Script
	err := checkWholeResult(l, script)
	for script.HasExited = true; err != nil && isPrepared && script.Client < l.Summary.Clients; script.Client++ {
		err = checkWholeResult(l, script)
	}
	return err
}
