package causes

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"weir/ledger"
	"weir/record"
)

// WorkerShare describes the rounds of one worker of a cluster. Durations are medians, in seconds.
type WorkerShare struct {
	Name     string     `json:"name"`
	Clients  int        `json:"clients"`
	Rounds   int        `json:"rounds"`
	Compute  float64    `json:"compute_seconds"`
	Transfer *float64   `json:"transfer_seconds,omitempty"` // download and upload; nil if they overlap with training
	Phases   PhaseTimes `json:"phases"`                     // fractions of the run's critical path
	// UpRate and DownRate are the bits per second while any of the worker's clients was
	// transferring; 0 if unknown.
	UpRate   float64 `json:"up_bits_per_second,omitzero"`
	DownRate float64 `json:"down_bits_per_second,omitzero"`

	rounds []*record.UpdateRow // only during the diagnosis
}

// groupByWorker groups the rounds by worker, sorted by name. It returns nil if the record has no workers.
func (r *Analysis) groupByWorker() []WorkerShare {
	byName := map[string]*WorkerShare{}
	for i := range r.updates {
		u := &r.updates[i]
		if name := r.nameWorker(u.Worker); name != "" && u.Verdict != ledger.Duplicate.String() && !u.HasFailed() {
			if byName[name] == nil {
				byName[name] = &WorkerShare{Name: name}
			}
			byName[name].rounds = append(byName[name].rounds, u)
		}
	}
	if len(byName) == 0 {
		return nil
	}
	seconds := 0.0
	r.WalkCriticalPath(func(u *record.UpdateRow, weight float64) {
		t := r.phaseDurations(u)
		seconds += weight * t.Sum()
		if w := byName[r.nameWorker(u.Worker)]; w != nil {
			w.Phases.Add(t, weight)
		}
	})
	var all []WorkerShare
	for _, w := range slices.SortedFunc(maps.Values(byName), func(a, b *WorkerShare) int { return strings.Compare(a.Name, b.Name) }) {
		w.Phases = w.Phases.dividedBy(cmp.Or(seconds, 1))
		w.Clients, w.Rounds, w.Compute = len(groupByClient(w.rounds)), len(w.rounds), quantileOf(w.rounds, computeSeconds, 0.5)
		if !r.pipelined {
			w.Transfer = new(quantileOf(w.rounds, transferSeconds, 0.5))
			w.UpRate, w.DownRate = measureRate(listTransfers(w.rounds, Upload)), measureRate(listTransfers(w.rounds, Download))
		}
		all = append(all, *w)
	}
	return all
}

func groupByClient(rounds []*record.UpdateRow) map[int][]*record.UpdateRow {
	all := map[int][]*record.UpdateRow{}
	for _, u := range rounds {
		all[u.Client] = append(all[u.Client], u)
	}
	return all
}

func computeSeconds(u *record.UpdateRow) float64 { return u.TrainingSeconds() }

func computeSecondsPerSample(u *record.UpdateRow) float64 {
	return computeSeconds(u) / float64(max(1, u.Samples))
}

func logSeconds(u *record.UpdateRow) float64 {
	if u.LogSeconds > 0 { // NaN in the records of earlier builds
		return u.LogSeconds
	}
	return 0
}

// medianLogSeconds returns the median time in the log. It omits the rounds for which that time was
// not measured: the first ones, which can be the majority in a short run on full links.
func medianLogSeconds(rounds []*record.UpdateRow) float64 {
	logged := slices.DeleteFunc(slices.Clone(rounds), func(u *record.UpdateRow) bool { return logSeconds(u) == 0 })
	return quantileOf(logged, logSeconds, 0.5)
}

func transferSeconds(u *record.UpdateRow) float64 {
	return u.Started - u.DownloadStart() + u.Arrived - u.UploadStart()
}

// quantileOf returns the q-quantile of a value over the rounds, rounding the rank down.
func quantileOf(rounds []*record.UpdateRow, value func(*record.UpdateRow) float64, q float64) float64 {
	values := make([]float64, len(rounds))
	for i, u := range rounds {
		values[i] = value(u)
	}
	return computeQuantile(values, q)
}

// computeQuantile sorts values and returns their q-quantile, rounding the rank down, or 0 without values.
func computeQuantile(values []float64, q float64) float64 {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[int(q*float64(len(values)-1))]
}

// transfer is a download or an upload, with its start and end in seconds.
type transfer struct {
	from, to, bits float64
}

// listTransfers returns the downloads or the uploads of rounds, in the order of their starts.
func listTransfers(rounds []*record.UpdateRow, p Phase) (all []transfer) {
	for _, u := range rounds {
		t := transfer{u.UploadStart(), u.Arrived, 8 * float64(u.BytesUp)}
		if p == Download {
			t = transfer{u.DownloadStart(), u.Started, 8 * float64(u.BytesDown)}
		}
		if t.bits > 0 && t.to > t.from {
			all = append(all, t)
		}
	}
	slices.SortFunc(all, func(a, b transfer) int { return cmp.Compare(a.from, b.from) })
	return all
}

// measureRate returns the bits per second during the time in which any transfer was in progress.
func measureRate(all []transfer) float64 {
	var bits, seconds, end float64
	for _, t := range all {
		bits, seconds, end = bits+t.bits, seconds+max(0, t.to-max(t.from, end)), max(end, t.to)
	}
	return bits / cmp.Or(seconds, 1)
}
