package protocol

// Timing is what a worker has measured of a round besides its download and its training, in nanoseconds.
type Timing struct {
	// SentAt is when the update's upload began, on the clock of Sync.Stamp of the leader of Term.
	Term   uint64
	SentAt int64

	WorkerStartup  int64 `json:",omitzero"` // from the start of the worker's process until it joined the run
	TrainerStartup int64 `json:",omitzero"` // the round has waited for its trainer's process to start
	Failed         int64 `json:",omitzero"` // attempts that have failed, and the delays after them
	Encode         int64 `json:",omitzero"` // encoding the update, and saving the client's state
}

func (t *Timing) isValid() bool {
	isDuration := min(t.WorkerStartup, t.TrainerStartup, t.Failed, t.Encode) >= 0 &&
		max(t.WorkerStartup, t.TrainerStartup, t.Failed, t.Encode) <= maxRoundDuration
	const maxReading = 1 << 61 // differences of such readings do not overflow
	return isDuration && t.SentAt > -maxReading && t.SentAt < maxReading
}

// Phases are the nanoseconds of a round that the leader puts into the log. The zero value says that they
// were not measured, so Upload is at least 1.
type Phases struct{ Upload, Absent, Startup, Failed, Encode int64 }

// MeasureUpload returns the phases of a round whose update has arrived at the reading now of a leader.
func (t *Timing) MeasureUpload(term uint64, now int64) Phases {
	p := Phases{Upload: 1, Startup: t.TrainerStartup, Failed: t.Failed, Encode: t.Encode}
	if t.Term == term { // otherwise the reading is of another clock
		p.Upload = max(1, now-t.SentAt)
	}
	return p
}

// StampClock lets a worker read the leader's Sync.Stamp at any time. It takes no time for the way of the
// fastest reply, so a measured upload includes one such way, as the way of the assignment belongs to the round.
type StampClock struct {
	Term   uint64
	offset int64
}

// maxDriftPerSample lets the estimate follow a leader whose clock is slower by up to 100 ppm.
const maxDriftPerSample = HelloEvery / 10_000

// AddSample takes the stamp of a reply, and the worker's own times of the request and the reply.
func (c *StampClock) AddSample(term uint64, stamp, sent, heard int64) {
	lowest, highest := stamp-heard, stamp-sent
	if c.Term != term {
		c.Term, c.offset = term, lowest
	}
	c.offset = max(lowest, min(highest, c.offset-maxDriftPerSample))
}

// Convert returns the leader's reading at a time of the worker.
func (c *StampClock) Convert(own int64) int64 { return own + c.offset }
