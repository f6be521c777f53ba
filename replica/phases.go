package replica

import (
	"cmp"
	"encoding/binary"
	"math"

	"weir/internal/wire"
	"weir/protocol"
	"weir/record"
)

// A worker measures its download, its training and, with the leader, the upload (protocol.Timing). The time
// that is left of a round is unexplained. In a simulation nothing is left, and runs up to release 0.7.0 have
// no measured upload: there it is all the time after the training.

// hasPhasesFlag is set in an Admission's encoded Before field if protocol.Phases follow the other times.
const hasPhasesFlag = 1 << 28

func flagPhases(p protocol.Phases) uint32 {
	if p == (protocol.Phases{}) {
		return 0
	}
	return hasPhasesFlag
}

func appendPhases(dst []byte, p protocol.Phases) []byte {
	if flagPhases(p) != 0 {
		for _, nanos := range [...]int64{p.Upload, p.Absent, p.Startup, p.Failed, p.Encode} {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(nanos))
		}
	}
	return dst
}

func (a *Admission) readPhases(r *wire.Reader) {
	if a.Before&hasPhasesFlag != 0 {
		a.Before &^= hasPhasesFlag
		p := &a.Report.Phases
		for _, nanos := range [...]*int64{&p.Upload, &p.Absent, &p.Startup, &p.Failed, &p.Encode} {
			*nanos = int64(r.Uint64())
		}
		r.Failed = r.Failed || flagPhases(*p) == 0
	}
}

// LimitPhases shortens the phases of a report until they fit into a round of the given length. They may not
// if the run's clock has stood still, if an earlier process has trained the round, or if the worker lies.
func LimitPhases(r *protocol.Report, roundNanos int64) protocol.Phases {
	p, left := r.Phases, max(0, roundNanos-r.Logged-r.Waited-r.Queued-r.Computed+r.Overlapped)
	for _, nanos := range [...]*int64{&p.Failed, &p.Encode, &p.Upload, &p.Startup, &p.Absent} {
		*nanos = min(*nanos, left)
		left -= *nanos
	}
	p.Upload = max(1, p.Upload)
	return p
}

func sumIncidents(p protocol.Phases) int64 { return p.Absent + p.Startup + p.Failed }

// measureUpload returns the nanoseconds of a round's upload.
func (at Times) measureUpload(r *protocol.Report) int64 {
	return min(at.Arrived-at.Finished, cmp.Or(r.Phases.Upload, math.MaxInt64))
}

// measureTransfers returns the nanoseconds of a round's download and upload.
func (at Times) measureTransfers(r *protocol.Report) int64 {
	return max(0, at.Started+r.Overlapped-at.Assigned-r.Logged-sumIncidents(r.Phases)) + at.measureUpload(r)
}

// addPhases fills in the times of a row that are neither transfers nor training.
func (at Times) addPhases(row *record.UpdateRow, r *protocol.Report) {
	p := r.Phases
	row.AbsentSeconds, row.StartupSeconds, row.FailedSeconds = toSeconds(p.Absent), toSeconds(p.Startup), toSeconds(p.Failed)
	beforeUpload := at.Arrived - at.Finished - at.measureUpload(r)
	encode := min(p.Encode, beforeUpload)
	row.EncodeSeconds, row.UnexplainedSeconds = toSeconds(encode), toSeconds(beforeUpload-encode)
}
