// Package ending names the reasons for which a run stops, and says what each means for its results.
// The reasons are stored in logs and summaries, and listed in docs/record.md.
package ending

// The reasons. Any other text is an operator's, who has stopped the run.
const (
	Versions = "versions"
	Rounds   = "rounds"
	Steps    = "steps"
	Time     = "time"
	Target   = "target"
	Patience = "patience"

	Evaluation    = "evaluation" // the run only evaluates its initial model
	Scripts       = "finished"   // the clients' programs have reached their last steps
	PrivacyBudget = "budget"
	Clients       = "clients" // too few are left for a buffer that must not shrink, or for aggregate.separation
	Rescue        = "rescue"

	Diverged  = "diverged"
	Error     = "error"
	Interrupt = "interrupt"
	Killed    = "killed" // the record has no summary, so the run may also be in progress
)

// Reason is the stopped_by of a summary. It is empty while a run is in progress.
type Reason string

type traits uint8

const (
	final traits = 1 << iota
	complete
	condition
	failed
	resumable
)

var traitsByReason = map[Reason]traits{
	Versions: final | complete | condition | resumable,
	Rounds:   final | complete | condition | resumable,
	Steps:    final | complete | condition | resumable,
	Time:     final | complete | condition | resumable,
	Target:   final | complete | condition | resumable,
	Patience: final | complete | condition | resumable,

	Evaluation:    final | complete,
	Scripts:       final | complete | resumable,
	PrivacyBudget: final | complete,
	Clients:       final | complete,
	Rescue:        final,

	Diverged:  final | failed,
	Error:     final | failed | resumable,
	Interrupt: resumable,
	Killed:    resumable,
	"":        resumable,
}

func (r Reason) has(t traits) bool {
	all, isNamed := traitsByReason[r]
	if !isNamed {
		all = final
	}
	return all&t != 0
}

// IsFinal reports whether the run has ended, unlike one whose processes were only stopped.
func (r Reason) IsFinal() bool { return r.has(final) }

// IsComplete reports whether the run has trained for as long as its config and its clients allowed.
func (r Reason) IsComplete() bool { return r.has(complete) }

// IsStopCondition reports whether the reason is the name of a key in the config's section stop.
func (r Reason) IsStopCondition() bool { return r.has(condition) }

// EndsAtCommit reports whether the run has stopped with its last version, before any round was assigned from it.
func (r Reason) EndsAtCommit() bool { return r == Versions || r == Rounds || r == Steps }

// HasFailed reports whether the run has ended with an error or has diverged.
func (r Reason) HasFailed() bool { return r.has(failed) }

// CanResume reports whether a cluster's run can go on, if need be with later stop conditions.
func (r Reason) CanResume() bool { return r.has(resumable) }

// QuoteOperator returns the reason to store for an operator's text, which must not make a run that has
// ended look unfinished.
func QuoteOperator(text string) string {
	if Reason(text).IsFinal() {
		return text
	}
	return "by hand: " + text
}
