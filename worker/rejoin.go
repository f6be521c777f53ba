package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/internal/semantics"
	"weir/protocol"
	"weir/replica"
	"weir/transport"
)

// Nodes exit within seconds if their folder's run is over, or has another config. A worker that was
// started with them would wait for ever, so it judges by its own folder if no leader responds.

// endedRunLeaderTimeout is how long such a worker listens for a leader that knows better.
const endedRunLeaderTimeout = 10 * time.Second

// ErrRunOver is returned by CheckFolder if the folder's run has finished.
var ErrRunOver = errors.New("the run of this folder is over")

// ErrRunFailed is returned with Config.ReportsFailure if the run has failed or diverged.
var ErrRunFailed = errors.New("the run has failed")

// checkResult returns ErrRunFailed if the config asks for it, and a run has stopped without a result.
func (c *Config) checkResult(stopped string) error {
	if !c.ReportsFailure || replica.HasResult(stopped) {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrRunFailed, strings.TrimPrefix(stopped, "error: "))
}

// CheckFolder returns an error if the worker's folder shows that it would wait in vain: ErrState for
// another config, and ErrRunOver or ErrRunFailed for a run that it saw end. Only then does it call
// dial, to listen for a leader that says otherwise.
func CheckFolder(ctx context.Context, cfg Config, dial func(context.Context) (transport.Conn, error)) error {
	folder := readFolderInfo(cfg.Dir)
	verdict := folder.findObstacle(&cfg)
	if errors.Is(verdict, ErrState) && folder.Stopped == "" && !hasClientFiles(cfg.Dir) { // the worker has never trained for that run
		return os.Remove(folderInfoPath(cfg.Dir))
	}
	if verdict == nil {
		return nil
	}
	listening, cancel := context.WithTimeout(ctx, endedRunLeaderTimeout)
	defer cancel()
	var b protocol.Beat
	conn, err := dial(listening)
	if err == nil {
		defer conn.Close()
		b, err = cfg.Subjects.WithSender(cfg.Name).AwaitHeartbeat(listening, conn)
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && listening.Err() == nil:
		return err
	case err == nil && (b.Run != folder.Run || b.Stopped == "" || b.Evaluating || errors.Is(verdict, ErrState)):
		return nil // the leader decides
	}
	return verdict
}

// findObstacle returns why a worker with this config cannot take part in the folder's run, or nil.
func (f *folderInfo) findObstacle(cfg *Config) error {
	if f.Config == "" || f.Rules == nil {
		return nil
	}
	isStop := func(difference string) bool { return strings.HasPrefix(difference, "stop.") }
	if _, err := cfg.Run.Inherit([]byte(f.Config), *f.Rules); err != nil && !config.IsSteerable(err.Error()) {
		return fmt.Errorf("%w: %s belongs to a run with another config: %w: correct the config, or give a new run its own name or --dir",
			ErrState, cfg.Dir, err)
	}
	// With other stop conditions, the nodes may be started with --resume at any time.
	if f.Stopped == "" || slices.ContainsFunc(config.Differences([]byte(f.Config), cfg.Run.UnderRules(*f.Rules).Shared()), isStop) {
		return nil
	}
	if cfg.AwaitsResume && replica.Failed(f.Stopped) != "" && semantics.Has(*f.Rules, semantics.ResumedFailures) {
		return nil
	}
	if err := cfg.checkResult(f.Stopped); err != nil {
		return err
	}
	return fmt.Errorf("%w; %s", ErrRunOver, replica.AdviseAfterEnd(f.Stopped, *f.Rules))
}

func hasClientFiles(dir string) bool {
	files, err := fs.Glob(os.DirFS(dir), "client-*")
	return err != nil || len(files) > 0
}

// ForgetEnd makes the next worker of a folder wait for its leader, although the run had ended.
func ForgetEnd(dir string) error {
	if folder := readFolderInfo(dir); folder.Stopped != "" {
		if err := folder.forgetFinishedScripts(dir); err != nil {
			return err
		}
		return folder.recordEnd(dir, "")
	}
	return nil
}
