package config

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
)

// Values that may be anything follow YAML's core schema, and names of settings are whole.
func TestFreeValues(t *testing.T) {
	for text, want := range map[string]any{
		"True": true, "FALSE": false, "true": true, "no": "no", "yes": "yes", "Null": nil, "~": nil,
		"1.0": 1., "1": int64(1), "-0": int64(0), "1E5": 1e5, "1e-3": 1e-3, ".5": .5, "5.": 5., "010": int64(10),
		"0x10": int64(16), "0o10": int64(8), "1_000": "1_000", "2026-12-23": "2026-12-23", "1:30": "1:30", "+": "+", "-": "-",
		".inf": math.Inf(1), "-.INF": math.Inf(-1), "inf": "inf", "1e999": math.Inf(1),
	} {
		if got := parseScalar(text); !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %T %v, not %T %v", text, got, got, want, want)
		}
	}
	if got := fmt.Sprint(parseScalar("12345678901234567890")); got != "12345678901234567890" {
		t.Errorf("a large number is %s", got)
	}
}

func TestNamesOfFreeValuesAreWhole(t *testing.T) {
	text := "%YAML 1.2\n---\nproblem:\n  kind: program\n  command: [x]\n  args:\n    \"layers[0]\": 5\n    a.b: 1\n    lr: {enc.w: 0.1, enc: 3}\n    ? key\n    : 1.0\n"
	c, err := read(t, text, "problem.args.lr.enc.w=0.2", "problem.args.lr.dec.w=4", "problem.args.a.b=2", "problem.args.new=True")
	if err != nil {
		t.Fatal(err)
	}
	args, _ := lookupField(reflect.ValueOf(c), "problem.args")
	want := map[string]any{
		"layers[0]": int64(5), "a.b": int64(2), "key": 1., "new": true,
		"lr": map[string]any{"enc.w": .2, "enc": int64(3), "dec": map[string]any{"w": int64(4)}},
	}
	if !reflect.DeepEqual(args.Interface(), want) {
		t.Errorf("got  %v\nwant %v", args.Interface(), want)
	}
	again, err := load("x.yaml", c.YAML(), nil)
	if got, _ := lookupField(reflect.ValueOf(again), "problem.args"); err != nil || !reflect.DeepEqual(got.Interface(), want) {
		t.Errorf("written and read again: %v, %v", got, err)
	}
}

// Spaces from a web page are spaces, but in a text they stay.
func TestNoBreakSpaces(t *testing.T) {
	c, err := read(t, "name: \"a\u00a0b\"\nclients:\n\u00a0\u00a0count:\u00a030\u00a0# of all\n")
	if err != nil || c.Clients.Count != 30 || c.Name != "a b" {
		t.Errorf("%q has %d clients: %v", c.Name, c.Clients.Count, err)
	}
	if c, err = read(t, "name: a\u00a0b"); err != nil || c.Name != "a\u00a0b" {
		t.Errorf("%q: %v", c.Name, err)
	}
}

func TestWholeNumbersInAnyForm(t *testing.T) {
	c, err := read(t, "seed: 0x10\nclients: {count: 1e2}\nstop: {versions: 2_0}")
	if err == nil || !strings.Contains(err.Error(), `stop.versions: "2_0": must be a whole number`) || c.Seed != 16 ||
		c.Clients.Count != 100 {
		t.Errorf("seed %d, %d clients: %v", c.Seed, c.Clients.Count, err)
	}
}

// A file with many faults lists some.
func TestManyFaults(t *testing.T) {
	var text strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&text, "key%d: 1\n", i)
	}
	_, err := read(t, text.String())
	if n := strings.Count(fmt.Sprint(err), "\n"); n != maxReportedErrors-1 {
		t.Errorf("%d faults", n+1)
	}
}
