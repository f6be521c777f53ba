package agent

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"go.uber.org/zap/zapcore"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/logline"
	"weir/service/keeper"
	"weir/service/member"
)

const (
	logOffsetsFile    = ".sent" // in a run's folder: how many bytes of each log have been processed
	logUploadInterval = time.Second
	maxLogUploadBytes = 64 << 10 // per log and upload; small enough for a slow link
)

// logUploader pushes to the servers the log lines that the site lets submitters read. The servers
// cannot pull them, because a site accepts no connections.
type logUploader struct {
	link *member.Link
	dir  string

	mu             sync.Mutex
	level          string
	isActiveByRun  map[uint64]bool // by run: whether its worker should run; false entries get one last upload
	isPrivateByRun map[uint64]bool // for the same runs: whether it has differential privacy, and so uploads nothing
}

// setRuns sets the runs whose workers should be running, which of them are private, and the logs
// setting of site.yaml.
func (l *logUploader) setRuns(wanted, private map[uint64]bool, level string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.level = level
	for run := range l.isActiveByRun {
		l.isActiveByRun[run] = false
	}
	maps.Copy(l.isActiveByRun, wanted)
	maps.Copy(l.isPrivateByRun, private)
}

// uploadLoop uploads new log lines periodically until ctx is done.
func (l *logUploader) uploadLoop(ctx context.Context) {
	tick := time.NewTicker(logUploadInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l.mu.Lock()
		runs, level := maps.Clone(l.isActiveByRun), l.level
		maps.DeleteFunc(runs, func(run uint64, _ bool) bool { return l.isPrivateByRun[run] })
		maps.DeleteFunc(l.isActiveByRun, func(_ uint64, wanted bool) bool { return !wanted })
		maps.DeleteFunc(l.isPrivateByRun, func(run uint64, _ bool) bool { return !l.isActiveByRun[run] })
		l.mu.Unlock()
		for run := range runs {
			l.uploadRunLogs(ctx, run, level)
		}
	}
}

// uploadRunLogs uploads the new log lines of a run's worker. At level "all" it also uploads those
// of the run's trainers.
func (l *logUploader) uploadRunLogs(ctx context.Context, run uint64, level string) {
	dir := keeper.RunFolder(l.dir, run)
	offsets := map[string]int64{}
	if text, err := os.ReadFile(filepath.Join(dir, logOffsetsFile)); err == nil {
		json.Unmarshal(text, &offsets) //nolint:errcheck // at worst, lines are uploaded twice
	}
	before := maps.Clone(offsets)
	var newLines []byte
	for _, folder := range []string{keeper.LogsFolder, member.StateFolder + "/trainers"} {
		entries, _ := os.ReadDir(filepath.Join(dir, folder)) //nolint:errcheck // the folder may not exist yet
		for _, e := range entries {
			name := folder + "/" + e.Name()
			if len(newLines) < maxLogUploadBytes {
				lines := readLinesFrom(filepath.Join(dir, name), offsets[name])
				offsets[name] += int64(len(lines))
				switch isWorker := folder == keeper.LogsFolder; {
				case level == "all" && isWorker:
					newLines = append(newLines, formatWorkerLog(lines, zapcore.DebugLevel)...)
				case level == "all":
					newLines = append(newLines, lines...)
				case level == "errors" && isWorker:
					newLines = append(newLines, formatWorkerLog(lines, zapcore.WarnLevel)...)
				}
			}
		}
	}
	if maps.Equal(offsets, before) || len(newLines) > 0 && l.link.Call(ctx, fmt.Sprintf("/runs/%d/log", run), newLines, nil) != nil {
		return
	}
	if text, err := json.Marshal(offsets); err == nil {
		atomicfile.WriteBytesNoSync(filepath.Join(dir, logOffsetsFile), text) //nolint:errcheck // at worst, lines are uploaded twice
	}
}

// readLinesFrom returns complete lines of a file from a byte offset, or part of an overlong line.
func readLinesFrom(path string, offset int64) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.NewSectionReader(f, offset, maxLogUploadBytes)) //nolint:errcheck // a partial read is fine
	if end := bytes.LastIndexByte(text, '\n') + 1; end > 0 || len(text) < maxLogUploadBytes {
		return text[:end]
	}
	return text
}

// formatWorkerLog returns the lines of a worker's log from a minimum level on, as text. Output that is
// no log entry, such as the worker's final error or a panic, counts as an error.
func formatWorkerLog(lines []byte, minLevel zapcore.Level) (text []byte) {
	for line := range bytes.Lines(lines) {
		if entry := logline.Parse(string(line)); entry.Level >= minLevel {
			text = append(text, entry.Text...)
		}
	}
	return text
}
