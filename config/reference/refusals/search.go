package main

import (
	"errors"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"weir/config"
	"weir/kind"
)

// featureKeyPattern matches the keys that choose how a run trains, as opposed to its data, its
// machines and its length.
var featureKeyPattern = regexp.MustCompile(`^(local|compress|aggregate|staleness|outer|selection|privacy)\.|` +
	`^(clients\.(concurrency|dropout|own_data)|evaluate\.(by|only)|problem\.blocks)$`)

// feature is one value of a key: a kind, an option, a switch, or a number that is off by default.
type feature struct {
	key, value string
	isNumber   bool // the value stands for every number above 0
}

// draft holds the values of a config, by key.
type draft map[string]string

// mergeDrafts returns the union of drafts, or nil if they contradict each other.
func mergeDrafts(drafts ...draft) draft {
	union := draft{}
	for _, d := range drafts {
		for key, value := range d {
			if own, has := union[key]; has && own != value {
				return nil
			}
			union[key] = value
		}
	}
	for _, pair := range config.Rivals() { // as arguments of --set, one would replace the other
		if union[pair[0]] != "" && union[pair[1]] != "" {
			return nil
		}
	}
	return union
}

// validate returns the validator's errors for the draft.
func (d draft) validate() error {
	var sets []string
	for _, key := range slices.Sorted(maps.Keys(d)) {
		sets = append(sets, key+"="+d[key])
	}
	_, err := config.New(sets...)
	return err
}

// prerequisites are the settings that some features need, each with the text of an error that calls
// for it. A pair of features counts as refused only if these do not make it valid.
var prerequisites = []struct {
	errorText string
	settings  draft
}{
	{"problem.kind", trainerSettings},
	{"needs a trainer", trainerSettings},
	{"without problem.prepared", draft{"problem.prepared": "true", "problem.kind": "program", "problem.command": "[python, train.py]"}},
	{"problem.blocks", draft{"problem.blocks": "true"}},
	{"aggregate.kind", draft{"aggregate.kind": "fedavg"}},
	{"aggregate.kind", draft{"aggregate.kind": "fedbuff"}},
	{"compress.kind", draft{"compress.kind": "topk"}},
	{"needs sparse versions", draft{"compress.feedback": "ec"}},
	{"staleness.factors", draft{"staleness.factors": "[1, 0.5]"}},
	{"local.steps", draft{"local.steps": "10"}},
	{"local.pipeline", draft{"local.pipeline": "1"}},
	{"local.schedule.versions", draft{"local.schedule.versions": "20"}},
	{"outer.schedule.versions", draft{"outer.schedule.versions": "20"}},
	{"privacy", draft{"privacy.test": "public"}},
}

var trainerSettings = draft{"problem.kind": "program", "problem.command": "[python, train.py]"}

// numberValues has the values of the numbers that are on by default, or that bound another number.
var numberValues = map[string]string{"clients.concurrency": "4", "local.epochs": "2", "local.steps": "10", "local.steps_by_speed": "10"}

// maxPrerequisites bounds how many prerequisites are added to one config.
const maxPrerequisites = 3

// addPrerequisites returns a valid config made of d and prerequisites, or else d's errors. Loading a config
// takes milliseconds, so only the prerequisites that the errors name are tried.
func (d draft) addPrerequisites(depth int) (draft, error) {
	err := d.validate()
	if err == nil {
		return d, nil
	}
	for _, more := range prerequisites {
		if union := mergeDrafts(d, more.settings); depth < maxPrerequisites && len(union) > len(d) &&
			strings.Contains(err.Error(), more.errorText) {
			if valid, _ := union.addPrerequisites(depth + 1); valid != nil {
				return valid, nil
			}
		}
	}
	return nil, err
}

// usage is a feature with the configs that use it.
type usage struct {
	feature
	base     draft // the feature, with the kind that has its key
	smallest draft // a valid config that contains base, or nil if none was found
}

// findUsages lists the features of the schema, so that a new kind or key needs no entry here.
func findUsages() (usages []usage) {
	for _, d := range config.Describe() {
		isForOneKind := slices.ContainsFunc(config.Uses(), func(u config.Use) bool {
			if u.By == "problem.kind" { // such as local.momentum, which only built-in models have
				return u.Key == d.Name && !slices.Contains(u.For, "program")
			}
			isParameter := u.Key == d.Name && d.Type.Kind() != reflect.Bool // such as the density of topk
			return isParameter || strings.HasPrefix(d.Name, u.Key+".")
		})
		if featureKeyPattern.MatchString(d.Name) && !isForOneKind {
			usages = append(usages, listUsages(&d)...)
		}
	}
	return usages
}

func listUsages(d *kind.Described) (usages []usage) {
	choices := d.Options
	switch isNumber := d.Default.CanInt() || d.Default.CanUint() || d.Default.CanFloat(); {
	case d.List() != nil:
		choices = d.List().Names()
	case d.Type.Kind() == reflect.Bool:
		choices = []string{"true"}
	case numberValues[d.Name] != "":
		return []usage{newUsage(d, feature{d.Name, numberValues[d.Name], true})}
	case len(choices) == 0 && isNumber && d.Default.IsZero():
		var u usage
		for _, value := range []string{"1s", "4", "0.5", "1"} {
			if u = newUsage(d, feature{d.Name, value, true}); u.smallest != nil {
				break
			}
		}
		return []usage{u}
	}
	for _, choice := range choices {
		usages = append(usages, newUsage(d, feature{key: d.Name, value: choice}))
	}
	return usages
}

func newUsage(d *kind.Described, f feature) usage {
	u := usage{feature: f, base: draft{f.key: f.value}}
	if d.Chooser != "" && d.Chooser != "problem.kind" {
		u.base[d.Chooser] = d.Kinds[0]
	}
	u.smallest, _ = u.base.addPrerequisites(0)
	return u
}

// refusal is a pair of features that the validator accepts alone, but not together.
type refusal struct {
	chosen, refused feature
	together        draft  // the refused config
	key, reason     string // of the validator's error
}

// findRefusals tries every pair of features.
func findRefusals(usages []usage) (refusals []refusal) {
	for i, a := range usages {
		for _, b := range usages[i+1:] {
			if r, isRefused := tryPair(a, b); isRefused {
				refusals = append(refusals, r)
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(refusals), func(r refusal) bool {
		return slices.ContainsFunc(refusals, func(other refusal) bool { return r.followsFrom(other) })
	})
}

// followsFrom reports whether r only repeats other, because one of its features needs one of other's.
func (r refusal) followsFrom(other refusal) bool {
	has := func(f feature) bool { return r.together[f.key] == f.value }
	return r.key == other.key && r.reason == other.reason && has(other.chosen) && has(other.refused) &&
		len(other.together) < len(r.together)
}

func tryPair(a, b usage) (_ refusal, isRefused bool) {
	base := mergeDrafts(a.base, b.base)
	if base == nil || a.smallest == nil || b.smallest == nil { // nil for rivals, and for two values of one key
		return refusal{}, false
	}
	together := draft{}
	for _, part := range []draft{a.smallest, b.smallest} {
		for key, value := range part {
			if mergeDrafts(base, draft{key: value}) != nil {
				together[key] = value
			}
		}
	}
	valid, err := together.addPrerequisites(0)
	if valid == nil && len(together) > len(base) { // the prerequisites that were found first may be the wrong ones
		valid, _ = base.addPrerequisites(0)
	}
	if valid != nil {
		return refusal{}, false
	}
	fault := chooseFault(err, a.key, b.key)
	if fault.Key == a.key {
		a, b = b, a
	}
	return refusal{chosen: a.feature, refused: b.feature, together: together, key: fault.Key, reason: fault.Err.Error()}, true
}

// chooseFault returns the first error about one of the keys, or else the first error.
func chooseFault(err error, keys ...string) *config.Error {
	errs := []error{err}
	if joined, is := err.(interface{ Unwrap() []error }); is { //nolint:errorlint // the list itself is wanted
		errs = joined.Unwrap()
	}
	var first *config.Error
	for _, e := range errs {
		fault := &config.Error{Err: e}
		if errors.As(e, &fault) && slices.Contains(keys, fault.Key) {
			return fault
		}
		if first == nil {
			first = fault
		}
	}
	return first
}
