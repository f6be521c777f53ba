package ssh

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"weir/cli/internal/launch"
	"weir/internal/words"
)

var (
	// needlessPattern matches the path of a script's log, and the routine entries among a worker's last lines.
	needlessPattern      = regexp.MustCompile(`; its log: ` + launch.StateFolder + `/\S+|\n +\d{4}-\S+  info  .*`)
	missingModulePattern = regexp.MustCompile(`ModuleNotFoundError: No module named '([\w.]+)'\s*$`)
)

// explainFailedStart completes the error of weir run's first start, whose files are about to be removed. It saves the
// output of the first script that has failed.
func (s *backend) explainFailedStart(ctx context.Context, h *Hosts, cause error) error {
	in := h.inspectProcesses(ctx, selectRole(h.Processes, workerRole))
	failed := in.selectProcesses(func(p processState) bool {
		phase, _ := in.describeProcess(p)
		return phase == phaseFailed
	})
	if len(failed) == 0 {
		return cause
	}
	more := adviseOnMissingModule(cause.Error(), failed[0].Machine)
	if file := s.saveOutput(ctx, failed[0]); file != "" {
		more += fmt.Sprintf("\nwhat the script has printed on %s is now in %s", failed[0].Machine, words.ShellQuote(file))
	}
	return launch.Reword(cause, func(text string) string { return needlessPattern.ReplaceAllString(text, "") + more })
}

func adviseOnMissingModule(failure, machine string) string {
	switch found := missingModulePattern.FindStringSubmatch(failure); {
	case found == nil:
		return ""
	case found[1] == "weir": // pip install weir would install another project
		return "\nweir's package is on the PYTHONPATH that the command gets: add to that variable, and neither replace nor ignore it"
	default:
		return fmt.Sprintf("\n%s lacks the module %s: install it there, or activate its environment with --setup", machine, found[1])
	}
}

// saveOutput returns a temporary file with the end of what a worker's scripts have printed, or "".
func (s *backend) saveOutput(ctx context.Context, worker Process) string {
	var output launch.LimitedBuffer
	if s.IsPrivate || s.RunInWorkerFolder(ctx, worker.ID, &output, "cat trainers/*.log | tail -c 1000000") != nil || len(output) == 0 {
		return ""
	}
	dir, err := os.MkdirTemp("", "weir-"+s.Name+"-")
	if file := filepath.Join(dir, "script.log"); err == nil && os.WriteFile(file, output, 0o600) == nil {
		return file
	}
	return ""
}
