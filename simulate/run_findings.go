package simulate

import (
	"slices"

	"weir/config"
	"weir/internal/diagnose"
	"weir/internal/finding"
	"weir/replica"
)

// findingRelay takes the findings of the user's programs into the journal, and the journal's to the user. Only the
// event loop uses it.
type findingRelay struct {
	revision  uint64 // of the inbox, when the journal was last given its findings
	hasMerged bool   // even without findings, that withdraws those of other code
}

// collectFindings makes the programs' findings go to an inbox too.
func (o *Options) collectFindings() {
	inbox, warn := new(finding.Inbox), o.Machine.Warn
	o.inbox, o.Machine.Warn = inbox, func(err error) {
		inbox.Receive(err)
		if warn != nil {
			warn(err)
		}
	}
}

// listLastingFindings returns the programs' findings that belong in the record.
func (o *Options) listLastingFindings(c *config.Config) []finding.Finding {
	all, _ := o.inbox.List()
	return slices.DeleteFunc(diagnose.Disclose(c, false, all), finding.Finding.IsPassing)
}

// exchangeFindings passes on the findings since the last call.
func (r *findingRelay) exchangeFindings(j *replica.Journal, c *config.Config, o *Options) {
	if _, revision := o.inbox.List(); revision != r.revision || !r.hasMerged {
		r.revision, r.hasMerged = revision, true
		j.Relayed.Merge(finding.Relay{Code: o.Code, Findings: o.listLastingFindings(c)})
	}
	for _, f := range j.TakeNewFindings() {
		if f.Kind.IsUrgent() {
			o.warn(f)
		}
	}
}

func (o *Options) warn(f finding.Finding) {
	if o.Warn != nil {
		o.Warn(f)
	}
}
