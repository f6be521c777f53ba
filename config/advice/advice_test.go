package advice

import (
	"strings"
	"testing"

	"weir/config"
	"weir/problem/program"
)

func TestAFlowerAppIsAdvisedToLowerItsOwnRate(t *testing.T) {
	for module, isFlower := range map[string]bool{"weir.flower": true, "train": false} {
		c := config.Default()
		c.Problem.Config = program.Config{Command: []string{"python", "-m", module}}
		if got := Steady(c); strings.Contains(got, "problem.args") != isFlower || isFlower && strings.Contains(got, "local.lr") {
			t.Errorf("%s: the advice is %q", module, got)
		}
	}
}
