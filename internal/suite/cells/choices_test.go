package cells

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"weir/config"
	"weir/internal/suite"
	"weir/kind"
	"weir/record"
	"weir/report"
)

// choiceBases are the configs from which the tests of choices change one key.
var choiceBases = [][]string{
	{"aggregate.kind=fedavg"},
	{},
	{"aggregate.kind=fedavg", "compress.kind=topk"},
	{"compress.kind=topk", "clients.count=8"},
	{"aggregate.kind=adaptive", "clients.count=30"},
	{"aggregate.kind=fedbuff"},
	{"aggregate.kind=co2", "compress.kind=quant"},
	{"aggregate.kind=fedfix", "compress.kind=topk", "staleness.kind=gap", "selection.kind=heteroselect"},
	{"problem={kind: program, command: [trainer]}", "clients.count=4"},
	{"problem={kind: none, dim: 10}"},
	{"privacy.kind=client"},
	{"staleness={kind: table, factors: [1, 0.5]}", "selection={kind: program, command: [choose]}", "clients={count: 3, arrivals: [5]}"},
}

// requiredKeys has what a kind is refused without, and sampleValues a value for keys that take no small number.
var (
	requiredKeys = map[string][]string{
		"staleness.kind=table":   {"staleness.factors=[1, 0.5]"},
		"selection.kind=program": {"selection.command=[choose]"},
	}
	sampleValues = map[string]string{
		"clients.maximum": "200", "clients.arrivals": "[3]", "staleness.factors": "[0.25]",
		"selection.folder": filepath.Clean(os.TempDir()), // a relative path is made absolute
	}
)

// forEachBase runs a test for every base in the long tier, and otherwise for the first.
func forEachBase(t *testing.T, test func(t *testing.T, base []string) (cells int)) {
	t.Helper()
	var total atomic.Int64
	t.Cleanup(func() { t.Logf("%d cells", total.Load()) })
	for i, base := range choiceBases {
		if suite.ShouldRun(t, i == 0) {
			t.Run(strings.Join(base, ","), func(t *testing.T) {
				t.Parallel()
				cells := test(t, base)
				if total.Add(int64(cells)); cells < 40 {
					t.Errorf("only %d cells", cells)
				}
			})
		}
	}
}

// variant is a base with one more key.
type variant struct {
	key, value string
	config     config.Config
}

// listVariants gives every key of the schema each of its choices, or another number, where the base accepts that.
func listVariants(base []string) []variant {
	list, _ := variantsByBase.LoadOrStore(fmt.Sprint(base), sync.OnceValue(func() []variant { return loadVariants(base) }))
	return list.(func() []variant)()
}

var variantsByBase sync.Map

func loadVariants(base []string) (all []variant) {
	seen := map[string]bool{}
	for _, d := range config.Describe() {
		values, isNumeric := listChoices(&d), false
		if d.Name == "selection.kind" {
			values = append(values, "program") // these tests start no run, so they need no program
		}
		if len(values) == 0 && !d.IsSection() && !strings.HasPrefix(d.Name, "problem.") {
			values, isNumeric = []string{cmp.Or(sampleValues[d.Name], "4"), "0.25", "3s"}, true
		}
		for _, value := range values {
			if set := d.Name + "=" + value; !seen[set] {
				c, err := config.New(slices.Concat(base, []string{set}, requiredKeys[set])...)
				if seen[set] = true; err != nil {
					continue
				}
				all = append(all, variant{d.Name, value, c})
			}
			if isNumeric {
				break
			}
		}
	}
	return all
}

// readValues returns the values of a config by key, without the code that describes it.
func readValues(c config.Config) map[string]string {
	values := map[string]string{}
	kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, k *kind.Key, v reflect.Value) {
		if !k.IsSection() {
			values[key] = kind.Text(v)
		}
	})
	for _, u := range config.Uses() {
		if !slices.Contains(u.For, values[u.By]) {
			maps.DeleteFunc(values, func(key, _ string) bool { return strings.HasPrefix(key+".", u.Key+".") })
		}
	}
	if c.Ledger().IsAdaptive() {
		values["aggregate.kind"] = "adaptive"
	}
	return values
}

// listSideEffects returns the other algorithm keys whose values change with a key.
func listSideEffects(a, b config.Config, varied string) (keys []string) {
	before, after := readValues(a), readValues(b)
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if value, isShared := after[key]; !isShared || value == before[key] || key == varied || !algorithmKeyPattern.MatchString(key) {
			continue
		}
		isReplaced := slices.ContainsFunc(config.Rivals(), func(pair [2]string) bool {
			return slices.Contains(pair[:], key) &&
				(slices.Contains(pair[:], varied) || key == "local.epochs" && before[pair[1]] != after[pair[1]])
		})
		isOwnParameter := slices.ContainsFunc(config.Describe(), func(d kind.Described) bool {
			return d.Name == key && before[d.Chooser] != after[d.Chooser] // each kind has its own, and the kind is named
		})
		// Without compression, error feedback only carries the update memory.
		isIdle := (key == "compress.feedback" || key == "compress.memory") && (a.Compress.Lossless() || b.Compress.Lossless())
		if !isReplaced && !isOwnParameter && !isIdle {
			keys = append(keys, key)
		}
	}
	return keys
}

// spokenAs has the words by which a run's first line shows a key. Any other key must appear by its name.
var spokenAs = map[string]string{
	"aggregate.kind": "policy: ", "aggregate.size": "updates? a version", "aggregate.memory": "update memory",
	"compress.memory": "update memory", "aggregate.fresh": "fresh weight", "aggregate.weights": " weights",
	"staleness.kind": "staleness discount|penalty", "outer.kind": "outer|FedAdam", "selection.kind": "selection by",
	"local.pipeline": "pipelined", "local.overlap": "overlap as needed", "compress.feedback": "EControl|error feedback|EF21",
}

func formatFirstLines(c config.Config) string {
	d := c.DescribeRun()
	return "policy: " + d.FormatMethods() + "\n" + strings.Join(kind.ExplainSettings(d.Choices), "\n")
}

// describeSweep returns the labels and the notes of a comparison of two configs.
func describeSweep(t *testing.T, configs ...config.Config) (labels, notes string) {
	t.Helper()
	var runs []*record.Loaded
	for _, c := range configs {
		l := &record.Loaded{Config: c.Written(), Rules: c.Rules(), Summary: record.Summary{Name: "run", Kind: "sim"}}
		l.Settings, _ = config.SettingsOfRun(l.Config)
		runs = append(runs, l)
	}
	compared, err := report.Compare(runs, nil)
	if err != nil {
		t.Fatal(err)
	}
	return compared.Runs[0].Label + " | " + compared.Runs[1].Label, strings.Join(compared.Notes(), "\n")
}

// Whatever else changes with a key is named in the first lines of a run, and with the table of a sweep.
func TestSideEffectsAreNamed(t *testing.T) {
	t.Parallel()
	forEachBase(t, func(t *testing.T, base []string) int {
		t.Helper()
		a, err := config.New(base...)
		if err != nil {
			t.Fatal(err)
		}
		variants := listVariants(base)
		for _, v := range variants {
			effects := listSideEffects(a, v.config, v.key)
			if effects == nil {
				continue
			}
			lines := formatFirstLines(a) + "\n" + formatFirstLines(v.config)
			labels, notes := describeSweep(t, a, v.config)
			if !strings.Contains(labels, readValues(v.config)[v.key]) && !strings.Contains(labels, "no "+v.key) {
				t.Errorf("%s=%s: label: the rows are named %s", v.key, v.value, labels)
			}
			for _, key := range effects {
				words, isSpoken := spokenAs[key]
				isLimited := key == "clients.concurrency" && v.key == "clients.count" // it cannot exceed the count
				if !strings.Contains(lines, key+"=") && !isLimited && (!isSpoken || !regexp.MustCompile(words).MatchString(lines)) {
					t.Errorf("%s=%s: run: also changes %s, which is not in\n%s", v.key, v.value, key, lines)
				}
				if !strings.Contains(notes, key+" also differs") {
					t.Errorf("%s=%s: sweep: also changes %s, which is not in\n%s\n%s", v.key, v.value, key, labels, notes)
				}
			}
		}
		return len(variants)
	})
}

func TestSideEffectsAreNamed_Long(t *testing.T) {
	suite.Long(t)
	TestSideEffectsAreNamed(t)
}

// listForcedExceptions returns the keys in the manual's one list of what releases force.
func listForcedExceptions(t *testing.T) (sets []string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/choices.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "## Exceptions")
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z_.]+): (\\w+)`").FindAllStringSubmatch(list, -1) {
		sets = append(sets, m[1]+"="+m[2])
	}
	return sets
}

// describeBehaviour returns everything by which a config decides a run.
func describeBehaviour(c config.Config) map[string]string {
	values := readValues(c)
	values["norm bound in simulations"] = fmt.Sprint(c.BoundsSimulation() && c.Aggregate.MaxNorm.Value > 0)
	values["emulation"] = fmt.Sprint(c.LocalEmulation())
	return values
}

// Writing out the value that a key has anyway changes nothing, and no written value is replaced.
func TestWrittenValuesWin(t *testing.T) {
	t.Parallel()
	exceptions := listForcedExceptions(t)
	forEachBase(t, func(t *testing.T, base []string) (cells int) {
		t.Helper()
		a, err := config.New(base...)
		if err != nil {
			t.Fatal(err)
		}
		want := describeBehaviour(a)
		for _, s := range a.ResolvedSettings() {
			set := s.Key + "=" + s.Value
			if s.Origin == kind.OriginWritten || slices.Contains([]string{"", "0", "0s", "[]"}, s.Value) { // such a value is no setting
				continue
			}
			b, err := config.New(append(slices.Clone(base), set)...)
			if cells++; err != nil {
				t.Errorf("%s: %v", set, err)
				continue
			}
			got := describeBehaviour(b)
			if strings.HasPrefix(s.Key, "clients.speed.") { // any of them gives speeds
				set = "clients.speed.kind=lognormal"
			}
			for key := range want {
				if got[key] != want[key] && !slices.Contains(exceptions, set) {
					t.Errorf("%s: writing it out changes %s from %s to %s", set, key, want[key], got[key])
				}
			}
		}
		for _, v := range listVariants(base) {
			cells++
			got, set := readValues(v.config)[v.key], v.key+"="+v.value
			if got != v.value && strings.TrimRight(got, "Bxbit") != v.value && !slices.Contains(exceptions, set) {
				t.Errorf("%s: the value is replaced by %s", set, got)
			}
		}
		return cells
	})
}

func TestWrittenValuesWin_Long(t *testing.T) {
	suite.Long(t)
	TestWrittenValuesWin(t)
}

// A cause names a key, so that the reader knows what to change.
func TestEveryCauseNamesAKey(t *testing.T) {
	t.Parallel()
	keyPattern := regexp.MustCompile(`[a-z]+(\.[a-z_]+)+`)
	for _, base := range choiceBases {
		c, _ := config.New(base...)
		for _, s := range c.ResolvedSettings() {
			isKey := func(d kind.Described) bool { return d.Name == keyPattern.FindString(s.Reason) }
			if s.Origin == kind.OriginImplied && !slices.ContainsFunc(config.Describe(), isKey) {
				t.Errorf("%q: %s is implied because %q", base, s.Key, s.Reason)
			}
		}
	}
}
