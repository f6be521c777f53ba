package config

import (
	"strings"
	"testing"
)

// Every synonym leads to its key: in weir config explain, in a file and in --set.
func TestSynonymsLeadToTheirKeys(t *testing.T) {
	for key, names := range synonyms {
		want := "unknown key (did you mean " + key + "?)"
		for name := range strings.FieldsSeq(names) {
			if got := Suggest(name); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
			if _, err := read(t, name+": 1"); err == nil || err.Error() != "x.yaml:1: "+name+": "+want {
				t.Errorf("%s in a file: got %v, want %s", name, err, want)
			}
			if _, err := read(t, "", name+"=1"); err == nil || err.Error() != "--set "+name+"=1: "+want {
				t.Errorf("%s in --set: got %v, want %s", name, err, want)
			}
		}
	}
}

func TestSynonymsInSections(t *testing.T) {
	for _, test := range []struct{ text, set, want string }{
		{set: "server.lr=1", want: "--set server.lr=1: unknown key (did you mean outer.lr?)"},
		{set: "Learning-Rate=1", want: "--set Learning-Rate=1: unknown key (did you mean local.lr?)"},
		{text: "local: {batch_size: 8}", want: "x.yaml:1: local.batch_size: unknown key (did you mean local.batch?)"},
		{text: "outer: {learning_rate: 1}", want: "x.yaml:1: outer.learning_rate: unknown key (did you mean outer.lr?)"},
		{text: "early_stopping: {patience: 3}", want: "x.yaml:1: early_stopping: unknown key (did you mean stop.patience?)"},
		{
			text: "server:\n  lr: 1\n  num_rounds: 3",
			want: "x.yaml:2: server.lr: unknown key (did you mean outer.lr?)\nx.yaml:3: server.num_rounds: unknown key (did you mean stop.versions?)",
		},
		{text: "outr: {lr: 1}", want: "x.yaml:1: outr: unknown key (did you mean outer?)"},
		{set: "outr.lr=1", want: "--set outr.lr=1: unknown key (did you mean outer?)"},
	} {
		var sets []string
		if test.set != "" {
			sets = []string{test.set}
		}
		if _, err := read(t, test.text, sets...); err == nil || err.Error() != test.want {
			t.Errorf("got  %v\nwant %s", err, test.want)
		}
	}
}

// Other files have other keys, and a trainer's arguments may have any name.
func TestSynonymsApplyOnlyToKeysOfAConfig(t *testing.T) {
	if _, err := loadCluster("c.yaml", []byte("batch_size: 1")); err == nil || strings.Contains(err.Error(), "local.batch") {
		t.Errorf("in a cluster file: %v", err)
	}
	if _, err := read(t, "problem: {kind: program, command: [x], args: {batch_size: 8}}"); err != nil {
		t.Errorf("in problem.args: %v", err)
	}
}
