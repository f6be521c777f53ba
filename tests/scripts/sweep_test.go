package scripts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/suite"
)

// TestSweepJobs_Long runs the command of every pod, and expects the table of a plain sweep from the runs
// of the shards alone.
func TestSweepJobs_Long(t *testing.T) {
	suite.Long(t)
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(scriptsDir+"kubernetes/sweep")); err != nil {
		t.Fatal(err)
	}
	bash{dir: dir}.write(t, "sweep.yaml", "problem: {model: {kind: logistic}}\nclients: {count: 4}\nstop: {versions: 3}\n")
	manifests, err := os.ReadFile(scriptsDir + "kubernetes/sweep/jobs.yaml")
	if _, missing := exec.LookPath("kubectl"); missing == nil {
		manifests, err = exec.Command("kubectl", "kustomize", dir).Output()
		conforms(t, manifests)
	}
	if err != nil {
		t.Fatal(err)
	}
	all := objects(t, manifests)
	runPod := func(job string, index int, volume string) string {
		t.Helper()
		c := all["Job "+job].Spec.Template.Spec.Containers[0]
		wantWritable(t, c, "/tmp", "/var/lib/weir")
		here := strings.NewReplacer("/etc/weir", dir, "/var/lib/weir", filepath.Join(dir, volume),
			"$(JOB_COMPLETION_INDEX)", fmt.Sprint(index))
		var args []string
		for _, arg := range c.Args {
			args = append(args, here.Replace(arg))
		}
		out, err := exec.Command(binary(t), args...).Output()
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		return string(out)
	}
	shards := all["Job weir-sweep"].Spec
	if args := strings.Join(shards.Template.Spec.Containers[0].Args, " ") + " "; shards.Mode != "Indexed" ||
		!strings.Contains(args, fmt.Sprintf("INDEX)/%d ", shards.Completions)) {
		t.Fatalf("%d completions of mode %s run %s", shards.Completions, shards.Mode, args)
	}
	for index := range shards.Completions {
		runPod("weir-sweep", index, "shared")
	}
	if finished, _ := filepath.Glob(filepath.Join(dir, "shared/sweep/*/summary.json")); len(finished) != 3 {
		t.Errorf("the shards have finished %q", finished)
	}
	if got, want := runPod("weir-sweep-table", 0, "shared"), runPod("weir-sweep-table", 0, "plain"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
