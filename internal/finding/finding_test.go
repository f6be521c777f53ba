package finding

import (
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"weir/internal/json"
)

var updatesGolden = flag.Bool("update", false, "rewrite testdata/sentences.golden")

// newExample fills every placeholder of a rule with its own name or with a number, and chooses the given phrase.
func newExample(kind Kind, r rule, phrase string) Finding {
	evidence := Evidence{}
	for _, placeholder := range placeholderPattern.FindAllString(r.text+strings.Join(slices.Collect(maps.Values(r.phrases)), ""), -1) {
		name, format, _ := strings.Cut(strings.Trim(placeholder, "{}"), ":")
		if _, isNumber := evidence[name].(float64); format != "" || isNumber {
			evidence[name] = 2.34567
		} else if name != "s" {
			evidence[name] = strings.ToUpper(name)
		}
	}
	for _, chosen := range append(slices.Sorted(maps.Keys(r.phrases)), phrase) {
		if name, value, isPhrase := strings.Cut(chosen, "="); isPhrase {
			evidence[name] = value
		}
	}
	return New(kind, evidence).About("NAME").On("MACHINE").Of(3, 4).Quoting("QUOTE")
}

// A sentence may be reworded, but not by accident, and no other check compares them.
func TestSentences(t *testing.T) {
	var lines []string
	for _, kind := range slices.Sorted(maps.Keys(rules)) {
		for _, phrase := range append([]string{""}, slices.Sorted(maps.Keys(rules[kind].phrases))...) {
			if line := fmt.Sprintf("%s: %s\n", kind, newExample(kind, rules[kind], phrase).Error()); !slices.Contains(lines, line) {
				lines = append(lines, line)
			}
		}
	}
	const path = "testdata/sentences.golden"
	got := strings.Join(lines, "")
	if *updatesGolden {
		if err := os.WriteFile(path, []byte(got), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	for _, line := range lines {
		if !strings.Contains(string(want), line) || strings.Contains(line, "%!") {
			t.Errorf("a sentence has changed: %s", line)
		}
	}
	if err != nil || len(want) != len(got) {
		t.Errorf("%s is stale: go test -update (%v)", path, err)
	}
}

func TestRendering(t *testing.T) {
	own, _ := NewTrainerKind("odd_rate")
	for want, f := range map[string]Finding{
		"x never improved on the initial model's 0.5: check the data": New(NeverImproved,
			Evidence{"initial": 0.5, "advice": ""}).About("x"),
		"x has risen to NaN from its best of 1 at version 2": New(LossRisen, Evidence{
			"final": math.NaN(), "best": 1, "best_version": 2,
		}).About("x"),
		"client 7 failed in 1 round (0 of its updates were committed): [{name}] 100%d": New(FailedRounds,
			Evidence{"rounds": 1, "committed": 0}).Of(7).Quoting("[{name}] 100%d"),
		"clients 0, 0, 0, 0, 0 and 995 more ran out of privacy budget early: 2 of the paid rounds failed, were interrupted or were not aggregated": New(
			UnusedRounds, Evidence{"rounds": 2}).Of(make([]uint32, 1000)...),
		"the trainer has given a warning of the kind odd_rate; its text is only in the trainer's log": New(own, nil).Quoting("secret").Redact(),
		"the trainer has given a warning; its text is only in the trainer's log": New(TrainerWarning, nil).About("secret").
			Quoting("secret row").WithText().Redact(),
		"of a later release": {Kind: "unknown", Text: "of a later release"},
	} {
		var decoded Finding
		text, _ := json.Marshal(f)
		if err := json.Unmarshal(text, &decoded); err != nil || f.String() != want || decoded.String() != want || decoded.Key() != f.Key() {
			t.Errorf("got %q, and %q from %s (%v); want %q", f.String(), decoded.String(), text, err, want)
		}
	}
}

func TestASetMergesLimitsAndCounts(t *testing.T) {
	var s Set
	added := 0
	for i := range 24 {
		if _, isNew := s.Add(New(TrainerWarning, nil).About(fmt.Sprint(i/2%8 + i/16*i)).Quoting("text")); isNew {
			added++
		}
	}
	if got := s[len(s)-1].String(); added != 9 || len(s) != 9 || got != "further warnings of the kind trainer are not listed: 8 in all" {
		t.Errorf("%d added, %d kept, the last: %s", added, len(s), got)
	}
	for i := range 1000 {
		kind, _ := NewTrainerKind(fmt.Sprint("kind_", i))
		s.Add(New(kind, nil))
	}
	if len(s) != maxSetSize+1 {
		t.Errorf("%d findings", len(s))
	}
}

func TestCorrectedCodeWithdrawsItsFindings(t *testing.T) {
	var s Set
	warnings := []Finding{New(ClampedBuffer, nil), New(Restarting, nil)}
	for _, step := range []struct {
		why        string
		relay      Relay
		hasChanged bool
		size       int
	}{
		{"only the lasting one", Relay{"a", "old", warnings}, true, 1},
		{"another worker", Relay{"b", "other", warnings}, false, 1},
		{"a restart", Relay{"a", "old", nil}, false, 1},
		{"unknown code", Relay{"a", "", nil}, false, 1},
		{"corrected code", Relay{"a", "new", nil}, true, 0},
	} {
		if hasChanged := s.Merge(step.relay); hasChanged != step.hasChanged || len(s) != step.size {
			t.Errorf("%s: changed is %v, with %v", step.why, hasChanged, s)
		}
	}
}

func TestAWorkerStatesOnlyItsOwnKinds(t *testing.T) {
	for _, f := range []Finding{
		New(AbsentSites, nil),
		{Kind: "trainer:Bad Name"},
		{Kind: ClampedBuffer, Text: "a forged sentence"},
		{Kind: ClampedBuffer, Evidence: Evidence{"nested": map[string]any{}}}, // a snapshot could not encode it
	} {
		if f.MayComeFromWorker() {
			t.Errorf("accepted %#v", f)
		}
	}
	if !(Finding{Kind: "trainer:any_new_kind"}).MayComeFromWorker() {
		t.Error("a trainer's kinds are an open set")
	}
}
