package config

import (
	"strings"
	"testing"

	"weir/problem"
	"weir/problem/learn"
	"weir/problem/learn/dataset"
)

func learnConfigWith(data dataset.Name) problem.Config {
	c := learn.DefaultConfig()
	c.Dataset = data
	return c
}

// Machines whose configurations differ in nothing but where files lie have the same digest.
func TestDigest(t *testing.T) {
	run := Default()
	run.Problem.Config = learnConfigWith("libsvm:/data/a9a")
	for name, test := range map[string]struct {
		change func(*Config)
		same   bool
	}{
		"nothing":        {func(*Config) {}, true},
		"another folder": {func(c *Config) { c.Problem.Config = learnConfigWith("libsvm:/home/alice/a9a") }, true},
		"another file":   {func(c *Config) { c.Problem.Config = learnConfigWith("libsvm:/data/w8a") }, false},
		"another rate":   {func(c *Config) { c.Local.LR *= 2 }, false},
	} {
		own := run
		test.change(&own)
		if same := own.Digest() == run.Digest(); same != test.same || same != (len(Differences(run.YAML(), own.YAML())) == 0) {
			t.Errorf("%s: the same digest: %v, differences: %q", name, same, Differences(run.YAML(), own.YAML()))
		}
	}
}

// A run continues with a weir that writes more of the defaults, or in another order.
func TestNewDefaultsAreNoDifference(t *testing.T) {
	c, err := read(t, "aggregate: {kind: fedbuff}")
	if err != nil {
		t.Fatal(err)
	}
	now := string(c.YAML())
	before := strings.Replace(strings.Replace(now, "  a: 0.5\n", "", 1), "name: x\nseed: 1\n", "seed: 1\nname: x\n", 1)
	if d := Differences([]byte(before), []byte(now)); before == now || len(d) > 0 {
		t.Errorf("%q in\n%s", d, now)
	}
	if d := Differences([]byte(strings.Replace(now, "a: 0.5", "a: 0.4", 1)), []byte(now)); len(d) != 1 {
		t.Errorf("%q", d)
	}
}
