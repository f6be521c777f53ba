package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	tea "charm.land/bubbletea/v2"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/coordinator/web"
)

type topCmd struct {
	queryFlags
	clientFilterFlags
}

func (topCmd) Help() string {
	return `Shows the output of weir status every second. Arrow keys, j and k, and the page keys scroll the clients; q quits. If
stdout is not a terminal, the state is printed once.

Examples:

  weir top runs/quickstart-1
  weir top launches/train
  weir top --at https://10.0.0.1:8080 --at https://10.0.0.2:8080 --keys keys/operator`
}

// Run shows the cluster until the user quits.
func (c *topCmd) Run(ctx context.Context, term console.Terminal) error {
	look, err := c.parseFilter()
	if err != nil {
		return err
	}
	asker, first, err := c.openSource(ctx, term)
	if err != nil {
		return err
	}
	defer asker.Close()
	if !display.IsTerminal(term.Out) || !display.IsTerminal(os.Stdin) {
		return printStatus(term.Out, first, look)
	}
	screen := &topScreen{ctx: ctx, client: asker, filter: look}
	screen.setStatus(first)
	_, err = tea.NewProgram(screen, tea.WithContext(ctx), tea.WithOutput(term.Out), tea.WithoutSignalHandler()).Run()
	if ctx.Err() != nil {
		return nil // Ctrl-C is a normal way to quit
	}
	return err
}

// statusSource is a cluster's nodes, or a launch.
type statusSource interface {
	NewestStatus(ctx context.Context) (web.Status, error)
	Close()
}

// openSource returns what the flags select, and its current status.
func (c *topCmd) openSource(ctx context.Context, term console.Terminal) (statusSource, web.Status, error) {
	if !isLaunchFolder(c.Folder) || len(c.At) > 0 {
		client, status, _, err := c.connect(ctx)
		return client, status, err
	}
	w, err := newLaunchWatcher(c.Folder, term)
	if err != nil {
		return nil, web.Status{}, err
	}
	status, err := w.NewestStatus(ctx)
	if err != nil {
		w.Close()
	}
	return w, status, err
}

// topRefreshInterval is the time between two queries of the cluster.
const topRefreshInterval = time.Second

// topScreen is the state of weir top's screen. One goroutine updates and draws it.
type topScreen struct {
	ctx            context.Context //nolint:containedctx // Bubble Tea's callbacks take no context
	client         statusSource
	filter         web.ClientQuery
	status         web.Status // holds only the clients that pass the filter
	err            error      // error of the last query; if set, status is stale
	width          int
	height         int
	scrollOffset   int // index of the first client shown
	visibleClients int // number of clients that fit on the screen
}

// statusMsg carries the result of one status query.
type statusMsg struct {
	status web.Status
	err    error
}

// Init schedules the next status query.
func (s *topScreen) Init() tea.Cmd { return s.scheduleQuery() }

func (s *topScreen) scheduleQuery() tea.Cmd {
	return tea.Tick(topRefreshInterval, func(time.Time) tea.Msg {
		status, err := s.client.NewestStatus(s.ctx)
		return statusMsg{status, err}
	})
}

// Update handles a key press, a change of the window size, or a statusMsg.
func (s *topScreen) Update(m tea.Msg) (tea.Model, tea.Cmd) {
	switch m := m.(type) {
	case tea.WindowSizeMsg:
		s.width, s.height = m.Width, m.Height
	case tea.KeyPressMsg:
		switch m.String() {
		case "q", "ctrl+c", "esc":
			return s, tea.Quit
		case "down", "j":
			s.scroll(1)
		case "up", "k":
			s.scroll(-1)
		case "pgdown", "space":
			s.scroll(max(1, s.visibleClients-1))
		case "pgup":
			s.scroll(-max(1, s.visibleClients-1))
		case "home":
			s.scrollOffset = 0
		case "end":
			s.scroll(len(s.status.Clients))
		}
	case statusMsg:
		if s.err = m.err; m.err == nil {
			s.setStatus(m.status)
		}
		return s, s.scheduleQuery()
	}
	return s, nil
}

func (s *topScreen) setStatus(status web.Status) {
	status.Clients = s.filter.FilterAndSort(status.Clients)
	s.status = status
}

// scroll moves the client list by a number of rows.
func (s *topScreen) scroll(by int) {
	s.scrollOffset = min(max(s.scrollOffset+by, 0), max(0, len(s.status.Clients)-max(1, s.visibleClients)))
}

// View draws the screen.
func (s *topScreen) View() tea.View {
	v := tea.NewView(strings.Join(s.renderLines(), "\n"))
	v.AltScreen = true
	return v
}

// renderLines returns the lines that fit on the screen.
func (s *topScreen) renderLines() []string {
	at := s.status
	headline, overflow := splitHeadline(display.ReplaceUnprintable(at.Run+": "+formatStatusHeadline(at)), s.width)
	lines := []string{headline, renderProgressBar(at.Done, min(s.width, 60)), strings.TrimSpace(overflow)}
	if s.err != nil {
		reason, _, _ := strings.Cut(s.err.Error(), "\n")
		lines[2] = display.ReplaceUnprintable(reason + "; showing the last known status")
	}
	if alarms := alarmLines(at); alarms != nil {
		lines = append(append(lines, alarms...), "")
	}
	nodes := nodeRows(at)
	for i, row := range nodes { // moves the address forward, since the last columns may be cut off
		last := len(row) - 1
		nodes[i] = slices.Insert(row[:last:last], 1, row[last])
	}
	lines = append(append(lines, display.FormatColumns(nodes)...), "")
	lines = append(lines, renderWorkers(at, (s.height-len(lines))/3)...)
	s.visibleClients = max(0, s.height-len(lines)-2)
	first, all := min(s.scrollOffset, max(0, len(at.Clients)-s.visibleClients)), len(at.Clients)
	at.Clients = at.Clients[first:min(first+s.visibleClients, all)]
	shown := len(at.Clients)
	lines = append(lines, display.FormatColumns(clientRows(at))...)
	lines = append(lines, fmt.Sprintf("q quits  clients %d-%d of %d", first+min(1, shown), first+shown, all))
	for i, line := range lines {
		if letters := []rune(line); len(letters) > s.width {
			lines[i] = string(letters[:s.width])
		}
	}
	return lines
}

// splitHeadline cuts off the last fields of a headline that is too wide. Two spaces precede each field.
func splitHeadline(text string, width int) (head, overflow string) {
	for head = text; utf8.RuneCountInString(head) > width && strings.Contains(head, "  "); {
		head = head[:strings.LastIndex(head, "  ")]
	}
	return head, text[len(head):]
}

// renderWorkers returns the table of workers in at most maxLines lines, the slowest workers first if
// not all fit.
func renderWorkers(status web.Status, maxLines int) []string {
	maxWorkers := maxLines - 2 // the header and an empty line
	if len(status.Workers) == 0 || maxWorkers < 1 {
		return nil
	}
	if len(status.Workers) > maxWorkers {
		meanRound := func(w web.WorkerStatus) float64 {
			return (w.Totals.ComputeSeconds + w.Totals.TransferSeconds) / float64(max(1, w.Totals.Rounds))
		}
		status.Workers = slices.SortedStableFunc(slices.Values(status.Workers), func(a, b web.WorkerStatus) int {
			return cmp.Compare(meanRound(b), meanRound(a))
		})[:maxWorkers]
	}
	rows := workerRows(status)
	for i, row := range rows { // moves the process back, since the last columns may be cut off
		rows[i] = slices.Concat(row[:1], row[2:], row[1:2])
	}
	return append(display.FormatColumns(rows), "")
}

// renderProgressBar draws a progress bar for the finished fraction done.
func renderProgressBar(done float64, width int) string {
	inside := max(0, width-2)
	full := min(inside, int(done*float64(inside)))
	return "[" + strings.Repeat("#", full) + strings.Repeat(" ", inside-full) + "]"
}
