package advice

import (
	"strings"
	"testing"

	"weir/config"
	"weir/problem/program"
)

func TestAFlowerAppIsAdvisedToLowerItsOwnRate(t *testing.T) {
	for module, want := range map[string]string{"weir.flower": "problem.args", "train": "local.lr"} {
		c, err := config.Load("", []string{"problem={kind: program, command: [python, -m, " + module + "]}"})
		if _, isProgram := c.Problem.Config.(program.Config); err != nil || !isProgram {
			t.Fatal(err)
		}
		if got := Steady(c); !strings.Contains(got, want) {
			t.Errorf("%s: the advice is %q, want one about %s", module, got, want)
		}
	}
}
