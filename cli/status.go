package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/remote"
	"weir/cli/local"
	"weir/config"
	"weir/coordinator/web"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/keys"
	"weir/service/member"
)

// queryFlags select the cluster to query, and the credentials for it.
type queryFlags struct {
	At        []string `placeholder:"URL" help:"Address of a coordinator node, such as http://10.0.0.1:8080. If several are given, all are queried, and the view of the most recent leader is shown."`
	Folder    string   `arg:"" optional:"" name:"run" help:"Folder of a run started by weir up on this machine, or the address of a submitted run, such as team:17."`
	Keys      string   `placeholder:"DIR" help:"The operator's or a node's key folder, for a cluster with keys."`
	TokenFile string   `placeholder:"F" help:"File with the HTTP token, instead of the one in --keys."`
}

// connect returns a client for the nodes that the flags select, and their current status. For a
// submitted run it also returns the URL of the run's live page.
func (f queryFlags) connect(ctx context.Context) (a *web.StatusClient, s web.Status, page string, err error) {
	if remote.IsAddress(f.Folder) && len(f.At) == 0 {
		return connectToServiceRun(ctx, f.Folder)
	}
	if a, err = f.newClient(); err == nil {
		s, err = a.NewestStatus(ctx)
	}
	return a, s, "", withCredentialsHint(err)
}

// runStartTimeout limits the wait for the first status of a submitted run, whose nodes may still be
// starting.
const runStartTimeout = 10 * time.Second

func connectToServiceRun(ctx context.Context, address string) (a *web.StatusClient, s web.Status, page string, err error) {
	f, err := remote.FindRun(ctx, address)
	if err != nil {
		return nil, s, "", err
	}
	card := f.Link.Membership()
	if !f.IsAccessibleBy(card.Me) {
		return nil, s, "", console.Usagef("%s is a run of %s, and you are %s", address, f.By, card.Me.Name)
	}
	var urls []string
	for _, server := range card.Servers {
		urls = append(urls, member.URL(server)+f.APIPath("/live"))
	}
	a, began := web.NewStatusClientWithTransport(urls, "", f.Link.Transport), time.Now()
	var unanswered error
	err = f.PollUntil(ctx, func() bool {
		if !f.State.IsActive() {
			return f.State.IsFinished() || !f.Undecided || time.Since(began) > runStartTimeout
		}
		s, unanswered = a.NewestStatus(ctx)
		return unanswered == nil || time.Since(began) > runStartTimeout
	})
	if err == nil && !f.State.IsActive() {
		err = console.Usagef("%s", f.StatusLine())
	}
	if err = cmp.Or(err, unanswered); err == nil {
		f.Link.Call(ctx, f.APIPath("/page"), nil, &page) //nolint:errcheck // the status is useful without the page's URL
	}
	return a, s, page, err
}

// newClient returns a status client for the nodes that the flags select.
func (f queryFlags) newClient() (*web.StatusClient, error) {
	urls, err := f.nodeURLs()
	if err != nil {
		return nil, err
	}
	var token string
	var trust *tls.Config
	if f.Keys != "" {
		folder, err := keys.Load(f.Keys)
		if err != nil {
			return nil, console.Usagef("--keys: %v", err)
		}
		token, trust = folder.Token, folder.ClientTLS()
	}
	if f.TokenFile != "" {
		text, err := os.ReadFile(f.TokenFile)
		if err != nil {
			return nil, console.Usagef("--token-file: %v", err)
		}
		token = strings.TrimSpace(string(text))
	}
	return web.NewStatusClient(urls, token, trust), nil
}

// nodeURLs returns the HTTP addresses of the nodes.
func (f queryFlags) nodeURLs() ([]string, error) {
	switch run := f.Folder; {
	case run != "" && len(f.At) > 0:
		return nil, console.Usagef("%s is a run on this machine, --at names nodes anywhere: give one of them", run)
	case run != "":
		return readNodeURLs(run)
	case len(f.At) == 0:
		return nil, console.Usagef("which cluster? The folder of a run that weir up started here, or --at URL for any other")
	}
	var urls []string
	for _, at := range f.At {
		if !strings.Contains(at, "://") {
			at = "http://" + at
		}
		urls = append(urls, strings.TrimRight(at, "/"))
	}
	return urls, nil
}

// readNodeURLs reads the HTTP addresses of the nodes of a run on this machine.
func readNodeURLs(dir string) ([]string, error) {
	path := filepath.Join(dir, "cluster.json")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if l, err := launch.Open(dir); err == nil {
			return nil, console.Usagef("%s: is the folder of a launch: use %s", dir, l.FormatCommand("status"))
		}
		if _, err := os.Stat(filepath.Join(dir, "summary.json")); err == nil {
			return nil, console.Usagef("%s: that run is over: weir report %s shows its results", dir, dir)
		}
		return nil, console.Usagef("%s: no cluster is running there: give the folder of a run that weir up is running", dir)
	}
	if err != nil {
		return nil, err
	}
	var c local.Info
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(c.HTTP) == 0 {
		return nil, fmt.Errorf("%s: lists no node addresses", path)
	}
	return c.HTTP, nil
}

// withCredentialsHint adds a hint to an error caused by missing keys, or a missing or wrong token.
func withCredentialsHint(err error) error {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return fmt.Errorf("%w\n(the cluster uses keys: pass the operator's or a node's key folder with --keys)", err)
	}
	if errors.Is(err, web.ErrToken) {
		return fmt.Errorf("%w\n(pass the token with --token-file: it is http.token in the operator's or a node's key folder)", err)
	}
	return err
}

// clientFilterFlags filter and sort the clients to show.
type clientFilterFlags struct {
	Find string `placeholder:"WORDS" help:"Show only clients with this number, state or worker, such as 'idle worker-2'."`
	Sort string `placeholder:"COLUMN" help:"Sort clients by client, state, worker, staleness, updates, loss or blocked; --sort=-COLUMN puts the largest first."`
}

func (f clientFilterFlags) parseFilter() (web.ClientQuery, error) {
	look := web.ClientQuery{Find: f.Find, Sort: f.Sort}
	if err := look.Validate(); err != nil {
		return look, console.Usagef("--sort: %v", err)
	}
	return look, nil
}

type statusCmd struct {
	queryFlags
	clientFilterFlags
	Page int  `default:"1" help:"Page of clients to show (default ${default})."`
	JSON bool `name:"json" help:"Print the state as JSON."`
}

func (statusCmd) Help() string {
	return `Shows the newest version, the leader, the nodes and the clients. STALENESS is that of a working client's round so far, and
otherwise that of its last update. A worker that is much slower than the others is named.

Any node can answer. If you name all nodes, the command can also distinguish a node that is partitioned or starting from a
node that is down.

Examples:

  weir status runs/quickstart-1
  weir status --at http://127.0.0.1:8080 --json
  weir status runs/quickstart-1 --find worker-2 --sort=-staleness
  weir status --at https://10.0.0.1:8080 --at https://10.0.0.2:8080 --keys keys/operator`
}

// Run queries the cluster once.
func (c *statusCmd) Run(ctx context.Context, term console.Terminal) error {
	look, err := c.parseFilter()
	if err != nil {
		return err
	}
	look.Page = c.Page
	asker, s, page, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer asker.Close()
	if c.JSON {
		s.Clients = look.FilterAndSort(s.Clients)
		return console.PrintJSON(term.Out, s)
	}
	if err := printStatus(term.Out, s, look); err != nil || page == "" {
		return err
	}
	_, err = fmt.Fprintln(term.Out, "\nlive page:", display.ReplaceUnprintable(page))
	return err
}

// printStatus prints a status as human-readable tables.
func printStatus(out io.Writer, s web.Status, filter web.ClientQuery) error {
	all := len(s.Clients)
	found := filter.FilterAndSort(s.Clients)
	first, end := filter.PageRange(len(found))
	lines := append([]string{display.ReplaceUnprintable(s.Run + ": " + formatStatusHeadline(s))}, alarmLines(s)...)
	s.Clients = found[first:end]
	lines = append(append(lines, ""), display.FormatColumns(nodeRows(s))...)
	if len(s.Workers) > 0 {
		var note string
		s.Workers, note = s.SelectShownWorkers()
		if lines = append(append(lines, ""), display.FormatColumns(workerRows(s))...); note != "" {
			lines = append(lines, note)
		}
	}
	lines = append(append(lines, ""), display.FormatColumns(clientRows(s))...)
	if end-first < all {
		lines = append(lines, "", fmt.Sprintf("clients %d-%d of %d found; there are %d: --page, --find and --sort show others",
			min(first+1, end), end, len(found), all))
	}
	_, err := fmt.Fprintln(out, strings.Join(lines, "\n"))
	return err
}

// formatStatusHeadline describes the state of the run in one line.
func formatStatusHeadline(s web.Status) string {
	switch {
	case s.Stopped != "" && s.Stall == "":
		return fmt.Sprintf("over (%s) after version %d, %s", s.Stopped, s.Version, console.FormatSeconds(s.Time))
	case s.Leader != "" && s.Waiting == 0:
		return fmt.Sprintf("%.0f%%  %s", 100*s.Done, display.FormatClusterProgress(s))
	}
	return display.FormatClusterProgress(s)
}

func alarmLines(s web.Status) (lines []string) {
	for _, a := range s.Alarms {
		lines = append(lines, display.ReplaceUnprintable("! "+a.Text))
	}
	for _, text := range toPlainText(s.SlowWorkers) {
		lines = append(lines, display.ReplaceUnprintable("! "+text))
	}
	for _, f := range s.Findings {
		if isListed := f.Kind.IsAlarm() || f.Kind == finding.Wait || display.IsSlowWorker(f); !isListed {
			lines = append(lines, "! "+display.FormatFinding(f))
		}
	}
	if s.IsEmulated {
		lines = append(lines, "times are emulated: the workers take them from the config")
	}
	return lines
}

func nodeRows(s web.Status) [][]string {
	rows := [][]string{{"NODE", "ROLE", "VERSION", "DIGEST", "LAST CONTACT", "DISK", "BUILD", "PID", "HTTP"}}
	for _, n := range s.Nodes {
		version, pid, digest, contact, disk := "-", "-", "-", "-", "-"
		if n.PID > 0 { // the node has reported at least once
			version, pid = fmt.Sprint(n.Version), fmt.Sprint(n.PID)
		}
		if n.Digest != "" {
			digest = fmt.Sprintf("%.12s of %d", n.Digest, n.DigestAt)
		}
		if ago, known := n.SecondsSinceContact(); known {
			contact = console.FormatSeconds(ago) + " ago"
		}
		if n.Sync > 0 {
			disk = console.FormatSeconds(n.Sync / 1e3)
		}
		rows = append(rows, []string{n.ID, n.Role, version, digest, contact, disk, shortCommitHash(n.Build), pid, n.HTTP})
	}
	if slices.ContainsFunc(s.Nodes, func(n web.NodeStatus) bool { return n.Load.Out.Peak > 0 }) {
		at := slices.Index(rows[0], "DISK") + 1
		rows[0] = slices.Insert(rows[0], at, "LINK")
		for i, n := range s.Nodes {
			rows[i+1] = slices.Insert(rows[i+1], at, plainTextReplacer.Replace(n.DescribeLink()))
		}
	}
	return rows
}

func workerRows(s web.Status) [][]string {
	rows := [][]string{{"WORKER", "PROCESS", "JOINED", "CLIENTS"}}
	hasRounds := slices.ContainsFunc(s.Workers, func(w web.WorkerStatus) bool { return w.Totals.Rounds > 0 })
	if hasRounds {
		rows[0] = append(rows[0], "ROUNDS", "COMPUTE", "TRANSFERS", "THROUGHPUT")
	}
	for _, w := range s.Workers {
		row := []string{w.ID, w.Process, console.FormatSeconds(w.Joined) + " ago", config.NewClientIDs(w.Clients).String()}
		if w.Gone {
			row[2], row[3] = "gone", "-"
		}
		if hasRounds {
			row = append(row, toPlainText(w.FormatRounds())...)
		}
		rows = append(rows, row)
	}
	return rows
}

// toPlainText replaces the non-breaking spaces and the dashes of a page's cells, for a terminal.
func toPlainText(cells []string) []string {
	plain := make([]string, len(cells))
	for i, cell := range cells {
		plain[i] = plainTextReplacer.Replace(cell)
	}
	return plain
}

var plainTextReplacer = strings.NewReplacer("\u00a0", " ", "–", "-")

// shortCommitHash returns a build's short commit hash, with a + if the tree was modified. A build
// without a commit is shown by its version.
func shortCommitHash(version string) string {
	_, commit, known := strings.Cut(version, " commit ")
	if !known {
		return cmp.Or(strings.TrimPrefix(version, "weir "), "-")
	}
	commit, changes, _ := strings.Cut(commit, " ")
	if changes != "" {
		changes = "+"
	}
	return fmt.Sprintf("%.8s%s", commit, changes)
}

func clientRows(s web.Status) [][]string {
	rows := [][]string{{"CLIENT", "STATE", "WORKER", "STALENESS", "UPDATES", "LOSS", "BLOCKED"}}
	for _, c := range s.Clients {
		worker, loss := c.Worker, "-"
		if worker == "" {
			worker = "-"
		}
		if !math.IsNaN(c.LastLoss) {
			loss = console.FormatNumber(c.LastLoss)
		}
		rows = append(rows, []string{
			fmt.Sprint(c.ID), c.DescribeState(), worker, fmt.Sprint(c.Staleness), fmt.Sprint(c.Updates), loss,
			fmt.Sprintf("%.1f%%", 100*c.Blocked),
		})
	}
	if at := slices.Index(rows[0], "LOSS"); !s.HasLoss() {
		for i, row := range rows {
			rows[i] = slices.Delete(row, at, at+1)
		}
	}
	return rows
}
