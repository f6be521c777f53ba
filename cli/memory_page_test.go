package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/config"
	"weir/coordinator"
)

// The bounds that the pages state are those that the code computes.
func TestDocumentedMemoryBounds(t *testing.T) {
	const (
		twoClients = "problem: {kind: none, dim: 1}\nclients: {count: 2, concurrency: 0}\n"
		dense      = twoClients + "compress: {kind: identity}\naggregate: {kind: fedbuff, size: 2}\n"
		diLoCo     = twoClients + "aggregate: {kind: fedavg}\nouter: {kind: nesterov}\n"
		topK       = twoClients + "compress: {kind: topk, density: 0.01, feedback: econtrol}\n" +
			"aggregate: {kind: fedbuff, size: 2, memory: mean}\n"
	)
	for _, c := range []struct {
		page, pattern, config string
		parameters            int
	}{
		{"docs/memory.md", `(\S+)\sMB\sfor\sdense`, dense, 25e6},
		{"docs/memory.md", `(\S+)\sMB\sfor\stop-k`, topK, 25e6},
		{"docs/memory.md", `default config[^.]* (\S+) MB`, "", 25e6},
		{"docs/benchmarks.md", `billion parameters[^.]* (\S+) MB`, diLoCo, 1e9},
		{"README.md", `\[about (\S+) GB\]`, diLoCo, 1e9},
	} {
		path := filepath.Join(t.TempDir(), "run.yaml")
		write(t, path, c.config+"stop: {versions: 1}\n")
		run, err := config.Load(path, nil)
		if err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile(filepath.Join("..", c.page))
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprint(coordinator.MaxMemoryBytes(run, c.parameters) / 1e6)
		if strings.Contains(c.pattern, "GB") {
			want = fmt.Sprintf("%.0f", float64(coordinator.MaxMemoryBytes(run, c.parameters))/1e9)
		}
		if m := regexp.MustCompile(c.pattern).FindStringSubmatch(string(page)); m == nil || strings.ReplaceAll(m[1], ",", "") != want {
			t.Errorf("%s has %q for %s, and the bound is %s", c.page, m, c.pattern, want)
		}
	}
}
