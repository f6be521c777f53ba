package record

import (
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/json"
)

// AddFindings adds to Findings and Warnings those findings that exist and are new.
func (s *Summary) AddFindings(all ...finding.Finding) {
	for _, f := range all {
		key := f.Key()
		if f.Kind != "" && !slices.ContainsFunc(s.Findings, func(known finding.Finding) bool { return known.Key() == key }) {
			f = f.WithText()
			s.Findings, s.Warnings = append(slices.Clip(s.Findings), f), append(slices.Clip(s.Warnings), f.Text)
		}
	}
}

// ListFindings returns a finding for each warning, also in a summary up to release 0.7.0.
func (s *Summary) ListFindings() []finding.Finding {
	return append(ListUntypedWarnings(s.Warnings, s.Findings), s.Findings...)
}

// ListUntypedWarnings returns a note for each warning that is not the text of one of the findings.
func ListUntypedWarnings(warnings []string, findings []finding.Finding) (notes []finding.Finding) {
	for _, text := range warnings {
		if !slices.ContainsFunc(findings, func(f finding.Finding) bool { return f.Text == text }) {
			notes = append(notes, finding.NewNote(text))
		}
	}
	return notes
}

// AddLateFindings adds findings to the summary of a finished run. Scripts run on after it has been written.
func AddLateFindings(dir string, late []finding.Finding) error {
	s, isFound, err := ReadSummary(dir)
	known := len(s.Findings)
	if s.AddFindings(late...); err != nil || !isFound || len(s.Findings) == known {
		return err
	}
	return writeSummary(filepath.Join(dir, summaryFile), s)
}

// AmendFindings replaces each finding in the summary of a finished run with one that says more.
func AmendFindings(dir string, amend func(finding.Finding) finding.Finding) error {
	s, isFound, err := ReadSummary(dir)
	hasChanged := false
	for i, old := range s.Findings {
		s.Findings[i] = amend(old)
		if j := slices.Index(s.Warnings, old.Text); j >= 0 && s.Findings[i].Text != old.Text {
			s.Warnings[j], hasChanged = s.Findings[i].Text, true
		}
	}
	if err != nil || !isFound || !hasChanged {
		return err
	}
	return writeSummary(filepath.Join(dir, summaryFile), s)
}

// WorkerFindingsFile has the findings of a worker whose run has ended, in the worker's folder.
const WorkerFindingsFile = "findings.json"

// WriteWorkerFindings writes that file, or removes it if there are no findings.
func WriteWorkerFindings(workerDir string, r finding.Relay) error {
	path := filepath.Join(workerDir, WorkerFindingsFile)
	if len(r.Findings) == 0 {
		return os.RemoveAll(path)
	}
	text, err := json.MarshalIndent(r)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(path, text)
}

// GatherWorkerFindings adds the findings in a worker's folder to the summary of the run in dir.
func GatherWorkerFindings(workerDir, dir string) error {
	var r finding.Relay
	if text, err := os.ReadFile(filepath.Join(workerDir, WorkerFindingsFile)); err != nil || json.Unmarshal(text, &r) != nil {
		return nil //nolint:nilerr // most workers have none, and their logs have them too
	}
	var late finding.Set
	late.Merge(r)
	return AddLateFindings(dir, late)
}
