package display

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/charmbracelet/x/ansi"

	"weir/cli/console"
)

// Footer keeps some lines at the bottom of a terminal, below all that is printed through its Terminal. It is safe for concurrent use.
type Footer struct {
	screen io.Writer

	mu            sync.Mutex
	lines         []string
	drawn         int  // lines on the screen
	isWithinALine bool // the last output has not ended its line
}

// NewFooter returns a footer, and the terminal through which all else must be printed. The footer is nil if term has no screen.
func NewFooter(term console.Terminal) (*Footer, console.Terminal) {
	if !IsTerminal(term.Err) || os.Getenv("TERM") == "dumb" {
		return nil, term
	}
	f := &Footer{screen: term.Err}
	return f, console.Terminal{Out: footerWriter{f, term.Out}, Err: footerWriter{f, term.Err}}
}

// Show replaces the footer's lines. Without any, it removes the footer.
func (f *Footer) Show(lines ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.erase()
	f.lines = lines
	f.draw()
}

func (f *Footer) erase() {
	if f.drawn > 0 {
		fmt.Fprint(f.screen, "\r", ansi.CursorUp(f.drawn), ansi.EraseScreenBelow)
	}
	f.drawn = 0
}

func (f *Footer) draw() {
	if f.isWithinALine {
		return
	}
	var text strings.Builder
	for _, line := range f.lines {
		text.WriteString(truncateFields(line, max(2, TerminalWidth(f.screen))-1) + "\n") // a wrapped line could not be erased
	}
	fmt.Fprint(f.screen, text.String())
	f.drawn = len(f.lines)
}

type footerWriter struct {
	footer *Footer
	out    io.Writer
}

func (w footerWriter) Write(text []byte) (int, error) {
	f := w.footer
	f.mu.Lock()
	defer f.mu.Unlock()
	f.erase()
	defer f.draw()
	if len(text) > 0 {
		f.isWithinALine = !bytes.HasSuffix(text, []byte("\n"))
	}
	return w.out.Write(text)
}
