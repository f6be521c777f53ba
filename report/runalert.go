package report

import (
	"cmp"
	"fmt"
	"strings"

	"weir/internal/ending"
	"weir/report/chart"
)

// statusAlert returns the banner for a run that did not end normally or gave warnings, and
// otherwise nil.
func (l loadedRun) statusAlert() *alert {
	if a := l.endingAlert(); a != nil || len(l.Summary.Warnings) == 0 {
		return a
	}
	return &alert{"The run gave a warning.", capitalise(strings.Join(l.Summary.Warnings, "; ")) + "."}
}

// endingAlert returns the banner for a run that did not end normally, and otherwise nil.
func (l loadedRun) endingAlert() *alert {
	s := l.Summary
	upTo := fmt.Sprintf("The results cover the run up to version %s.", chart.Count(s.Versions))
	switch s.StoppedBy {
	case ending.Diverged:
		return &alert{
			fmt.Sprintf("Diverged after version %s.", chart.Count(s.Versions)),
			"The model or its loss grew without bound. " + l.describeError(),
		}
	case ending.Interrupt:
		return &alert{fmt.Sprintf("Interrupted after version %s.", chart.Count(s.Versions)), upTo + " To resume: " + l.resumeCommand()}
	case ending.Killed:
		return &alert{
			fmt.Sprintf("Incomplete: the record ends at version %s.", chart.Count(s.Versions)),
			"The run is still in progress, or was killed before it wrote a summary. This page is built from its CSV rows, so the clients' shares and time breakdown are missing. To resume a killed run: " + l.resumeCommand(),
		}
	case ending.Error:
		return &alert{fmt.Sprintf("Failed after version %s.", chart.Count(s.Versions)), l.describeError()}
	}
	if why, next := explainNonConvergence(l.Loaded); why != "" {
		text := capitalise(why) + "."
		if next != "" {
			text += " Next: " + next + "."
		}
		return &alert{"The run has not come to rest.", text}
	}
	return nil
}

// resumeCommand returns the command that resumes the run.
func (l loadedRun) resumeCommand() string {
	if l.Summary.Kind == "cluster" {
		return "weir up --resume " + l.Dir
	}
	return "weir sim --resume " + l.Dir
}

// describeError returns a sentence with the error that ended the run.
func (l loadedRun) describeError() string {
	if l.Summary.Error == "" {
		return "The results cover the run up to that point."
	}
	reason := cmp.Or(l.Summary.Divergence, cutDivergenceOfRelease070(l.Summary.Error)) // the title already names the version
	return capitalise(strings.TrimSuffix(reason, ".")) + "."
}
