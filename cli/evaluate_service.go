package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/remote"
	"weir/ledger"
	"weir/record"
)

// evaluateInService submits a run with evaluate.only, waits for it, and returns its results. If
// isAddress is set, the model and the config are those of a finished run in the service.
func (c *evaluateCmd) evaluateInService(ctx context.Context, term console.Terminal, isAddress bool) (*evaluation, error) {
	tempDir, err := os.MkdirTemp("", "weir-evaluate-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(tempDir) //nolint:errcheck // in the system's temporary folder
	submission := &submitCmd{To: c.To, Sites: c.Sites, dataFlag: c.dataFlag, Quiet: true}
	var model string
	if isAddress {
		model, err = c.prepareFinishedRun(ctx, term, submission, tempDir)
	} else {
		var m trainedModel
		m, err = c.locateModel(c.Model)
		model, submission.Config, submission.resumeSource.modelPath = m.path, m.configPath, m.path
		warnOfReplacedStart(term, m.cfg, c.Model, filepath.Dir(m.configPath))
	}
	if err != nil {
		return nil, err
	}
	submission.Set = slices.Concat([]string{"evaluate.only=true", "problem.start=" + strconv.Quote(model)}, c.Set)
	address, err := submission.submit(ctx, console.Terminal{Out: io.Discard, Err: term.Err})
	if err != nil {
		return nil, err
	}
	f, err := waitForEvaluation(ctx, term, address)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(tempDir, "evaluation")
	if err := os.Mkdir(dir, 0o777); err != nil {
		return nil, err
	}
	if f.Began != 0 {
		if err := f.Download(ctx, dir); err != nil {
			return nil, remote.RefusalAsUsageError(err)
		}
	}
	s, _, err := record.ReadSummary(dir)
	if err == nil && (s.StoppedBy != ledger.StoppedAfterEvaluation || s.Error != "") {
		err = fmt.Errorf("the evaluation has no results: %s (weir logs %s says more)", f.StatusLine(), address)
	}
	return evaluationOfSummary(&s), err
}

// prepareFinishedRun points the submission at the files of a finished run, and returns the path of its model.
func (c *evaluateCmd) prepareFinishedRun(ctx context.Context, term console.Terminal, submission *submitCmd,
	tempDir string,
) (string, error) {
	if c.Config != "" {
		return "", console.Usagef("--config: %s has its own config; change keys with --set, or weir fetch its model first", c.Model)
	}
	f, cfg, err := submission.openFinishedRun(ctx, c.Model, tempDir)
	if err != nil {
		return "", err
	}
	submission.resumeSource.modelPath = filepath.Join(tempDir, record.ResultFiles[0])
	if err := f.DownloadModel(ctx, submission.resumeSource.modelPath); err != nil {
		return "", remote.RefusalAsUsageError(err)
	}
	if len(submission.Sites) == 0 {
		submission.Sites, err = f.ListRemainingSites(ctx)
	}
	warnOfReplacedStart(term, cfg, f.Address(), submission.resumeSource.bundleFolder)
	return submission.resumeSource.modelPath, err
}

// waitForEvaluation waits until a run has finished, and says what it waits for.
func waitForEvaluation(ctx context.Context, term console.Terminal, address string) (*remote.Run, error) {
	f, err := remote.FindRun(ctx, address)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(term.Err, "weir: the evaluation is run %s\n", address)
	shown := ""
	err = f.PollUntil(ctx, func() bool {
		if f.Waits != shown && f.Waits != "" && !f.Undecided {
			shown = f.Waits
			fmt.Fprintf(term.Err, "weir: %s\n", display.ReplaceUnprintable(f.StatusLine()))
		}
		return f.State.IsFinished()
	})
	if ctx.Err() != nil {
		fmt.Fprintf(term.Err, "weir: interrupted; %s stays in the queue: weir fetch %[1]s downloads it later, and weir stop %[1]s cancels it\n", address)
		return nil, errAlreadyReported
	}
	return f, err
}
