package trainer

import (
	"bufio"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/internal/json"
	"weir/internal/phase"
	"weir/problem"
)

// phasesSuffix ends the name of a file beside a prepared script's log, with a line for each phase.Change. Its time of
// modification is when the script was last seen, since a machine that loses its power notes no end.
const phasesSuffix = ".phases"

// maxPhasesBytes is the size from which that file gets no further lines.
const maxPhasesBytes = 64 << 20

// scriptPhases follows the prepared scripts of a pool. It is safe for concurrent use, and nil for other programs.
type scriptPhases struct {
	logs string // empty keeps no history

	mu       sync.Mutex
	trackers map[int]*phase.Tracker
}

func newScriptPhases(c *Config, r *RunInfo) *scriptPhases {
	if !r.IsPrepared {
		return nil
	}
	return &scriptPhases{logs: c.Logs, trackers: map[int]*phase.Tracker{}}
}

// track calls use with the tracker of a client.
func (p *scriptPhases) track(client int, use func(t *phase.Tracker, now time.Time)) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.trackers[client] == nil {
		p.trackers[client] = new(phase.Tracker)
		if info, err := os.Stat(p.locate(client)); p.logs != "" && err == nil {
			p.appendChange(client, phase.Change{Time: toUnixSeconds(info.ModTime()), Name: phase.Absent})
		}
	}
	use(p.trackers[client], time.Now())
}

// enter begins a phase, and returns the one that has ended. A reason says that a crash has ended it.
func (p *scriptPhases) enter(client int, name phase.Name, reason string) (ended phase.Name, since time.Time) {
	p.track(client, func(t *phase.Tracker, now time.Time) {
		ended, since = t.Phase()
		isStillRestarting := ended == phase.Restarting && name == phase.Loading
		if !isStillRestarting && (ended != name || reason != "") {
			p.appendChange(client, t.Enter(name, reason, now))
		}
	})
	return ended, since
}

func (p *scriptPhases) locate(client int) string {
	return filepath.Join(p.logs, fmt.Sprint(client, phasesSuffix))
}

// appendChange ignores errors: a full disk must not stop the script.
func (p *scriptPhases) appendChange(client int, c phase.Change) {
	line, err := json.Marshal(c)
	if p.logs == "" || err != nil || os.MkdirAll(p.logs, 0o777) != nil {
		return
	}
	file, err := os.OpenFile(p.locate(client), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() < maxPhasesBytes {
		_, _ = file.Write(append(line, '\n'))
	}
}

// listStatuses returns the phases of the scripts by client, and notes that these are alive.
func (p *scriptPhases) listStatuses() (all []phase.Status) {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	now := time.Now()
	for _, client := range slices.Sorted(maps.Keys(p.trackers)) {
		s := p.trackers[client].ReadStatus(now)
		s.Client = uint32(client)
		all = append(all, s)
	}
	p.mu.Unlock()
	for _, s := range all {
		if p.logs != "" && s.Name != phase.Absent {
			_ = os.Chtimes(p.locate(int(s.Client)), now, now) // the history then ends earlier
		}
	}
	return all
}

// ReadPhases returns the history of each prepared script that has one in a folder of logs. Its times count from now, so
// they are negative, and hold for a reader with another clock.
func ReadPhases(logs string, now time.Time) (all []phase.History) {
	names, _ := fs.Glob(os.DirFS(logs), "*"+phasesSuffix) // the pattern is valid
	for _, name := range names {
		var h phase.History
		if _, err := fmt.Sscanf(name+"\n", "%d"+phasesSuffix+"\n", &h.Client); err == nil && readChanges(filepath.Join(logs, name), &h) {
			h.Shift(-toUnixSeconds(now))
			all = append(all, h)
		}
	}
	return all
}

func readChanges(path string, h *phase.History) (hasAny bool) {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var c phase.Change
		if json.Unmarshal(lines.Bytes(), &c) == nil && c.Name != "" { // a crash may have cut a line
			h.Add(c)
			hasAny = true
		}
	}
	if info, err := file.Stat(); err == nil && hasAny {
		h.Add(phase.Change{Time: toUnixSeconds(info.ModTime()), Name: phase.Absent})
	}
	return hasAny
}

func toUnixSeconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }

// recordPhase takes the phase that a script has stated.
func (s *session) recordPhase(name phase.Name) {
	if name != phase.Training && name != phase.Validating && name != phase.Saving {
		return
	}
	if ended, since := s.pool.phases.enter(s.number, name, ""); ended == phase.Validating && name != ended {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		s.timer.recordValidation(since)
	}
}

// recordEnd notes the end of a script's process. It is a crash unless the run is over for the script.
func (s *session) recordEnd() {
	if s.hasFinalModel.Load() || s.pool.run.IsDDP || s.pool.shutdownReason() != nil {
		s.pool.phases.enter(s.number, phase.Absent, "")
		return
	}
	cause := s.exitErr
	if s.progress.failure != nil {
		cause = s.progress.failure.toError()
	}
	reason, _, _ := strings.Cut(cause.What, logPathPrefix)
	s.pool.phases.enter(s.number, phase.Restarting, problem.Brief(reason))
}
