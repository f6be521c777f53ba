package replica

import (
	"encoding/binary"

	"weir/internal/wire"
	"weir/protocol"
)

// hasWaitsFlag is set in an Admission's encoded Before field if protocol.Waits follow the report.
const hasWaitsFlag = 1 << 30

func flagWaits(w protocol.Waits) uint32 {
	if w == (protocol.Waits{}) {
		return 0
	}
	return hasWaitsFlag
}

func appendWaits(dst []byte, w protocol.Waits) []byte {
	if flagWaits(w) != 0 {
		for _, nanos := range [...]int64{w.Process, w.Evaluation, w.Function} {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(nanos))
		}
	}
	return dst
}

func (a *Admission) readWaits(r *wire.Reader) {
	if a.Before&hasWaitsFlag != 0 {
		a.Before &^= hasWaitsFlag
		a.Report.Waits = protocol.Waits{Process: int64(r.Uint64()), Evaluation: int64(r.Uint64()), Function: int64(r.Uint64())}
		r.Failed = r.Failed || flagWaits(a.Report.Waits) == 0
	}
}

// limitWaits keeps the waits that a worker claims within its round.
func limitWaits(w protocol.Waits, at Times) protocol.Waits {
	w.Evaluation = min(w.Evaluation, at.Finished-at.Started)
	w.Process = min(w.Process, at.Finished-at.Started-w.Evaluation)
	return w
}
