package coordinator

import (
	"time"

	"weir/client"
	"weir/compress"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
)

// update is a client's update as the leader receives it. An invalid update has a fault and no
// frames.
type update struct {
	client          uint32
	worker          string // name of the sending worker
	process         string
	seq             uint64
	baseVersion     uint64
	report          protocol.Report
	buffer          updateBuffer // holds the frames until the update is proposed; nil if it is invalid
	frames          [][]byte     // the frames that are proposed with the admission
	proposedFrames  int          // frames that precede them, and are already proposed
	rejectionReason ledger.Reason
	trainerError    string // one-line error message if the trainer failed
	fromV3Worker    bool   // see ledger.Command.FromV3Worker

	receivedBytes int       // bytes received so far
	reservedBytes int       // bytes reserved from the buffer quota
	lastFrameTime time.Time // arrival time of the newest frame
}

// admissionEntry returns the log entry that asks the ledger to admit the update, without the
// frames.
func (u *update) admissionEntry(now int64) *replica.Admission {
	c := client.NewAdmission(now, compress.ID{Client: u.client, Seq: u.seq, Base: u.baseVersion}, &u.report)
	c.Fault, c.Why, c.FromV3Worker = u.rejectionReason, u.trainerError, u.fromV3Worker
	return &replica.Admission{Command: c, Report: u.report}
}

// logEntries returns the update as log entries: its frames, with the admission in the last entry.
func (u *update) logEntries(now int64) []replica.Entry {
	a := u.admissionEntry(now)
	all := make([]replica.Entry, 0, max(1, len(u.frames)))
	if n := len(u.frames) - 1; n >= 0 {
		for _, frame := range u.frames[:n] {
			all = append(all, replica.Frame{Client: u.client, Seq: u.seq, Bytes: frame})
		}
		a.Before, a.Frame = uint32(u.proposedFrames+n), u.frames[n]
	}
	return append(all, a)
}

// clientRound identifies one round of one client.
type clientRound struct {
	client uint32
	seq    uint64
}
