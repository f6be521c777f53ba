package web

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/finding"
	"weir/record"
	"weir/report"
	"weir/report/chart"
)

// buildLivePage builds the live dashboard page for the run's current state.
func buildLivePage(n Node, r *http.Request) report.LivePage {
	s := n.Status(r.Context())
	history, summary := n.ChartData()
	page := report.LivePage{
		Kicker: s.pageCaption(), Title: s.Run, Lede: s.summaryLines(), Figures: s.headlineMetrics(&summary),
		History: history, Summary: summary,
		Machines: []report.Table{workerTable(&s), nodeTable(&s)},
		Tables:   []report.Table{clientTable(&s, parseClientQuery(r.URL.Query()))},
		Source:   "reported by " + s.Node + ", refreshed every second", Over: s.Stopped != "",
	}
	for _, f := range s.Findings {
		if !f.IsPassing() || f.Kind == finding.Standstill {
			page.Alarms = append(page.Alarms, report.Alert{Title: "Warning:", Text: f.String() + "."})
		}
	}
	for _, text := range s.SlowWorkers {
		if !s.IsEmulated { // the config has asked for these speeds
			page.Alarms = append(page.Alarms, report.Alert{Title: "Slow machine:", Text: text + "."})
		}
	}
	for _, a := range s.Alarms {
		page.Alarms = append(page.Alarms, report.Alert{Title: "Alarm:", Text: a.Text + "."})
	}
	if s.Leader == "" && s.Stopped == "" {
		page.Alert = &report.Alert{Title: "No leader.", Text: s.explainNoLeader()}
	}
	return page
}

func (s *Status) pageCaption() string {
	role := ""
	for _, n := range s.Nodes {
		if n.ID == s.Node {
			role = ", " + n.Role
		}
	}
	return fmt.Sprintf("weir · live from %s%s", s.Node, role)
}

// summaryLines summarises the state of the run in a sentence.
func (s *Status) summaryLines() []string {
	switch {
	case s.Stopped != "" && s.Stall == "":
		reason := describeStopReason(s.Stopped)
		return []string{fmt.Sprintf("Finished: %s after version %s and %s.", reason, chart.Count(s.Version), chart.Time(s.Time))}
	case s.Leader == "":
		return nil // the page's alert covers this case
	case s.Waiting > 0:
		lede := []string{fmt.Sprintf("Waiting for %s to join before the run starts.", formatClientCount(s.Waiting))}
		if len(s.Awaits) > 0 {
			lede = append(lede, "Missing: "+strings.Join(s.Awaits, ", ")+".")
		}
		return lede
	case s.Stall != "":
		return []string{fmt.Sprintf("Version %s after %s; %s.", chart.Count(s.Version), chart.Time(s.Time), s.Stall)}
	case s.Version == 0:
		return []string{"Started; no version is committed yet."}
	}
	lede := fmt.Sprintf("Version %s after %s; %s is the leader.", chart.Count(s.Version), chart.Time(s.Time), s.Leader)
	if s.Done > 0 {
		lede = fmt.Sprintf("Version %s after %s, %s of the run; %s is the leader.", chart.Count(s.Version), chart.Time(s.Time),
			chart.Percent(s.Done), s.Leader)
	}
	return []string{lede}
}

// describeStopReason describes a stop reason.
func describeStopReason(stopped string) string {
	if config.IsStopCondition(stopped) {
		return "ended by stop." + stopped
	}
	return stopped
}

func formatClientCount(n int) string {
	if n == 1 {
		return "1 client"
	}
	return chart.Count(uint64(n)) + " clients"
}

// explainNoLeader explains why there is no leader.
func (s *Status) explainNoLeader() string {
	reachable := 0
	for _, n := range s.Nodes {
		if n.Role != RoleGone && n.Role != RoleUnknown {
			reachable++
		}
	}
	return fmt.Sprintf("%d of %d nodes are reachable, and %d are needed to elect a leader. No updates are lost: clients keep each update until it is confirmed as committed.",
		reachable, len(s.Nodes), len(s.Nodes)/2+1)
}

// headlineMetricCount is the number of headline metrics that fill the page's rows. The last ones in
// the list appear only in runs with few evaluation metrics.
const headlineMetricCount = 8

// describeSpending returns the progress of a run with stop.steps.
func (s *Status) describeSpending() []report.KeyStatistic {
	if s.StepBudget == 0 {
		return nil
	}
	facts := []report.KeyStatistic{{Name: "Steps", Value: chart.Count(s.Steps), Note: "of " + chart.Count(s.StepBudget)}}
	if s.Samples > 0 && s.Time > 0 {
		facts = append(facts, report.KeyStatistic{
			Name: "Samples per second", Value: chart.Number(float64(s.Samples) / s.Time), Note: "of all clients, since the start",
		})
	}
	if s.LearningRate != nil {
		rate := chart.Number(*s.LearningRate)
		facts = append(facts, report.KeyStatistic{Name: "Learning rate", Value: rate, Note: "of the newest update"})
	}
	return facts
}

func (s *Status) headlineMetrics(summary *record.Summary) []report.KeyStatistic {
	leader := s.Leader
	if leader == "" {
		leader = "none"
	}
	share := ""
	if s.Done > 0 {
		share = chart.Percent(s.Done) + " of the run"
	}
	facts := []report.KeyStatistic{
		{Name: "Version", Value: chart.Count(s.Version), Note: fmt.Sprintf("%d in the open window", s.Window)},
		{Name: map[bool]string{false: "Time", true: "Emulated time"}[s.IsEmulated], Value: chart.Time(s.Time), Note: share},
		{Name: "Leader", Value: leader, Note: fmt.Sprintf("of %d nodes", len(s.Nodes))},
		{Name: "Active clients", Value: chart.Count(uint64(s.States[Working])), Note: s.describeInactiveClients()},
	}
	facts = append(facts, s.describeSpending()...)
	for i, metric := range summary.Headlines() {
		if m := summary.Metrics[metric]; len(facts) < 6 || i == 0 {
			name := strings.ReplaceAll(metric, "_", " ")
			note := "best " + chart.Number(m.Best) + ", version " + chart.Count(m.AtBestVersion)
			if math.IsNaN(m.Best) {
				note = "no best value yet"
			}
			facts = append(facts, report.KeyStatistic{Name: strings.ToUpper(name[:1]) + name[1:], Value: chart.Number(m.Final), Note: note})
		}
	}
	uploaded := chart.Size(float64(s.BytesUp))
	if s.withholdsUploads() {
		uploaded = "withheld"
	}
	facts = append(facts,
		report.KeyStatistic{
			Name: "Updates committed", Value: chart.Count(s.Updates.Committed),
			Note: fmt.Sprintf("of %s received, %s refused", chart.Count(s.Updates.Sent), chart.Count(s.Updates.Refused)),
		},
		report.KeyStatistic{
			Name: "Staleness", Value: chart.Number(summary.Staleness.Mean),
			Note: fmt.Sprintf("versions on average; 95%% within %d", summary.Staleness.P95),
		},
		report.KeyStatistic{Name: "Bytes up", Value: uploaded, Note: chart.Size(float64(s.BytesDown)) + " down"},
		report.KeyStatistic{
			Name: "Refused", Value: chart.Count(s.Updates.Refused),
			Note: fmt.Sprintf("%s late, %s sent twice", chart.Count(s.Updates.Late), chart.Count(s.Updates.Duplicate)),
		},
	)
	return facts[:headlineMetricCount]
}

// describeInactiveClients describes how many clients are waiting, idle and absent.
func (s *Status) describeInactiveClients() string {
	return fmt.Sprintf("%d waiting, %d idle, %d absent", s.States[Waiting], s.States[Idle], s.States[Absent])
}

func nodeTable(s *Status) report.Table {
	t := report.Table{
		ID: "nodes", Title: "Nodes",
		Note: "Every node holds the log, the ledger and the model. Nodes at the same version have the same digest.",
		Head: []string{"", "role", "version", "digest", "last contact", "disk", "link", "process", "URL"},
	}
	for _, n := range s.Nodes {
		version, pid, digest, contact, disk := "–", "–", "–", "–", "–"
		if n.Sync > 0 {
			disk = chart.Time(n.Sync / 1e3)
		}
		if n.PID > 0 { // the node has reported at least once
			version, pid = chart.Count(n.Version), fmt.Sprint(n.PID)
		}
		if n.Digest != "" {
			digest = fmt.Sprintf("%.12s of %s", n.Digest, chart.Count(n.DigestAt))
		}
		if ago, ok := n.SecondsSinceContact(); ok {
			contact = chart.Time(ago) + " ago"
		}
		t.Rows = append(t.Rows, textCells(n.ID, n.Role, version, digest, contact, disk, n.DescribeLink(), pid, n.HTTP))
	}
	return t
}

func workerTable(s *Status) report.Table {
	t := report.Table{
		ID: "workers", Title: "Workers",
		Note: "Times are means of a round. A worker marked as gone disconnected without leaving the run.",
		Head: []string{"", "process", "joined", "clients", "rounds", "compute", "transfers", "throughput"},
	}
	shown, note := s.SelectShownWorkers()
	if note != "" {
		t.Note += " " + note
	}
	longest := 0.0
	for _, w := range shown {
		longest = max(longest, max(w.Totals.ComputeSeconds, w.Totals.TransferSeconds)/float64(max(1, w.Totals.Rounds)))
	}
	for _, w := range shown {
		joined := chart.Time(w.Joined) + " ago"
		if w.Gone {
			joined = "gone"
		}
		row := textCells(append([]string{w.ID, w.Process, joined, config.NewClientIDs(w.Clients).String()}, w.FormatRounds()...)...)
		if scale := longest * float64(w.Totals.Rounds); scale > 0 {
			row[5].Bar, row[6].Bar = int(100*w.Totals.ComputeSeconds/scale), int(100*w.Totals.TransferSeconds/scale)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// FormatRounds returns the worker's number of rounds, the mean compute and transfer time of a round,
// and the mean rate of a client's transfers.
func (w *WorkerStatus) FormatRounds() []string {
	t := w.Totals
	cells := []string{chart.Count(t.Rounds), "–", "–", "–"}
	if t.Rounds > 0 {
		cells[1] = chart.Time(t.ComputeSeconds / float64(t.Rounds))
	}
	if t.TransferSeconds > 0 {
		cells[2] = chart.Time(t.TransferSeconds / float64(t.Rounds))
		cells[3] = report.FormatRate(8 * float64(t.BytesUp+t.BytesDown) / t.TransferSeconds)
	}
	return cells
}

// DescribeLink returns the peak rate of the node's link in its busier direction, and how much of the
// time the link was at that rate.
func (n *NodeStatus) DescribeLink() string {
	t := n.Load.Out
	if n.Load.In.Bytes > t.Bytes {
		t = n.Load.In
	}
	if t.Peak == 0 {
		return "–"
	}
	return report.FormatRate(t.Peak) + " for " + chart.Percent(t.AtPeak)
}

type clientColumn struct{ header, sortKey string }

// clientColumns are the columns of the table of clients, with their sort keys.
var clientColumns = []clientColumn{
	{"client", "client"},
	{"state", "state"},
	{"staleness", "staleness"},
	{"updates", "updates"},
	{"last loss", "loss"},
	{"blocked", "blocked"},
	{"worker", "worker"},
}

func clientTable(s *Status, query ClientQuery) report.Table {
	t := report.Table{
		ID: "clients", Title: "Clients",
		Note: "Staleness is that of a working client's round so far, and otherwise that of its last update. Blocked is the share of its time spent waiting for the network.",
	}
	found := query.FilterAndSort(s.Clients)
	first, end := query.PageRange(len(found))
	t.Pager = query.pager(first, end, len(found), len(s.Clients))
	for _, c := range clientColumns {
		switch query.Sort {
		case c.sortKey:
			t.Head = append(t.Head, c.header+" ↑")
		case "-" + c.sortKey:
			t.Head = append(t.Head, c.header+" ↓")
		default:
			t.Head = append(t.Head, c.header)
		}
	}
	oldest := uint64(1)
	for _, c := range found[first:end] {
		oldest = max(oldest, c.Staleness)
	}
	for _, c := range found[first:end] {
		row := textCells(fmt.Sprint(c.ID), c.DescribeState(), chart.Count(c.Staleness), chart.Count(c.Updates), formatMetric(c.LastLoss),
			chart.Percent(c.Blocked), c.Worker)
		row[2].Bar = int(100 * c.Staleness / oldest)
		t.Rows = append(t.Rows, row)
	}
	if at := slices.IndexFunc(clientColumns, func(c clientColumn) bool { return c.sortKey == "loss" }); !s.HasLoss() {
		t.Head, t.Pager.Sorts = slices.Delete(t.Head, at, at+1), slices.Delete(t.Pager.Sorts, at, at+1)
		for i, row := range t.Rows {
			t.Rows[i] = slices.Delete(row, at, at+1)
		}
	}
	return t
}

// pager builds the pagination and sorting links of the client table.
func (b ClientQuery) pager(first, end, found, all int) *report.Pager {
	p := &report.Pager{Find: b.Find, Hint: "number, state or worker", Sort: b.Sort}
	for _, c := range clientColumns {
		p.Sorts = append(p.Sorts, b.toggleSort(c.sortKey).relativeURL())
	}
	p.Shown = fmt.Sprintf("%s–%s of %s", chart.Count(uint64(min(first+1, end))), chart.Count(uint64(end)), formatClientCount(found))
	if found < all {
		p.Shown += fmt.Sprintf(" found among %s", chart.Count(uint64(all)))
	}
	b.Page = first/clientsPerPage + 1
	if b.Page > 1 {
		before := b
		before.Page--
		p.Before = before.relativeURL()
	}
	if end < found {
		b.Page++
		p.After = b.relativeURL()
	}
	return p
}

func textCells(values ...string) []report.Cell {
	cells := make([]report.Cell, len(values))
	for i, text := range values {
		cells[i].Text = text
	}
	return cells
}

// formatMetric formats a metric value, or returns a dash for NaN.
func formatMetric(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return chart.Number(v)
}
