package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// unusualYAML are texts in YAML that no one would write.
var unusualYAML = []string{
	"", "seed: 1", "clients: {durations: [1, 2]}", "a: &a [*a]", "? x\n: y", "<<: {a: 1}", "- - - -", "a: |\n  b",
	"a: &a [x, x]\nb: &b [*a, *a, *a, *a, *a, *a, *a, *a]\nc: &c [*b, *b, *b, *b, *b, *b, *b, *b]\nd: [*c, *c, *c, *c, *c, *c, *c, *c]",
}

// FuzzLoad reads any text as a config: the answer is a config, which is written and read again, or
// faults.
func FuzzLoad(f *testing.F) {
	for _, text := range unusualYAML {
		f.Add(text, "seed=1")
	}
	files, err := filepath.Glob("../configs/*.yaml")
	if err != nil || len(files) == 0 {
		f.Fatal("no configs", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text), "aggregate.kind=fedbuff")
	}
	f.Fuzz(func(t *testing.T, text, set string) {
		c, err := load("x.yaml", []byte(text), []string{set})
		if err != nil {
			if err.Error() == "" {
				t.Error("a fault without words")
			}
			return
		}
		again, err := load("x.yaml", c.YAML(), nil)
		if err != nil {
			t.Fatalf("%v\nin\n%s", err, c.YAML())
		}
		if a, b := string(c.YAML()), string(again.YAML()); a != b {
			t.Errorf("it is written as\n%s\nand then as\n%s", a, b)
		}
	})
}

// FuzzCluster reads any text as a cluster file: the answer is faults, or a cluster whose nodes and
// workers are found by their names.
func FuzzCluster(f *testing.F) {
	for _, text := range append(unusualYAML, threeNodes,
		threeNodes+"timeouts: {heartbeat: 1s, election: 2s}\nnats: {url: \"tls://a:4222,tls://b:4222\", credentials: x.creds}") {
		f.Add(text)
	}
	run := Default()
	run.Clients.Count = 20
	f.Fuzz(func(t *testing.T, text string) {
		c, err := loadCluster("x.yaml", []byte(text))
		if err != nil {
			if err.Error() == "" {
				t.Error("a fault without words")
			}
			return
		}
		for _, n := range c.Nodes {
			if found, ok := c.Node(n.ID); !ok || found != n {
				t.Errorf("%+v is not found", n)
			}
		}
		hosts := 0
		for _, w := range c.Workers {
			var clients ClientIDs
			if err := clients.UnmarshalText([]byte(w.Clients.String())); err != nil || clients.Len() != w.Clients.Len() {
				t.Errorf("%s hosts %s: %v", w.ID, w.Clients, err)
			}
			hosts += w.Clients.Len()
		}
		if _, err := c.For(run); err == nil && hosts != run.Clients.Count {
			t.Errorf("%d clients are hosted, of %d", hosts, run.Clients.Count)
		}
		if strings.Contains(strings.Join(c.NATSURLs(), " "), "nats://:") {
			t.Error("a node without a host")
		}
	})
}
