package protocol

import "weir/problem"

// UndisclosedFailure replaces the text of a failure that may quote protected data.
const UndisclosedFailure = "the trainer failed; its site does not disclose the reason"

// Disclosed returns the part of a report that may leave the site in a run with differential privacy:
// the schedule. It lists the allowed fields, so that a new field stays at the site.
func (r *Report) Disclosed() *Report {
	public := &Report{
		Report: problem.Report{Unmeasured: true},
		Waited: r.Waited, Queued: r.Queued, Computed: r.Computed, Logged: r.Logged, Blocked: r.Blocked,
		Downloaded: r.Downloaded, Returned: r.Returned, Void: r.Void,
	}
	if r.Failure != "" {
		public.Failure = UndisclosedFailure
	}
	return public
}
