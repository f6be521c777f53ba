package cli

import (
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/internal/json"
)

// What programs read: the fields of every case, and figures that do not depend on the machine.
func TestBenchCompressAsJSON(t *testing.T) {
	results := benchJSON(t, "compress", "--n", "400000", "--reps", "1")
	for _, r := range results {
		name := r["name"].(string)
		value := func(field string) float64 { return r[field].(float64) }
		want := []string{"best_ns", "bits_per_index", "gbps_input", "n", "name", "ns", "ratio", "threads"}
		if got := slices.Sorted(maps.Keys(r)); !slices.Equal(got, want) {
			t.Fatalf("%s: fields %q, want %q", name, got, want)
		}
		if value("n") != 400_000 || value("threads") != 1 || value("best_ns") > value("ns") {
			t.Error(r)
		}
		if got, want := value("gbps_input")*value("ns"), 1_600_000.0; math.Abs(got/want-1) > 1e-9 {
			t.Errorf("%s: gbps_input times ns is %v bytes, want %v", name, got, want)
		}
		ratio, bits := expectedSize(name)
		if got := value("ratio"); math.Abs(got/ratio-1) > 0.02 {
			t.Errorf("%s: ratio %v, want %v", name, got, ratio)
		}
		if got := value("bits_per_index"); bits == 0 && got != 0 || math.Abs(got-bits) > 0.1 {
			t.Errorf("%s: %v bits an index, want %v", name, got, bits)
		}
	}
}

// benchJSON returns the results that a benchmark prints with --json.
func benchJSON(t *testing.T, args ...string) []map[string]any {
	t.Helper()
	var out strings.Builder
	if got := run(append([]string{"bench"}, append(args, "--json")...), console.Terminal{Out: &out, Err: io.Discard}); got != exitOK {
		t.Fatalf("bench %s: exit status %d", args[0], got)
	}
	var results []map[string]any
	if err := json.Unmarshal([]byte(out.String()), &results); err != nil || len(results) == 0 {
		t.Fatalf("bench %s: %v in\n%s", args[0], err, out.String())
	}
	return results
}

// Every kind of update passes every stage, and the floors do not depend on the machine.
func TestBenchPathAsJSON(t *testing.T) {
	const vector = 4 * 400_000.0
	floors := map[string]map[string]float64{ // in vectors, for updates whose size is known
		"fp32":                        {"make": 1, "encode": 2, "log": 2, "verify": 1, "norm": 0, "add": 3, "version": 4},
		"int8":                        {"make": 1.25, "encode": 1.25, "log": .5, "verify": .25, "norm": .25, "add": 2.25, "version": 4},
		"topk 1% econtrol":            {"make": 4, "encode": 4, "log": 0, "verify": 0, "norm": 0, "add": 0, "version": 4},
		"topk 1% econtrol per-client": {"make": 4, "encode": 4, "log": 0, "verify": 0, "norm": 1, "add": 3, "version": 4},
	}
	shares := map[string]float64{}
	for _, r := range benchJSON(t, "path", "--n", "400000", "--reps", "1") {
		name, stage := r["name"].(string), r["stage"].(string)
		shares[name] += r["share"].(float64)
		want, known := floors[name][stage]
		if got := r["bytes"].(float64) / vector; known && math.Abs(got-want) > 0.02 {
			t.Errorf("%s, %s: %.3f vectors, want %v", name, stage, got, want)
		}
		delete(floors[name], stage)
	}
	for name, missing := range floors {
		if len(missing) > 0 || math.Abs(shares[name]-1) > 1e-9 {
			t.Errorf("%s: no stages %v; the shares add up to %v", name, missing, shares[name])
		}
	}
}

// expectedSize is the ratio and the bits an index that a case should come to; headers cost up to 2%
// more.
func expectedSize(name string) (ratio, bitsPerIndex float64) {
	const atOnePercent = 8.1 // Golomb-Rice; the entropy of 1% is 8.08
	switch {
	case strings.Contains(name, "topk 1% fp32"):
		return 3200 / (32 + atOnePercent), atOnePercent
	case strings.Contains(name, "topk 1% int8"):
		return 3200 / (8 + 32.0/256 + atOnePercent), atOnePercent
	case strings.Contains(name, "randk 1% int8"):
		return 3200 / (8 + 32.0/256), 0
	case strings.Contains(name, "int8"):
		return 32 / (8 + 32.0/256), 0
	case strings.Contains(name, "int4"):
		return 32 / (4 + 32.0/256), 0
	case strings.Contains(name, "sign"):
		return 32 / (1 + 32.0/4096), 0
	}
	return 1, 0
}

// The clients that are chosen do not depend on the machine.
func TestBenchSelectionAsJSON(t *testing.T) {
	var out strings.Builder
	args := []string{"bench", "selection", "--json", "--clients", "2000", "--chosen", "50", "--rounds", "4"}
	if got := run(args, console.Terminal{Out: &out, Err: io.Discard}); got != exitOK {
		t.Fatalf("exit status %d", got)
	}
	var results []struct {
		Name    string `json:"name"`
		Clients int    `json:"clients"`
		Chosen  int    `json:"chosen"`
		Rounds  int    `json:"rounds"`
		NS      int64  `json:"ns"`
		BestNS  int64  `json:"best_ns"`
		Digest  string `json:"digest"`
	}
	if err := json.Unmarshal([]byte(out.String()), &results); err != nil {
		t.Fatalf("%v in\n%s", err, out.String())
	}
	digests := map[string]string{}
	for _, r := range results {
		if r.Clients != 2000 || r.Chosen != 50 || r.Rounds != 4 || r.NS <= 0 || r.BestNS > r.NS {
			t.Errorf("%+v", r)
		}
		digests[r.Name] = r.Digest
	}
	want := map[string]string{
		"random": "37dbd396299921e8", "size": "01a00d37bcf877c8", "powerofchoice": "1c85b623d1822bc6", "oort": "8406e9187b5c42ca",
		"heteroselect": "4210470c76818e08",
	}
	if !maps.Equal(digests, want) {
		t.Errorf("digests %q, want %q", digests, want)
	}
}

// The model is the one that release 0.5.0 computes, on any number of cores.
func TestBenchMethodsAsJSON(t *testing.T) {
	r := benchJSON(t, "methods", "pipeline", "--n", "1100000", "--reps", "1")[0]
	if want := "ea206dd818a090add7c564c25d14e4d71b834c25c5bebc6aeb322360cd0c33e8"; r["digest"] != want {
		t.Errorf("digest %v, want %s", r["digest"], want)
	}
	var stages []string
	for _, s := range r["stages"].([]any) {
		stages = append(stages, s.(map[string]any)["stage"].(string))
	}
	if want := []string{"copy", "encode", "update", "commit", "download", "whole"}; !slices.Equal(stages, want) {
		t.Errorf("stages %q, want %q", stages, want)
	}
}
