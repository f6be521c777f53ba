package cells

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/config"
	"weir/internal/suite"
)

// requireSameRunAfterRewrite fails unless a run's config.yaml means the same after a YAML library has
// dropped its comments, sorted its keys and changed its style.
func requireSameRunAfterRewrite(t *testing.T, path string, want config.Config) {
	t.Helper()
	var values map[string]any
	if err := yaml.Unmarshal(want.WrittenForSimulation(), &values); err != nil {
		t.Fatal(err)
	}
	text, err := yaml.Marshal(values)
	if err == nil {
		err = os.WriteFile(path, text, 0o666)
	}
	if err != nil {
		t.Fatal(err)
	}
	got, err := config.LoadRun(path, nil)
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	describe := func(c config.Config) []any {
		return []any{c.Digest(), c.Ledger(), c.BoundsSimulation(), c.LocalEmulation(), c.DescribeRun().Methods, len(c.Warnings())}
	}
	if a, b := describe(got), describe(want); !reflect.DeepEqual(a, b) {
		t.Errorf("got %+v\nwant %+v\nfrom\n%s", a, b, text)
	}
}

func TestRewrittenConfigsKeepTheirMeaning(t *testing.T) {
	shipped, err := filepath.Glob("../../../configs/*.yaml")
	if err != nil || len(shipped) == 0 {
		t.Fatalf("no configs: %v", err)
	}
	for _, file := range shipped {
		c, err := config.Load(file, nil)
		if err != nil {
			t.Fatal(err)
		}
		requireSameRunAfterRewrite(t, filepath.Join(t.TempDir(), "again.yaml"), c)
	}
}

func TestRewrittenConfigsKeepTheirMeaning_Full(t *testing.T) {
	suite.Full(t)
	forEachBase(t, func(t *testing.T, base []string) int {
		path, variants := filepath.Join(t.TempDir(), "again.yaml"), listVariants(base)
		for _, v := range variants {
			requireSameRunAfterRewrite(t, path, v.config)
		}
		return len(variants)
	})
}
