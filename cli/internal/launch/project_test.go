package launch

import (
	"os"
	"path/filepath"
	"testing"

	"weir/config"
)

func TestALaunchOfRelease050CanBeRepeated(t *testing.T) {
	const digest = "4c8ba85e64bcf40960abd47d298caac44084d54b589e5a2072ba7b29397da00f" // from that release
	file, dir := filepath.Join(t.TempDir(), "run.yaml"), t.TempDir()
	if err := os.WriteFile(file, []byte("{aggregate: {kind: fedfix}, staleness: {kind: gap}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	old := Launch{Dir: dir, Format: 1, Spec: Spec{Kind: SlurmRun, Project: digest, Source: filepath.Dir(file)}}
	if err := old.saveLaunch(); err != nil {
		t.Fatal(err)
	}
	for _, sets := range [][]string{nil, {"seed=2"}} {
		cfg, err := config.Load(file, sets)
		if err != nil {
			t.Fatal(err)
		}
		project, err := PackRun(file, cfg, Spec{Kind: SlurmRun}, func(_, _ string) bool { return false })
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Create(dir, Spec{Kind: SlurmRun}, Plan{}, project); (err == nil) != (sets == nil) {
			t.Errorf("with the changes %q: %v", sets, err)
		}
	}
}
