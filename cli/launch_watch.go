package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/coordinator/web"
)

// launchWatcher gives weir top, weir logs and weir launch status their view of a launch.
type launchWatcher struct {
	launch     *launch.Launch
	backend    launch.Backend
	disconnect func()
}

func isLaunchFolder(dir string) bool { return dir != "" && runfolder.PathExists(dir, launch.SpecFile) }

func newLaunchWatcher(dir string, term console.Terminal) (launchWatcher, error) {
	l, err := launch.Open(dir)
	if err != nil {
		return launchWatcher{}, err
	}
	b, disconnect := openBackend(l, term)
	return launchWatcher{l, b, disconnect}, nil
}

// formatLaunchProgress returns a run's headline, which always has the run's stated wait.
func formatLaunchProgress(s web.Status) string {
	line := formatStatusHeadline(s)
	if s.Stopped == "" && !strings.Contains(line, s.Stall) {
		line += "  " + s.Stall
	}
	return line
}

// NewestStatus returns the nodes' status, with what the cluster says of the processes as alarms.
func (w launchWatcher) NewestStatus(ctx context.Context) (web.Status, error) {
	if w.launch.Nodes == 0 {
		return web.Status{}, console.Usagef("%s is a %s, which has no status: see weir logs %s", w.launch.Name, w.launch.Kind, w.launch.Dir)
	}
	s, err := w.backend.Observe(ctx)
	if s.Why != "" {
		s.Notes = append(s.Notes, s.Why)
	}
	switch {
	case err != nil:
		return web.Status{}, err
	case s.Status == nil && s.Stage == launch.Finished:
		return web.Status{}, fmt.Errorf("%s has ended: %s fetches its results", w.launch.Name, w.launch.FormatCommand("wait"))
	case s.Status == nil:
		return web.Status{}, errors.New(cmp.Or(strings.Join(s.Notes, "\n"), "no node of "+w.launch.Name+" answers yet"))
	}
	for _, note := range s.Notes {
		for line := range strings.SplitSeq(note, "\n") {
			s.Status.Alarms = append(s.Status.Alarms, web.Alarm{Text: line})
		}
	}
	return *s.Status, nil
}

// Close implements statusSource.
func (w launchWatcher) Close() { w.disconnect() }

// launchLogInterval is the time between two copies of a launch's logs, each of which asks every machine.
const launchLogInterval = 3 * time.Second

// mirrorLogs returns a function that updates the logs in dir, and reports whether more will come.
func (w launchWatcher) mirrorLogs(ctx context.Context, term console.Terminal, dir string) func() (bool, error) {
	var lastCopy time.Time
	hasWarned, output := false, launch.OutputMirror{}
	return func() (bool, error) {
		if time.Since(lastCopy) < launchLogInterval {
			return true, nil
		}
		var s launch.State
		var err error
		if w.launch.Traits().Subject != launch.Site { // a site never ends
			s, err = w.backend.Observe(ctx)
		}
		if err == nil {
			err = w.backend.CopyLogs(ctx, filepath.Join(dir, "logs"))
			output.CopyNew(ctx, w.launch, w.backend, filepath.Join(dir, "logs"))
		}
		if lastCopy = time.Now(); errors.As(err, new(*launch.MissingResults)) {
			if !hasWarned && ctx.Err() == nil {
				fmt.Fprintf(term.Err, "weir: warning: some logs are missing: %v\n", err)
			}
			err, hasWarned = nil, true
		}
		return s.Stage == launch.Running, err
	}
}

// scriptPollInterval is the time between two readings of a followed script's output.
const scriptPollInterval = time.Second

// followScript prints in the background what the script of one client of a launch prints. The function
// stop prints the rest, and returns when nothing more is written.
func followScript(ctx context.Context, term console.Terminal, launchDir string, client uint32) (stop func(), err error) {
	w, err := newLaunchWatcher(launchDir, term) // a backend serves one goroutine
	if err != nil {
		return nil, err
	}
	follower, err := launch.NewScriptFollower(w.launch, client)
	if err != nil {
		w.Close()
		return nil, err
	}
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		defer w.Close()
		for isLast := false; !isLast && ctx.Err() == nil; {
			select {
			case <-stopping:
				isLast = true
			case <-time.After(scriptPollInterval):
			}
			_ = follower.PrintNew(ctx, w.backend, term.Out) // the wait names a machine that does not answer
		}
	}()
	return sync.OnceFunc(func() {
		close(stopping)
		<-stopped
	}), nil
}
