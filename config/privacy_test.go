package config

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"weir/kind"
	"weir/ledger"
	"weir/privacy"
	"weir/problem"
)

// newPrivate returns a trainer's config with a kind of privacy. Sets are separated by semicolons.
func newPrivate(privacyKind, sets string) (Config, error) {
	base := []string{"name=private", "problem={kind: program, command: [train]}", "privacy.kind=" + privacyKind}
	return New(append(base, strings.FieldsFunc(sets, func(r rune) bool { return r == ';' })...)...)
}

func TestDefaultsOfPrivacy(t *testing.T) {
	for _, c := range []struct{ kind, sets, want string }{
		{"sample", "", "aggregate.kind=fedavg aggregate.memory=none privacy.rounds=100 local.steps=10 local.epochs=0"},
		{"sample", "privacy.rounds=30", "stop.versions=30"},
		{"sample", "stop.versions=7", "privacy.rounds=7"},
		{"sample", "privacy.rounds=30;aggregate.kind=fedbuff", "stop.versions=100 aggregate.memory=none selection.kind=random"},
		{"sample", "compress.kind=topk", "aggregate.memory=none compress.feedback=ec"},
		{"sample", "clients.own_data=true", "evaluate.by=worker"},
		{"client", "", "aggregate.kind=fedbuff aggregate.memory=none aggregate.weights=identical aggregate.max_norm=0 staleness.kind=constant"},
		{"client", "compress.kind=topk;local.steps=3", "compress.feedback=ec selection.kind=random local.steps=3"},
	} {
		cfg, err := newPrivate(c.kind, c.sets)
		if err != nil {
			t.Fatal(c, err)
		}
		for want := range strings.FieldsSeq(c.want) {
			key, value, _ := strings.Cut(want, "=")
			if got, _ := lookupField(reflect.ValueOf(cfg), key); kind.Text(got) != value {
				t.Errorf("%s with %s: %s is %s, want %s", c.kind, c.sets, key, kind.Text(got), value)
			}
		}
		for _, text := range [][]byte{cfg.Written(), cfg.Shared()} {
			path := filepath.Join(t.TempDir(), storedConfigName)
			if err := os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
			if again, err := Load(path, nil); err != nil || !bytes.Equal(again.Shared(), cfg.Shared()) {
				t.Errorf("%s with %s does not load as it was stored: %v\n%s", c.kind, c.sets, err, text)
			}
		}
	}
}

// Each refusal names the key that is set last, and privacy.kind. Without privacy the setting is valid.
func TestRefusalsOfPrivacy(t *testing.T) {
	both := []string{
		"selection.kind=size", "selection.kind=oort", "selection.kind=powerofchoice", "selection.kind=heteroselect",
		"local.epochs=1", "local.budget=1s", "local.steps_by_speed=4", "staleness.kind=ess", "evaluate.by=clients", "evaluate.by=node",
		"aggregate.memory=mean", "stop.patience=3", "stop.target.metric=loss", "checkpoint.best=loss",
	}
	for privacyKind, own := range map[string][]string{
		"sample": {"aggregate.weights=samples", "local.steps=4;local.overlap=1"},
		"client": {
			"aggregate.kind=fedavg", "aggregate.kind=fedasync", "aggregate.kind=fedfix",
			"aggregate.combine=program", "aggregate.combine=clip",
			"aggregate.max_norm=12x", "aggregate.max_norm=3", "aggregate.weights=share", "aggregate.weights=unbiased",
			"compress.feedback=ef21", "compress.feedback=ef21m", "compress.feedback=econtrol",
			"stop.time=1s;stop.versions=0", "local.batch=full",
		},
	} {
		for _, sets := range slices.Concat(both, own) {
			key, _, _ := strings.Cut(sets[strings.LastIndex(sets, ";")+1:], "=")
			_, err := newPrivate(privacyKind, sets)
			names := func(line string) bool {
				return strings.Contains(line, key) && strings.Contains(line, "with privacy.kind "+privacyKind+": ")
			}
			if err == nil || !slices.ContainsFunc(strings.Split(err.Error(), "\n"), names) {
				t.Errorf("%s with %s: %v", privacyKind, sets, err)
			}
			if _, err := newPrivate("none", sets); err != nil {
				t.Errorf("%s without privacy: %v", sets, err)
			}
		}
	}
	for sets, want := range map[string]string{
		"privacy.kind=sample": "must be program with privacy.kind sample",
		"privacy.kind=sample;problem={kind: program, command: [a]};stop.time=1s":         "privacy.rounds",
		"privacy.kind=sample;problem={kind: program, command: [a]};privacy.epsilon=1e-9": "raise epsilon",
		"privacy.kind=client;problem.dataset=own:a.csv":                                  "their columns' means",
		"privacy.kind=client;problem.kind=waterfill":                                     "without owned blocks",
		"privacy.kind=client;clients.count=100;privacy.delta=0.01":                       "below 1 / clients.count",
		"privacy.epsilon=1": "needs privacy.kind sample or client",
	} {
		if _, err := New(strings.Split(sets, ";")...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", sets, err, want)
		}
	}
	if _, err := newPrivate("client", "privacy.test=public;stop.patience=3;checkpoint.best=loss;evaluate.by=node"); err != nil {
		t.Error(err)
	}
}

func TestRefusalsOfPrivateProblems(t *testing.T) {
	cfg, err := newPrivate("sample", "clients.count=2")
	if err != nil {
		t.Fatal(err)
	}
	clientLevel := cfg
	clientLevel.Privacy.Kind = privacy.Client{}
	small := &problem.Description{Samples: []int{99_999, 99_999}}
	statistics := &problem.Description{Samples: []int{1, 1}, Tensors: []problem.Tensor{{Name: "bn.mean", Role: problem.Mean}}}
	for want, err := range map[string]error{
		"":                    errors.Join(cfg.Fits(small), cfg.Fits(statistics)),
		"must be below 1e-05": cfg.Fits(&problem.Description{Samples: []int{1, 100_000}}),
		"the model's bn.mean": clientLevel.Fits(statistics),
		"persistent=False":    clientLevel.Fits(statistics),
	} {
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// A worker takes unset keys from the nodes, against which record-level privacy protects.
func TestNodesCannotWeakenAWorkersPrivacy(t *testing.T) {
	own, err := newPrivate("sample", "")
	if err != nil {
		t.Fatal(err)
	}
	for sets, want := range map[string]string{
		"local.lr=0.5":        "",
		"privacy.epsilon=50":  "privacy.epsilon: 2 here, 50 in the run",
		"privacy.delta=0.5":   "privacy.delta: ",
		"privacy.test=public": "privacy.test: none here, public in the run",
		"privacy.kind=none":   "here",
	} {
		run, err := newPrivate("sample", sets)
		if err != nil {
			t.Fatal(err)
		}
		next, err := own.Inherit(run.Shared(), ledger.RulesV4)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || next.Privacy != own.Privacy {
			t.Errorf("a run with %s: the worker has %+v, error %v", sets, next.Privacy, err)
		}
	}
}

// Releases refuse a config with a key that they do not know, so a private run cannot reach them, and
// other runs must not have the section.
func TestOnlyPrivateRunsStoreTheSection(t *testing.T) {
	for _, privacyKind := range []string{"none", "sample", "client"} {
		cfg, err := newPrivate(privacyKind, "")
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range [][]byte{cfg.YAML(), cfg.Shared(), cfg.Written()} {
			if bytes.Contains(text, []byte("privacy:")) != (privacyKind != "none") {
				t.Errorf("privacy.kind %s is stored as\n%s", privacyKind, text)
			}
		}
	}
}

// Whoever adds a field to a description must decide here whether it depends on the data.
func TestEveryFieldOfADescriptionIsClassified(t *testing.T) {
	full := problem.Description{
		Data: "9 rows", Dim: 1, Tensors: []problem.Tensor{{}}, Saved: map[string][]string{}, Samples: []int{9, 0}, Private: true,
		Schema: &problem.Schema{}, Measures: []problem.Measure{{}}, Optimum: []float64{1}, Preprocessing: &problem.Preprocessing{},
		HFConfig: `{"id2label": {}}`, Order: []string{""}, OpenMetrics: true, FrozenDigest: "digest", WantsFinalModel: true,
		Content: "digest", Rounds: 1, StartDigest: "digest", StartLoaded: []string{""}, StartMissing: []string{""}, Warnings: []string{""},
		Choices: []kind.ResolvedSetting{{}}, Partition: "natural", ClientNames: []string{"Oslo"}, CodeDigest: "digest",
		CanOverlap: true, Timeline: &problem.Timeline{}, DataSample: &problem.DataSample{}, HasLooseDirections: true, Unsaved: "{}",
	}
	model := []string{"Dim", "Tensors", "Saved", "Order", "Rounds", "StartDigest", "StartLoaded", "StartMissing"}
	for _, c := range []struct {
		kind, sets string
		alsoPublic []string
	}{
		{"client", "", nil},
		{"client", "privacy.test=public", []string{"Measures", "OpenMetrics"}},
		{"sample", "", []string{"Samples", "Private"}},
	} {
		cfg, err := newPrivate(c.kind, c.sets)
		if err != nil {
			t.Fatal(err)
		}
		public, blank := reflect.ValueOf(*cfg.Disclose(&full)), reflect.ValueOf(problem.Description{Samples: []int{1, 1}})
		for i, f := range reflect.VisibleFields(public.Type()) {
			want := blank.Field(i)
			if slices.Contains(model, f.Name) || slices.Contains(c.alsoPublic, f.Name) {
				want = reflect.ValueOf(full).Field(i)
			}
			if reflect.ValueOf(full).Field(i).IsZero() && f.Name != "Unweighted" && f.Name != "SizedLater" {
				t.Errorf("Description.%s is not classified: may it leave the site of a private run?", f.Name)
			} else if !reflect.DeepEqual(public.Field(i).Interface(), want.Interface()) {
				t.Errorf("%s %s: Description.%s is disclosed as %v", c.kind, c.sets, f.Name, public.Field(i))
			}
		}
		if later := cfg.Disclose(&problem.Description{Samples: []int{1}, SizedLater: true}); later.SizedLater {
			t.Errorf("%s: the run waits for sizes that reports never have", c.kind)
		}
	}
}
