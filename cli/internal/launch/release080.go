package launch

import (
	"context"
	"regexp"
	"strconv"

	"weir/cli/internal/delivery"
	"weir/internal/finding"
	"weir/record"
	"weir/trainer"
)

// Only launches of release 0.8.0 need this file. Their workers record no exits, but have findings for the bad ones.

var (
	scriptResultPattern = regexp.MustCompile(`(?m)^trainers/(\d+)\.files/.*"complete": (true|false)`)
	badEndingPattern    = regexp.MustCompile(`"(` + string(finding.FailedEnding+"|"+finding.TerminatedEnding) + `)"`)
)

// ReadOldScripts returns those scripts of a worker that have ended their training, once the worker has ended.
func ReadOldScripts(ctx context.Context, b Backend, worker string) (scripts []delivery.Script, err error) {
	var out LimitedBuffer
	err = b.RunInWorkerFolder(ctx, worker, &out, "[ ! -e ending ] || exit 0; "+
		"grep -Hs complete trainers/*.files/"+trainer.ScriptResultFile+"; grep -s kind "+record.WorkerFindingsFile+"; true")
	for _, found := range scriptResultPattern.FindAllStringSubmatch(string(out), -1) {
		s := delivery.Script{Worker: worker}
		s.Client, _ = strconv.Atoi(found[1]) // an overflow names no client
		s.HasExited, s.IsComplete = true, found[2] == "true"
		if badEndingPattern.Match(out) {
			s.Error = "a script of " + worker + " has failed after the run"
		}
		scripts = append(scripts, s)
	}
	return scripts, err
}
