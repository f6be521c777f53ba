package cli

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"weir/coordinator/web"
)

type topCmd struct {
	askFlags
	lookFlags
}

func (topCmd) Help() string {
	return `Shows the output of weir status every second. Arrow keys, j and k, and the page keys scroll the clients; q quits. If
stdout is not a terminal, the state is printed once.

Examples:

  weir top runs/quickstart-1
  weir top --at https://10.0.0.1:8080 --at https://10.0.0.2:8080 --keys keys/operator`
}

// Run shows the cluster until it is told to stop.
func (c *topCmd) Run(ctx context.Context, term terminal) error {
	look, err := c.look()
	if err != nil {
		return err
	}
	asker, first, _, err := c.first(ctx)
	if err != nil {
		return err
	}
	defer asker.Close()
	if !isTerminal(term.out) || !isTerminal(os.Stdin) {
		return printStatus(term.out, first, look)
	}
	screen := &topScreen{ctx: ctx, asker: asker, look: look}
	screen.take(first)
	_, err = tea.NewProgram(screen, tea.WithContext(ctx), tea.WithOutput(term.out), tea.WithoutSignalHandler()).Run()
	if ctx.Err() != nil {
		return nil // Ctrl-C is a way to leave, too
	}
	return err
}

// topEvery is the time between two queries of the cluster.
const topEvery = time.Second

// topScreen is the state of weir top's screen. One goroutine updates and draws it.
type topScreen struct {
	ctx    context.Context //nolint:containedctx // of the program that owns it
	asker  *web.Asker
	look   web.Browse
	status web.Status // with the clients that are looked at
	err    error      // of the last query; the status is then out of date
	width  int
	height int
	first  int // index of the first client shown
	room   int // number of clients that fit
}

// answered is the result of one query.
type answered struct {
	status web.Status
	err    error
}

// Init asks for the next status.
func (s *topScreen) Init() tea.Cmd { return s.ask() }

func (s *topScreen) ask() tea.Cmd {
	return tea.Tick(topEvery, func(time.Time) tea.Msg {
		status, err := s.asker.Newest(s.ctx)
		return answered{status, err}
	})
}

// Update takes a key, the screen's size, or an answer.
func (s *topScreen) Update(m tea.Msg) (tea.Model, tea.Cmd) {
	switch m := m.(type) {
	case tea.WindowSizeMsg:
		s.width, s.height = m.Width, m.Height
	case tea.KeyPressMsg:
		switch m.String() {
		case "q", "ctrl+c", "esc":
			return s, tea.Quit
		case "down", "j":
			s.move(1)
		case "up", "k":
			s.move(-1)
		case "pgdown", "space":
			s.move(max(1, s.room-1))
		case "pgup":
			s.move(-max(1, s.room-1))
		case "home":
			s.first = 0
		case "end":
			s.move(len(s.status.Clients))
		}
	case answered:
		if s.err = m.err; m.err == nil {
			s.take(m.status)
		}
		return s, s.ask()
	}
	return s, nil
}

func (s *topScreen) take(status web.Status) {
	status.Clients = s.look.Of(status.Clients)
	s.status = status
}

// move scrolls by a number of clients.
func (s *topScreen) move(by int) {
	s.first = min(max(s.first+by, 0), max(0, len(s.status.Clients)-max(1, s.room)))
}

// View draws the screen.
func (s *topScreen) View() tea.View {
	v := tea.NewView(strings.Join(s.lines(), "\n"))
	v.AltScreen = true
	return v
}

// lines returns the lines that fit on the screen.
func (s *topScreen) lines() []string {
	at := s.status
	lines := []string{printable(at.Run + ": " + headline(at)), bar(at.Done, min(s.width, 60)), ""}
	if s.err != nil {
		reason, _, _ := strings.Cut(s.err.Error(), "\n")
		lines[2] = printable(reason + "; this is what was last heard")
	}
	if alarms := alarmLines(at); alarms != nil {
		lines = append(append(lines, alarms...), "")
	}
	nodes := nodeRows(at)
	for i, row := range nodes { // the address comes early: other figures may be cut
		last := len(row) - 1
		nodes[i] = slices.Insert(row[:last:last], 1, row[last])
	}
	lines = append(append(lines, columns(nodes)...), "")
	s.room = max(0, s.height-len(lines)-2)
	first, all := min(s.first, max(0, len(at.Clients)-s.room)), len(at.Clients)
	at.Clients = at.Clients[first:min(first+s.room, all)]
	shown := len(at.Clients)
	lines = append(lines, columns(clientRows(at))...)
	lines = append(lines, fmt.Sprintf("q quits  clients %d-%d of %d", first+min(1, shown), first+shown, all))
	for i, line := range lines {
		if letters := []rune(line); len(letters) > s.width {
			lines[i] = string(letters[:s.width])
		}
	}
	return lines
}

// bar draws how much is done.
func bar(done float64, width int) string {
	inside := max(0, width-2)
	full := min(inside, int(done*float64(inside)))
	return "[" + strings.Repeat("#", full) + strings.Repeat(" ", inside-full) + "]"
}
