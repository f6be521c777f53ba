package trainer

import (
	"os"
	"path/filepath"
	"regexp"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// The process of a script for torchrun is the launcher of one machine's ranks. It waits for those of the other machines, so all
// start at once, and none starts again. Its exit status alone says how it has ended: see PROTOCOL.md.

// hasEndedJob reports whether the ranks of a process that has exited have come to their end.
func (s *session) hasEndedJob() bool {
	return s.pool.run.IsDDP && s.ready && s.exitStatus == 0 && !s.killed && s.killReason == nil
}

// endJob notes the end of a machine's ranks. A failure ends the pool. s is nil if the launcher could not be run.
func (p *pool) endJob(number int, s *session, exitErr *Error) {
	if s == nil || !s.hasEndedJob() {
		if exitErr.fatal = true; p.shutdownReason() == nil { // ranks that weir has ended are not the cause
			p.recordExit(number, exitErr)
		}
		p.shutDown(exitErr)
		return
	}
	folder := p.kept.ownFolder(number)
	if text, err := json.Marshal(ScriptResult{IsComplete: true}); err == nil && os.MkdirAll(folder, 0o777) == nil {
		_ = atomicfile.WriteBytes(filepath.Join(folder, ScriptResultFile), text) // without it, the delivery states a doubt
	}
	p.recordExit(number, nil)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endedJobs = append(p.endedJobs, number)
	p.stateChanged.Broadcast()
}

// missingRankPattern matches the errors of a script that expects the variables of torchrun.
var missingRankPattern = regexp.MustCompile(
	`KeyError: '(LOCAL_RANK|RANK|WORLD_SIZE|MASTER_ADDR|MASTER_PORT)'|environment variable [A-Z_]+ expected, but not set`)

// adviseOnRanks returns what follows the error of a prepared script with the given output, or "".
func adviseOnRanks(output string) string {
	if !missingRankPattern.MatchString(output) {
		return ""
	}
	return ". It expects the variables of torchrun: start it with weir run --ddp, which sets them"
}
