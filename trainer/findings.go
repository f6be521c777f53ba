package trainer

import (
	"strings"

	"weir/internal/finding"
)

// reportedFinding is a warning of a program, with its identity.
type reportedFinding struct {
	Kind    string `json:"kind"`
	Subject string `json:"subject"`
	Text    string `json:"text"`
}

// maxSubjectBytes is the length to which the subject of a program's warning is truncated.
const maxSubjectBytes = 100

// toFinding treats a warning without a valid kind as PROTOCOL.md says: its first word is its subject.
func (r reportedFinding) toFinding() finding.Finding {
	shorten := func(text string, limit int) string { return sanitiseLine([]byte(text[:min(len(text), limit)])) }
	text := shorten(r.Text, maxFailureReasonBytes)
	kind, isValid := finding.NewTrainerKind(r.Kind)
	if !isValid {
		kind = finding.TrainerWarning
		r.Subject, _, _ = strings.Cut(text, " ")
	}
	return finding.New(kind, nil).About(shorten(r.Subject, maxSubjectBytes)).Quoting(text)
}

// relayFindings passes on the warnings in a response.
func (s *session) relayFindings(a *response) {
	s.sendsFindings = s.sendsFindings || len(a.Findings) > 0
	for _, text := range append(a.Warnings, a.Warning) {
		if text != "" && !s.sendsFindings { // otherwise it is a copy for earlier releases
			a.Findings = append(a.Findings, reportedFinding{Text: text})
		}
	}
	for _, r := range a.Findings {
		s.pool.warnOnce(r.toFinding())
	}
}

// warnOnce warns the user, unless the pool has made that finding before. All processes make the same ones.
func (p *pool) warnOnce(f error) {
	if added, isNew := p.findings.Receive(f); isNew && p.config.Warn != nil {
		p.config.Warn(added)
	}
}
