//go:build unix

package ranks

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/problem/program"
)

func runShell(t *testing.T, script string) (lines []string, err error) {
	t.Helper()
	t.Setenv("WEIR_MACHINE", "1")
	t.Setenv("OMP_NUM_THREADS", "8")
	t.Setenv(program.JobVariable, `{"ranks": [3, 2], "master": "127.0.0.2:1234"}`)
	output, err := os.OpenFile(filepath.Join(t.TempDir(), "output"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close() //nolint:errcheck // the ranks have written it
	err = Run(t.Context(), []string{"sh", "-c", script}, output, output)
	text, _ := os.ReadFile(output.Name())
	return slices.Sorted(strings.Lines(string(text))), err
}

func TestRanksHaveTheVariablesOfTorchrun(t *testing.T) {
	lines, err := runShell(t, `test -f "${PYTHONPATH%%:*}/sitecustomize.py" && `+
		`echo $RANK $WORLD_SIZE $LOCAL_RANK $LOCAL_WORLD_SIZE $GROUP_RANK $MASTER_ADDR $MASTER_PORT $OMP_NUM_THREADS`)
	if want := []string{"3 5 0 2 1 127.0.0.2 1234 4\n", "4 5 1 2 1 127.0.0.2 1234 4\n"}; err != nil || !slices.Equal(lines, want) {
		t.Errorf("got %q and the error %v, want %q", lines, err, want)
	}
}

func TestAFailedRankEndsTheOthers(t *testing.T) {
	lines, err := runShell(t, `[ $RANK = 3 ] || exit 7; exec sleep 3600`)
	if want := []string{"weir trainer failed in rank 4: exit status 7\n"}; !errors.Is(err, ErrRankFailed) || !slices.Equal(lines, want) {
		t.Errorf("got %q and the error %v, want %q", lines, err, want)
	}
}
