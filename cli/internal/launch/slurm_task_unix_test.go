//go:build unix

package launch

import (
	"os"
	"slices"
	"testing"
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
			l := SlurmJob{&Launch{Dir: t.TempDir()}}
			if err := os.Mkdir(l.joinPath(stateFolder), 0o700); err != nil {
				t.Fatal(err)
			}
			script := "#!/bin/sh\nmkdir \"$0.started\" || exit 0\nprintf '" + c.events + "\\n' >&3\nexit 2\n"
			if err := os.WriteFile(l.joinPath(binaryFile), []byte(script), 0o700); err != nil {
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
