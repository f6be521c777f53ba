package coordinator

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// Only an update of several frames is spilled, and a failed file stops the node with advice.
func TestSpillerChoosesTheBuffer(t *testing.T) {
	var cause error
	p := &spiller{cfg: &Config{Dir: t.TempDir()}, stopNode: func(err error) { cause = err }}
	for _, c := range []struct {
		isEnabled bool
		frames    int
		inFile    bool
	}{{false, 2, false}, {true, 1, false}, {true, 2, true}} {
		p.isEnabled.Store(c.isEnabled)
		b, err := p.newUpdateBuffer(c.frames)
		if _, inFile := b.(fileBuffer); err != nil || inFile != c.inFile {
			t.Fatalf("%+v: got %T, %v", c, b, err)
		}
		b.close()
	}
	if p.fail(os.ErrClosed); !errors.Is(cause, os.ErrClosed) || !strings.Contains(cause.Error(), "make room in "+p.cfg.Dir) {
		t.Errorf("the node stops with %v", cause)
	}
}
