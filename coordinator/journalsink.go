package coordinator

import (
	"errors"

	"weir/problem"
	"weir/record"
)

// journalSink writes the journal's rows to the live page's history and, if there is one, to the run
// record.
type journalSink struct {
	runRecord *record.Run // nil if the node runs in memory
	history   *record.History
}

// Version appends a version's row.
func (r journalSink) Version(v record.VersionRow) error {
	r.history.Add(v)
	if r.runRecord == nil {
		return nil
	}
	return r.runRecord.Version(v)
}

// Update appends an update's row.
func (r journalSink) Update(u record.UpdateRow) error {
	if r.runRecord == nil {
		return nil
	}
	return r.runRecord.Update(u)
}

// Clients stores the per-client metrics of a version.
func (r journalSink) Clients(version uint64, all []problem.Own) error {
	if r.runRecord == nil {
		return nil
	}
	return r.runRecord.Clients(version, all)
}

// Rewind truncates the rows to the counts stored in a snapshot. Without a record, the history
// restarts empty.
func (r journalSink) Rewind(versions, updates int) error {
	*r.history = *record.NewHistory()
	if r.runRecord == nil {
		return nil
	}
	err := r.runRecord.Rewind(versions, updates)
	h, readErr := record.ReadHistory(r.runRecord.Dir)
	if readErr == nil {
		*r.history = *h
	}
	return errors.Join(err, readErr)
}
