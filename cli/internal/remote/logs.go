package remote

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"weir/service"
	"weir/service/keeper"
)

// LogMirror copies the logs of a submitted run into a local folder as they grow. Each server has
// the log of its own node, and the logs that sites have sent to it.
type LogMirror struct {
	run     *Run
	dir     string
	offsets map[string]map[string]int64 // bytes already copied, by server and log name
}

// NewLogMirror returns a mirror of a run's logs in the folder dir.
func NewLogMirror(run *Run, dir string) *LogMirror {
	return &LogMirror{run, dir, map[string]map[string]int64{}}
}

// logFetchTimeout limits one request for new log lines. The logs of an unreachable server are
// skipped.
const logFetchTimeout = 10 * time.Second

// Update copies the new lines from all servers, and reports whether the run is still unfinished.
func (m *LogMirror) Update(ctx context.Context) (bool, error) {
	if err := errors.Join(m.run.refresh(ctx), os.MkdirAll(filepath.Join(m.dir, keeper.LogsFolder), 0o700)); err != nil {
		return false, err
	}
	servers := m.run.Link.Membership().Servers
	faults := make([]error, len(servers))
	var all sync.WaitGroup
	for i, server := range servers {
		if m.offsets[server.Name] == nil {
			m.offsets[server.Name] = map[string]int64{}
		}
		has := m.offsets[server.Name]
		all.Go(func() { faults[i] = m.copyFromServer(ctx, server, has) })
	}
	all.Wait()
	for _, fault := range faults {
		if fault == nil {
			return !m.run.State.IsFinished(), nil
		}
	}
	return false, RefusalAsUsageError(faults[0])
}

func (m *LogMirror) copyFromServer(ctx context.Context, server service.Member, offsets map[string]int64) error {
	for more := true; more; {
		var news map[string][]byte
		within, cancel := context.WithTimeout(ctx, logFetchTimeout)
		err := m.run.Link.CallServer(within, server, m.run.APIPath("/logs"), offsets, &news)
		cancel()
		if err != nil {
			return err
		}
		size := 0
		for name, text := range news {
			f, err := os.OpenFile(filepath.Join(m.dir, keeper.LogsFolder, filepath.Base(name)), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
			if err == nil {
				_, err = f.Write(text)
				err = errors.Join(err, f.Close())
			}
			if err != nil {
				return fmt.Errorf("copying a log: %w", err)
			}
			offsets[name], size = offsets[name]+int64(len(text)), size+len(text)
		}
		more = size >= service.MaxLogResponseBytes
	}
	return nil
}

// LogPollInterval is the time between two polls for new log lines.
const LogPollInterval = 200 * time.Millisecond
