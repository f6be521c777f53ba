package advice

import (
	"strings"
	"testing"

	"weir/config"
	"weir/problem/program"
)

// A trainer need not read local.lr.
func TestOnlyBuiltInModelsAreToldOfLocalLR(t *testing.T) {
	c := config.Default()
	if got := NameStepSizes(c); !strings.Contains(got, "local.lr") {
		t.Errorf("a built-in model: %q", got)
	}
	c.Problem.Config = program.Config{Command: []string{"python", "train.py"}}
	if got := NameStepSizes(c); got != "check the trainer's learning rate" {
		t.Errorf("a trainer: %q", got)
	}
}
