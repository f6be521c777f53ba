package web

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"weir/config"
	"weir/record"
	"weir/report"
	"weir/report/chart"
)

// live is the page with the present state of the run.
func live(n Node, r *http.Request) report.Live {
	s := n.Status(r.Context())
	history, summary := n.SoFar()
	page := report.Live{
		Kicker: s.kicker(), Title: s.Run, Lede: s.lede(), Figures: s.figures(&summary), History: history, Summary: summary,
		Tables: []report.Table{nodeTable(&s), workerTable(&s), clientTable(&s, browsing(r.URL.Query()))},
		Source: "what " + s.Node + " says, every second", Over: s.Stopped != "",
	}
	for _, a := range s.Alarms {
		page.Lede = append(page.Lede, "Alarm: "+a.Text+".")
	}
	if s.Leader == "" && s.Stopped == "" {
		page.Alert = &report.Alert{Title: "Nobody leads.", Text: s.leaderless()}
	}
	return page
}

func (s *Status) kicker() string {
	role := ""
	for _, n := range s.Nodes {
		if n.ID == s.Node {
			role = ", " + n.Role
		}
	}
	return fmt.Sprintf("weir · live from %s%s", s.Node, role)
}

// lede summarises the state of the run in a sentence.
func (s *Status) lede() []string {
	switch {
	case s.Stopped != "":
		return []string{fmt.Sprintf("Over: %s after version %s and %s.", ended(s.Stopped), chart.Count(s.Version), chart.Time(s.Time))}
	case s.Leader == "":
		return nil // the alert says it
	case s.Waiting > 0:
		lede := []string{fmt.Sprintf("Waiting for %s, with which the run starts.", clients(s.Waiting))}
		if len(s.Awaits) > 0 {
			lede = append(lede, "Not there: "+strings.Join(s.Awaits, ", ")+".")
		}
		return lede
	case s.Version == 0:
		return []string{"Started; no version is committed yet."}
	}
	lede := fmt.Sprintf("Version %s after %s; %s leads.", chart.Count(s.Version), chart.Time(s.Time), s.Leader)
	if s.Done > 0 {
		lede = fmt.Sprintf("Version %s after %s, %s of the run; %s leads.", chart.Count(s.Version), chart.Time(s.Time),
			chart.Percent(s.Done), s.Leader)
	}
	return []string{lede}
}

// ended describes a stop reason.
func ended(stopped string) string {
	switch stopped {
	case "versions", "time", "target":
		return "ended by stop." + stopped
	}
	return stopped
}

func clients(n int) string {
	if n == 1 {
		return "1 client"
	}
	return chart.Count(uint64(n)) + " clients"
}

// leaderless says why there is no leader.
func (s *Status) leaderless() string {
	there := 0
	for _, n := range s.Nodes {
		if n.Role != RoleGone && n.Role != RoleUnknown {
			there++
		}
	}
	return fmt.Sprintf("%d of %d nodes answer, and %d are needed. No update is lost meanwhile: clients keep what they have not been told is committed.",
		there, len(s.Nodes), len(s.Nodes)/2+1)
}

// shownFacts is the number of figures that fill the page's rows. The last figures are shown only in
// runs with few evaluated metrics.
const shownFacts = 8

func (s *Status) figures(so *record.Summary) []report.Fact {
	leader := s.Leader
	if leader == "" {
		leader = "nobody"
	}
	facts := []report.Fact{
		{Name: "Version", Value: chart.Count(s.Version), Note: fmt.Sprintf("%d in the open window", s.Window)},
		{Name: "Time", Value: chart.Time(s.Time), Note: chart.Percent(s.Done) + " of the run"},
		{Name: "Leader", Value: leader, Note: fmt.Sprintf("of %d nodes", len(s.Nodes))},
		{Name: "Clients at work", Value: chart.Count(uint64(s.States[Working])), Note: s.others()},
	}
	for _, metric := range so.Headlines() {
		if m := so.Metrics[metric]; len(facts) < 6 {
			name := strings.ReplaceAll(metric, "_", " ")
			facts = append(facts, report.Fact{
				Name: strings.ToUpper(name[:1]) + name[1:], Value: chart.Number(m.Final),
				Note: "best " + chart.Number(m.Best) + ", version " + chart.Count(m.AtBestVersion),
			})
		}
	}
	facts = append(facts,
		report.Fact{
			Name: "Updates committed", Value: chart.Count(s.Updates.Committed),
			Note: fmt.Sprintf("of %s that came, %s refused", chart.Count(s.Updates.Sent), chart.Count(s.Updates.Refused)),
		},
		report.Fact{
			Name: "Staleness", Value: chart.Number(so.Staleness.Mean),
			Note: fmt.Sprintf("versions on average; 95%% within %d", so.Staleness.P95),
		},
		report.Fact{Name: "Bytes up", Value: chart.Size(float64(s.BytesUp)), Note: chart.Size(float64(s.BytesDown)) + " down"},
		report.Fact{
			Name: "Refused", Value: chart.Count(s.Updates.Refused),
			Note: fmt.Sprintf("%s late, %s sent twice", chart.Count(s.Updates.Late), chart.Count(s.Updates.Duplicate)),
		},
	)
	return facts[:shownFacts]
}

// others counts the clients that are not at work.
func (s *Status) others() string {
	return fmt.Sprintf("%d wait, %d idle, %d absent", s.States[Waiting], s.States[Idle], s.States[Absent])
}

func nodeTable(s *Status) report.Table {
	t := report.Table{
		ID: "nodes", Title: "Nodes",
		Note: "Every node holds the log, the ledger and the model. Nodes at the same version have the same digest.",
		Head: []string{"", "role", "version", "digest", "last contact", "process", "shows itself at"},
	}
	for _, n := range s.Nodes {
		version, pid, digest, contact := "–", "–", "–", "–"
		if n.PID > 0 { // it has reported
			version, pid = chart.Count(n.Version), fmt.Sprint(n.PID)
		}
		if n.Digest != "" {
			digest = fmt.Sprintf("%.12s of %s", n.Digest, chart.Count(n.DigestAt))
		}
		if ago, ok := n.Contact(); ok {
			contact = chart.Time(ago) + " ago"
		}
		t.Rows = append(t.Rows, texts(n.ID, n.Role, version, digest, contact, pid, n.HTTP))
	}
	return t
}

func workerTable(s *Status) report.Table {
	t := report.Table{
		ID: "workers", Title: "Workers", Note: "A worker that is gone ended without leaving the run.",
		Head: []string{"", "process", "joined", "clients"},
	}
	for _, w := range s.Workers {
		joined := chart.Time(w.Joined) + " ago"
		if w.Gone {
			joined = "gone"
		}
		t.Rows = append(t.Rows, texts(w.ID, w.Process, joined, config.NewClientIDs(w.Clients).String()))
	}
	return t
}

type clientColumn struct{ head, sort string }

// clientColumns are the columns of the table of clients, with their sort keys.
var clientColumns = []clientColumn{
	{"client", "client"},
	{"does", "state"},
	{"staleness", "staleness"},
	{"updates", "updates"},
	{"last loss", "loss"},
	{"blocked", "blocked"},
	{"worker", "worker"},
}

func clientTable(s *Status, look Browse) report.Table {
	t := report.Table{
		ID: "clients", Title: "Clients",
		Note: "Staleness counts the versions since the one that a client's latest round was given out at. Blocked is the part of its time that the network took.",
	}
	found := look.Of(s.Clients)
	first, end := look.Part(len(found))
	t.Pager = look.pager(first, end, len(found), len(s.Clients))
	for _, c := range clientColumns {
		switch look.Sort {
		case c.sort:
			t.Head = append(t.Head, c.head+" ↑")
		case "-" + c.sort:
			t.Head = append(t.Head, c.head+" ↓")
		default:
			t.Head = append(t.Head, c.head)
		}
	}
	oldest := uint64(1)
	for _, c := range found[first:end] {
		oldest = max(oldest, c.Staleness)
	}
	for _, c := range found[first:end] {
		row := texts(fmt.Sprint(c.ID), c.State, chart.Count(c.Staleness), chart.Count(c.Updates), figure(c.LastLoss),
			chart.Percent(c.Blocked), c.Worker)
		row[2].Bar = int(100 * c.Staleness / oldest)
		t.Rows = append(t.Rows, row)
	}
	if at := slices.IndexFunc(clientColumns, func(c clientColumn) bool { return c.sort == "loss" }); !s.HasLoss() {
		t.Head, t.Pager.Sorts = slices.Delete(t.Head, at, at+1), slices.Delete(t.Pager.Sorts, at, at+1)
		for i, row := range t.Rows {
			t.Rows[i] = slices.Delete(row, at, at+1)
		}
	}
	return t
}

// pager links the shown clients to the other pages.
func (b Browse) pager(first, end, found, all int) *report.Pager {
	p := &report.Pager{Find: b.Find, Hint: "number, state or worker", Sort: b.Sort}
	for _, c := range clientColumns {
		p.Sorts = append(p.Sorts, b.sorted(c.sort).link())
	}
	p.Shown = fmt.Sprintf("%s–%s of %s", chart.Count(uint64(min(first+1, end))), chart.Count(uint64(end)), clients(found))
	if found < all {
		p.Shown += fmt.Sprintf(" found among %s", chart.Count(uint64(all)))
	}
	b.Page = first/pageRows + 1
	if b.Page > 1 {
		before := b
		before.Page--
		p.Before = before.link()
	}
	if end < found {
		b.Page++
		p.After = b.link()
	}
	return p
}

func texts(of ...string) []report.Cell {
	cells := make([]report.Cell, len(of))
	for i, text := range of {
		cells[i].Text = text
	}
	return cells
}

// figure formats a measured value; a dash if there is none.
func figure(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return chart.Number(v)
}
