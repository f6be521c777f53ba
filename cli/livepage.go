package cli

import (
	"path/filepath"
	"time"

	"weir/record"
	"weir/report"
)

// livePageInterval is the minimum time between two rewrites of a running simulation's report.
const livePageInterval = 5 * time.Second

// livePage keeps the report of a running simulation up to date, using at most 2% of the time.
type livePage struct {
	rec         *record.Run
	progress    *progress
	nextRefresh time.Time
	announced   bool
}

func newLivePage(rec *record.Run, show *progress) *livePage {
	return &livePage{rec: rec, progress: show, nextRefresh: time.Now().Add(livePageInterval)}
}

// refresh rewrites the page if it is due. Errors are ignored: they only lose this one page, and an
// error that also affects the record ends the run anyway.
func (l *livePage) refresh() {
	began := time.Now()
	if began.Before(l.nextRefresh) {
		return
	}
	if l.rec.Flush() == nil && report.WriteRunning(l.rec.Dir) == nil && !l.announced {
		l.announced = true
		l.progress.printLine(filepath.Join(l.rec.Dir, record.ReportFile) + " is updated during the run: open it in a browser")
	}
	l.nextRefresh = time.Now().Add(max(livePageInterval, 50*time.Since(began)))
}
