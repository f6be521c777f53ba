package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/aggregate"
)

func loadSecure(t *testing.T, sets ...string) (Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secure.yaml")
	if err := os.WriteFile(path, []byte("clients: {count: 12}\naggregate: {secure: true}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(path, sets)
}

func TestSecureDefaults(t *testing.T) {
	for set, want := range map[string]aggregate.Policy{
		"aggregate.groups=1": aggregate.FedAvg{}, "aggregate.groups=2": aggregate.FedBuff{Size: 1},
		"aggregate.groups=4":     aggregate.FedBuff{Size: 2},
		"aggregate.kind=fedbuff": aggregate.FedBuff{Size: 1}, "compress.down.kind=quant": aggregate.FedAvg{},
	} {
		if c, err := loadSecure(t, set); err != nil || c.Aggregate.Policy != want || c.hasUpdateMemory() {
			t.Errorf("%s: %+v, %v", set, c.Aggregate, err)
		}
	}
	if shared := string(Default().Shared()); strings.Contains(shared, "secure") || strings.Contains(shared, "groups") {
		t.Errorf("a run without the keys has another digest:\n%s", shared)
	}
}

// Whatever would need a single site's update, or would split a group, is refused with both keys.
func TestSecureRefusals(t *testing.T) {
	for _, set := range []string{
		"compress.kind=topk", "compress.feedback=ec", "aggregate.memory=mean", "local.pipeline=1", "local.steps_by_speed=5",
		"selection.kind=oort", "staleness.kind=ess", "staleness.cutoff=2", "aggregate.weights=samples", "privacy.kind=client",
		"clients.minimum=3", "clients.concurrency=3", "clients.count=2", "aggregate.groups=0", "aggregate.combine=clip",
		"aggregate.combine=program", "aggregate.kind=fedfix", "aggregate.separation=2",
	} {
		key, _, _ := strings.Cut(set, "=")
		_, err := loadSecure(t, set)
		isNamed := false
		for line := range strings.Lines(errorText(err)) {
			isNamed = isNamed || strings.Contains(line, key) && strings.Contains(line, "with aggregate.secure")
		}
		if !isNamed {
			t.Errorf("%s: %v", set, err)
		}
	}
	if _, err := loadSecure(t, "aggregate.secure=false", "aggregate.groups=2"); !strings.Contains(errorText(err), "no effect") {
		t.Errorf("groups without masks: %v", err)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
