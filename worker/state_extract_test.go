package worker

import (
	"bytes"
	"os"
	"testing"

	"pgregory.net/rapid"
)

func TestATrainersStateIsReadWithoutAConfig(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		_, _, s := someState(t, rt)
		whole := fileOf(t, "name: run", s)
		for _, size := range []int{len(whole), rapid.IntRange(0, len(whole)-1).Draw(rt, "size")} {
			if err := os.WriteFile(statePath(dir, 2), whole[:size], 0o600); err != nil {
				rt.Fatal(err)
			}
			if got, err := ReadTrainerState(dir, 2); (err == nil) != (size == len(whole)) || err == nil && !bytes.Equal(got, s.State) {
				rt.Errorf("%d of %d bytes give %q, want %q: %v", size, len(whole), got, s.State, err)
			}
		}
	})
}
