//go:build unix

package ssh

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCommandsShareALoginUnlessTheUserHasAControlPath(t *testing.T) {
	settings := map[string]string{"plain": "controlmaster false", "own": "controlmaster auto\ncontrolpath /s"}
	var lines []string
	c := NewConnections(func(_ context.Context, _ []string, _ io.Reader, out io.Writer, _ string, args ...string) error {
		if args[0] == "-G" {
			fmt.Fprintf(out, "user ada\n%s\n", settings[args[1]])
		} else {
			lines = append(lines, strings.Join(args, " "))
		}
		return nil
	})
	for _, machine := range []string{"plain", "plain", "own"} {
		if err := c.Run(t.Context(), nil, nil, nil, "ssh", machine, "true"); err != nil {
			t.Fatal(err)
		}
	}
	socket := c.sockets["plain"]
	c.Close()
	if len(lines) != 4 || !strings.Contains(lines[0], "ControlPath="+socket) || lines[1] != lines[0] || lines[2] != "own true" ||
		!strings.HasSuffix(lines[3], socket+" -O exit plain") {
		t.Errorf("ssh has got %q", lines)
	}
	if _, err := os.Stat(filepath.Dir(socket)); err == nil {
		t.Errorf("the folder of %s is left", socket)
	}
}
