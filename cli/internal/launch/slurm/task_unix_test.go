//go:build unix

package slurm

import (
	"os"
	"slices"
	"testing"

	"weir/cli/internal/launch"
)

// Go's runtime ends a process that panics with the status of a permanent failure.
func TestJobRestartsAProcessAfterAPanicButNotAfterARefusal(t *testing.T) {
	for _, c := range []struct {
		name, events string
		hasFinished  bool
	}{
		{"panic", `{"kind":"connected"}`, true},
		{"refusal", `{"kind":"connected"}\n{"kind":"permanent_exit"}`, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := NewJob(&launch.Launch{Dir: t.TempDir()})
			if err := os.Mkdir(l.JoinPath(launch.StateFolder), 0o700); err != nil {
				t.Fatal(err)
			}
			script := "#!/bin/sh\nmkdir \"$0.started\" || exit 0\nprintf '" + c.events + "\\n' >&3\nexit 2\n"
			if err := os.WriteFile(l.JoinPath(launch.BinaryFile), []byte(script), 0o700); err != nil {
				t.Fatal(err)
			}
			hasFinished, err := l.superviseProcess(t.Context(), "worker-0", func() bool { return false }, "worker")
			hasFailed := slices.Contains(l.readSignals(), failureSignal)
			if err != nil || hasFinished != c.hasFinished || hasFailed == hasFinished {
				t.Errorf("finished: %t, failed: %t, %v", hasFinished, hasFailed, err)
			}
		})
	}
}
