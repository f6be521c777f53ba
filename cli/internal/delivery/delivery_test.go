package delivery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/finding"
)

// writeScripts makes the folder of a worker's trainers. Each state has some of the words complete, judges,
// saves, exited and failed.
func writeScripts(t *testing.T, firstClient int, states ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i, state := range states {
		result := fmt.Sprintf(`{"complete": %t, "judges": %t, "overwritten": %t}`,
			strings.Contains(state, "complete"), strings.Contains(state, "judges"), strings.Contains(state, "saves"))
		files := map[string]string{".log": "", ".files/weir-script.json": result}
		if strings.Contains(state, "exited") {
			files[".exit"] = `{"error": ""}`
		} else if strings.Contains(state, "failed") {
			files[".exit"] = `{"error": "No space left on device"}`
		}
		for suffix, text := range files {
			path := filepath.Join(dir, fmt.Sprint(firstClient+i, suffix))
			if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

func TestACheckpointChosenByOnlySomeValidationsFailsTheCommand(t *testing.T) {
	for states, isError := range map[[2]string]bool{
		{"exited", "exited"}:                              false,
		{"judges exited", "judges exited"}:                true,
		{"judges exited", "complete judges exited"}:       false,
		{"judges saves exited", "complete judges exited"}: true,
	} {
		err := Choose(ReadScripts(map[string]string{"worker": writeScripts(t, 0, states[:]...)})).CheckStatus("run")
		if (err != nil) != isError || isError && !strings.Contains(err.Error(), "load_into") {
			t.Errorf("%q: got %v", states, err)
		}
	}
}

func TestTheBestScriptIsDelivered(t *testing.T) {
	for _, c := range []struct {
		machines [][]string
		client   int
		doubt    finding.Kind
	}{
		{[][]string{{"complete exited"}, {"complete exited"}}, 0, ""},
		{[][]string{{"complete failed"}, {"exited"}, {"complete"}, {"complete exited"}}, 3, ""},
		{[][]string{{"complete exited", "complete failed"}, {"complete exited"}}, 2, ""},
		{[][]string{{"exited"}, {"exited", "complete exited"}}, 2, finding.DisturbedFolder},
		{[][]string{{"complete failed"}, {"exited"}}, 1, finding.MissedValidations},
		{[][]string{{"failed"}, {"complete"}, {"complete failed"}}, 2, finding.NoScriptEnded},
		{nil, 0, finding.NoScriptEnded},
	} {
		var scripts []Script
		for _, states := range c.machines {
			scripts = append(scripts, ReadScripts(map[string]string{"worker": writeScripts(t, len(scripts), states...)})...)
		}
		s := Choose(scripts)
		hasFailed := s.CheckStatus("run") != nil
		if s.Client != c.client || s.Check().Kind != c.doubt || s.IsWhole() != (c.doubt == "") ||
			hasFailed != (c.doubt == finding.NoScriptEnded) {
			t.Errorf("%q: got %+v with the doubt %q", c.machines, s, s.Check().Kind)
		}
	}
}
