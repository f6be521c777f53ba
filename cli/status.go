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
	"text/tabwriter"
	"time"
	"unicode"

	"weir/config"
	"weir/coordinator/web"
	"weir/internal/json"
	"weir/keys"
	"weir/service/member"
)

// askFlags select the cluster to query, and the credentials for it.
type askFlags struct {
	At        []string `placeholder:"URL" help:"Address of a coordinator node, such as http://10.0.0.1:8080. All that are given are asked, and what the newest leader's side says is shown."`
	Folder    string   `arg:"" optional:"" name:"run" help:"Folder of a run that weir up has started on this machine, or the address of one of a service, such as team:17."`
	Dir       string   `hidden:"" help:"The same, as earlier versions wanted it."`
	Keys      string   `placeholder:"DIR" help:"The operator's or a node's folder of keys, for a cluster with keys."`
	TokenFile string   `placeholder:"F" help:"File with the HTTP token, instead of the one in --keys."`
}

// first returns a client for the nodes that the flags select, and the status that they give. For a
// run of a service it also returns the address of its live page.
func (f askFlags) first(ctx context.Context) (a *web.Asker, s web.Status, page string, err error) {
	if isAddress(f.Folder) && len(f.At) == 0 {
		return firstAt(ctx, f.Folder)
	}
	if a, err = f.asker(); err == nil {
		s, err = a.Newest(ctx)
	}
	return a, s, "", explain(err)
}

// startsWithin is the time for which the status of a service's run is waited for, since its nodes
// may be starting.
const startsWithin = 10 * time.Second

func firstAt(ctx context.Context, address string) (a *web.Asker, s web.Status, page string, err error) {
	f, err := find(ctx, address)
	if err != nil {
		return nil, s, "", err
	}
	card := f.link.Card()
	if !f.Opens(card.Me) {
		return nil, s, "", usage("%s is a run of %s, and you are %s", address, f.By, card.Me.Name)
	}
	var urls []string
	for _, server := range card.Servers {
		urls = append(urls, member.URL(server)+f.path("/live"))
	}
	a, began := web.NewAskerOver(urls, "", f.link.Transport), time.Now()
	var unanswered error
	err = f.await(ctx, func() bool {
		if !f.State.Works() {
			return f.State.Over() || !f.Undecided || time.Since(began) > startsWithin
		}
		s, unanswered = a.Newest(ctx)
		return unanswered == nil || time.Since(began) > startsWithin
	})
	if err == nil && !f.State.Works() {
		err = usage("%s", f.says())
	}
	if err = cmp.Or(err, unanswered); err == nil {
		f.link.Ask(ctx, f.path("/page"), nil, &page) //nolint:errcheck // the status does without
	}
	return a, s, page, err
}

// asker returns a client for the nodes that the flags select.
func (f askFlags) asker() (*web.Asker, error) {
	urls, err := f.urls()
	if err != nil {
		return nil, err
	}
	var token string
	var trust *tls.Config
	if f.Keys != "" {
		folder, err := keys.Load(f.Keys)
		if err != nil {
			return nil, usage("--keys: %v", err)
		}
		token, trust = folder.Token, folder.Client()
	}
	if f.TokenFile != "" {
		text, err := os.ReadFile(f.TokenFile)
		if err != nil {
			return nil, usage("--token-file: %v", err)
		}
		token = strings.TrimSpace(string(text))
	}
	return web.NewAsker(urls, token, trust), nil
}

// urls returns the addresses of the nodes.
func (f askFlags) urls() ([]string, error) {
	run := cmp.Or(f.Folder, f.Dir)
	switch {
	case run != "" && len(f.At) > 0:
		return nil, usage("%s is a run on this machine, --at names nodes anywhere: give one of them", run)
	case run != "":
		return readCluster(run)
	case len(f.At) == 0:
		return nil, usage("which cluster? The folder of a run that weir up started here, or --at URL for any other")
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

// readCluster reads the addresses of the nodes of a run on this machine.
func readCluster(dir string) ([]string, error) {
	path := filepath.Join(dir, "cluster.json")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(dir, "summary.json")); err == nil {
			return nil, usage("%s: that run is over: weir report %s shows what it came to", dir, dir)
		}
		return nil, usage("%s: no cluster is running there: give the folder of a run that weir up is running", dir)
	}
	if err != nil {
		return nil, err
	}
	var c clusterFile
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(c.HTTP) == 0 {
		return nil, fmt.Errorf("%s: names no node", path)
	}
	return c.HTTP, nil
}

// explain adds a hint to the error of missing keys, or of a missing or wrong token.
func explain(err error) error {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return fmt.Errorf("%w\n(the cluster has keys: name the operator's or a node's folder with --keys)", err)
	}
	if errors.Is(err, web.ErrToken) {
		return fmt.Errorf("%w\n(--token-file names it: http.token in the operator's or a node's folder of keys)", err)
	}
	return err
}

// lookFlags select the clients to show.
type lookFlags struct {
	Find string `placeholder:"WORDS" help:"Show only clients with this number, state or worker, such as 'idle worker-2'."`
	Sort string `placeholder:"COLUMN" help:"Sort clients by client, state, worker, staleness, updates, loss or blocked; --sort=-COLUMN puts the largest first."`
}

func (f lookFlags) look() (web.Browse, error) {
	look := web.Browse{Find: f.Find, Sort: f.Sort}
	if err := look.Validate(); err != nil {
		return look, usage("--sort: %v", err)
	}
	return look, nil
}

type statusCmd struct {
	askFlags
	lookFlags
	Page int  `default:"1" help:"Page of clients to show (default ${default})."`
	JSON bool `name:"json" help:"Print the state as JSON."`
}

func (statusCmd) Help() string {
	return `Shows the newest version, the leader, the nodes and the clients. Any node can answer. Name all of them, and the command
also tells a node that is cut off or starting from one that is gone.

Examples:

  weir status runs/quickstart-1
  weir status --at http://127.0.0.1:8080 --json
  weir status runs/quickstart-1 --find worker-2 --sort=-staleness
  weir status --at https://10.0.0.1:8080 --at https://10.0.0.2:8080 --keys keys/operator`
}

// Run queries the cluster once.
func (c *statusCmd) Run(ctx context.Context, term terminal) error {
	look, err := c.look()
	if err != nil {
		return err
	}
	look.Page = c.Page
	asker, s, page, err := c.first(ctx)
	if err != nil {
		return err
	}
	defer asker.Close()
	if c.JSON {
		s.Clients = look.Of(s.Clients)
		return printJSON(term.out, s)
	}
	if err := printStatus(term.out, s, look); err != nil || page == "" {
		return err
	}
	_, err = fmt.Fprintln(term.out, "\nlive page:", printable(page))
	return err
}

// printStatus prints a status for people.
func printStatus(out io.Writer, s web.Status, look web.Browse) error {
	all := len(s.Clients)
	found := look.Of(s.Clients)
	first, end := look.Part(len(found))
	lines := append([]string{printable(s.Run + ": " + headline(s))}, alarmLines(s)...)
	s.Clients = found[first:end]
	lines = append(append(lines, ""), columns(nodeRows(s))...)
	if len(s.Workers) > 0 {
		lines = append(append(lines, ""), columns(workerRows(s))...)
	}
	lines = append(append(lines, ""), columns(clientRows(s))...)
	if end-first < all {
		lines = append(lines, "", fmt.Sprintf("clients %d-%d of %d found; there are %d: --page, --find and --sort show others",
			min(first+1, end), end, len(found), all))
	}
	_, err := fmt.Fprintln(out, strings.Join(lines, "\n"))
	return err
}

// columns returns the rows as lines with aligned cells.
func columns(rows [][]string) []string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				fmt.Fprint(table, "\t")
			}
			fmt.Fprint(table, printable(cell))
		}
		fmt.Fprintln(table)
	}
	_ = table.Flush() // to memory
	return strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
}

// printColumns prints rows with aligned cells.
func printColumns(out io.Writer, rows [][]string) (err error) {
	for _, line := range columns(rows) {
		_, err = fmt.Fprintln(out, strings.TrimRight(line, " "))
	}
	return err
}

// printable replaces unprintable characters, so that text from the network cannot move the cursor.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

// headline describes the state of the run in one line.
func headline(s web.Status) string {
	switch {
	case s.Stopped != "":
		return fmt.Sprintf("over (%s) after version %d, %s", s.Stopped, s.Version, seconds(s.Time))
	case s.Leader != "" && s.Waiting == 0:
		return fmt.Sprintf("%.0f%%  %s", 100*s.Done, clusterLine(s))
	}
	return clusterLine(s)
}

func alarmLines(s web.Status) (lines []string) {
	for _, a := range s.Alarms {
		lines = append(lines, printable("! "+a.Text))
	}
	return lines
}

func nodeRows(s web.Status) [][]string {
	rows := [][]string{{"NODE", "ROLE", "VERSION", "DIGEST", "LAST CONTACT", "DISK", "BUILD", "PID", "HTTP"}}
	for _, n := range s.Nodes {
		version, pid, digest, contact, disk := "-", "-", "-", "-", "-"
		if n.PID > 0 { // it has reported
			version, pid = fmt.Sprint(n.Version), fmt.Sprint(n.PID)
		}
		if n.Digest != "" {
			digest = fmt.Sprintf("%.12s of %d", n.Digest, n.DigestAt)
		}
		if ago, known := n.Contact(); known {
			contact = seconds(ago) + " ago"
		}
		if n.Sync > 0 {
			disk = seconds(n.Sync / 1e3)
		}
		rows = append(rows, []string{n.ID, n.Role, version, digest, contact, disk, shortBuild(n.Build), pid, n.HTTP})
	}
	return rows
}

func workerRows(s web.Status) [][]string {
	rows := [][]string{{"WORKER", "PROCESS", "JOINED", "CLIENTS"}}
	for _, w := range s.Workers {
		if w.Gone {
			rows = append(rows, []string{w.ID, w.Process, "gone", "-"})
			continue
		}
		rows = append(rows, []string{w.ID, w.Process, seconds(w.Joined) + " ago", config.NewClientIDs(w.Clients).String()})
	}
	return rows
}

// shortBuild is the commit of a build, with a + if files had changed, or else its version.
func shortBuild(version string) string {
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
			loss = figure(c.LastLoss)
		}
		rows = append(rows, []string{
			fmt.Sprint(c.ID), c.State, worker, fmt.Sprint(c.Staleness), fmt.Sprint(c.Updates), loss, fmt.Sprintf("%.1f%%", 100*c.Blocked),
		})
	}
	if at := slices.Index(rows[0], "LOSS"); !s.HasLoss() {
		for i, row := range rows {
			rows[i] = slices.Delete(row, at, at+1)
		}
	}
	return rows
}
