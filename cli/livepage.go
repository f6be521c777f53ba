package cli

import (
	"path/filepath"
	"time"

	"weir/cli/internal/display"
	"weir/record"
	"weir/report"
)

// liveReportRefreshInterval is the minimum time between two rewrites of a running simulation's
// report.
const liveReportRefreshInterval = 5 * time.Second

// liveReportPage keeps the report of a running simulation up to date, using at most 2% of the time.
type liveReportPage struct {
	runRecord     *record.Run
	progress      *display.Progress
	nextRefresh   time.Time
	pathAnnounced bool
}

func newLiveReportPage(rec *record.Run, show *display.Progress) *liveReportPage {
	return &liveReportPage{runRecord: rec, progress: show, nextRefresh: time.Now().Add(liveReportRefreshInterval)}
}

// refresh rewrites the page if it is due. Errors are ignored: they only lose this one page, and an
// error that also affects the record ends the run anyway.
func (l *liveReportPage) refresh() {
	began := time.Now()
	if began.Before(l.nextRefresh) {
		return
	}
	if l.runRecord.Flush() == nil && report.WriteRunning(l.runRecord.Dir) == nil && !l.pathAnnounced {
		l.pathAnnounced = true
		l.progress.PrintLine(filepath.Join(l.runRecord.Dir, record.ReportFile) + " is updated during the run: open it in a browser")
	}
	l.nextRefresh = time.Now().Add(max(liveReportRefreshInterval, 50*time.Since(began)))
}
