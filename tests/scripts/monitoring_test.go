package scripts

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"weir/internal/suite"
)

// knowsMetrics wants every metric of weir's in an expression to be one of docs/metrics.md, which a
// test of package coordinator compares with a node's.
func knowsMetrics(t *testing.T, where, expression string) {
	t.Helper()
	document, err := os.ReadFile("../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range regexp.MustCompile(`\bweir_[a-z_]+`).FindAllString(expression, -1) {
		if !strings.Contains(string(document), "\n| `"+strings.TrimSuffix(name, "_bucket")+"` |") {
			t.Errorf("%s: docs/metrics.md has no %s", where, name)
		}
	}
}

func TestAlertRules(t *testing.T) {
	const file = scriptsDir + "monitoring/alerts.yaml"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var rules struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Expr, For    string
				Labels, Annotations map[string]string
			}
		}
	}
	if err := yaml.Load(text, &rules, yaml.WithKnownFields()); err != nil {
		t.Fatal(err)
	}
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			knowsMetrics(t, r.Alert, r.Expr)
			if r.Labels["severity"] == "" || r.Annotations["summary"] == "" || r.Annotations["description"] == "" {
				t.Errorf("%s does not say how urgent it is, what is wrong, and what to do", r.Alert)
			}
		}
	}
	if out, err := exec.Command("promtool", "check", "rules", file).CombinedOutput(); err != nil && !errors.Is(err, exec.ErrNotFound) {
		t.Errorf("%v\n%s", err, out)
	}
}

// The alerts fire when something is wrong, and not when all is well.
func TestAlertsFire_Long(t *testing.T) {
	suite.Long(t)
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("no promtool, which comes with Debian's package prometheus")
	}
	if out, err := exec.Command(promtool, "test", "rules", scriptsDir+"monitoring/alerts_test.yaml").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestDashboard(t *testing.T) {
	text, err := os.ReadFile(scriptsDir + "monitoring/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Title  string
		Panels []struct {
			ID      int
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	if dashboard.Title == "" || len(dashboard.Panels) == 0 {
		t.Error("the dashboard is empty")
	}
	for i, p := range dashboard.Panels {
		if p.ID != i+1 || len(p.Targets) == 0 {
			t.Errorf("panel %q has the id %d and %d expressions", p.Title, p.ID, len(p.Targets))
		}
		for _, target := range p.Targets {
			knowsMetrics(t, p.Title, target.Expr)
		}
	}
}
