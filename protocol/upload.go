package protocol

import "math"

// UploadRequest announces an update of more than Sync.MaxUngrantedBytes. Its frames wait for a Grant. A
// worker repeats the request while it has no frame in flight and may send none.
type UploadRequest struct {
	Seq   uint64
	Bytes int // of all frames
	Acked int `json:",omitzero"` // frames that the worker believes the leader to have
}

// Grant lets a client send the first Frames frames of its update Seq.
type Grant struct {
	Client uint32
	Seq    uint64
	Frames int
}

// uploadRequestRound marks an UploadRequest. No round has that number.
const uploadRequestRound = math.MaxUint64

// AsFrame returns the request as a message of its update, so that it keeps its order among the frames.
func (r UploadRequest) AsFrame() Frame {
	return Frame{Report: &Report{Void: uploadRequestRound}, Bytes: Encode(r)}
}

// IsUploadRequest reports whether f.Bytes is an encoded UploadRequest.
func (f Frame) IsUploadRequest() bool { return f.Report != nil && f.Report.Void == uploadRequestRound }
