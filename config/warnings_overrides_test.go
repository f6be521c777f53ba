package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestOverridesThatAchieveLessThanTheySeemWarn(t *testing.T) {
	const (
		local = "local: {schedule: {kind: cosine, versions: 20, warmup: 5}}\nstop: {versions: 30}"
		outer = "outer: {schedule: {kind: cosine, versions: 20, end: 0.1}}"
		args  = "problem: {kind: program, command: [python, train.py], args: {%s}}"
		none  = "<nil>"
	)
	for _, c := range []struct{ file, set, want string }{
		{local, "seed=2", none},
		{local, "stop.versions=25", none},
		{local, "stop.versions=26", "local.schedule ends at version 25, so later versions train at 1% "},
		{outer, "stop.versions=40", "10% of the learning rate (a new run can raise outer.schedule.versions"},
		{fmt.Sprintf(args, "width: 8"), "problem.args={}", "removes nothing"},
		{fmt.Sprintf(args, "width: 8"), "problem.args={depth: 2}", none},
		{fmt.Sprintf(args, ""), "problem.args={}", none},
	} {
		cfg, err := load("run.yaml", []byte(c.file), []string{c.set})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(errors.Join(cfg.Warnings()...)); !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: got %s, want %s", c.file, c.set, got, c.want)
		}
	}
}
