package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"weir/aggregate"
	"weir/compress"
	"weir/kind"
	"weir/outer"
	"weir/problem/learn"
)

// RunDescription says what a run does. The terminal, config.yaml, summary.json, the report and
// comparisons all show this one description.
type RunDescription struct {
	Methods []Method `json:"methods"` // the policy comes first
	// Choices are the settings that were neither written nor plain defaults, and that the methods do
	// not explain.
	Choices []kind.ResolvedSetting `json:"choices,omitempty"`
}

// Method is an active part of a run's algorithm.
type Method struct {
	Section string `json:"section"` // of the config, such as compress
	Text    string `json:"text"`    // such as "top-k 3% with EControl"
}

// DescribeRun returns the active methods, and the choices that a reader would not expect.
func (c Config) DescribeRun() RunDescription {
	d := RunDescription{Methods: c.listMethods()}
	for _, s := range c.traceSettings() {
		if s.Origin == kind.OriginImplied && !s.isRoutine && !isUsualValue(s.Key, s.Value) {
			d.Choices = append(d.Choices, s.ResolvedSetting)
		}
	}
	return d
}

// FormatMethods returns the methods as one line.
func (d RunDescription) FormatMethods() string {
	var texts []string
	for _, m := range d.Methods {
		texts = append(texts, m.Text)
	}
	return strings.Join(strings.Fields(strings.Join(texts, "; ")), " ") // a user's name for a method may have line breaks
}

var defaultConfigs = sync.OnceValue(func() [2]Config { return [2]Config{baseDefaults(), Default()} })

// isUsualValue reports whether a key has this value with and without the default policy.
func isUsualValue(key, value string) bool {
	return defaultConfigs()[0].lookupText(key) == value && defaultConfigs()[1].lookupText(key) == value
}

// formatOriginComments returns the lines of config.yaml that name the methods and explain every implied setting.
func (c Config) formatOriginComments() string {
	implied := slices.DeleteFunc(c.ResolvedSettings(), func(s kind.ResolvedSetting) bool { return s.Origin != kind.OriginImplied })
	text := "# policy: " + RunDescription{Methods: c.listMethodTitles()}.FormatMethods() + "\n" // the file has the keys themselves
	for _, line := range kind.ExplainSettings(implied) {
		text += "# chosen: " + line + "\n"
	}
	return strings.Map(func(r rune) rune { // YAML refuses control characters even in comments
		if r != '\n' && !strconv.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

// methodKeys are the keys that a kind may imply without a line of its own, since listMethods shows them.
var methodKeys = []string{
	"aggregate.weights", "aggregate.memory", "aggregate.combine", "staleness.kind", "outer.kind", "local.pipeline",
	"compress.feedback", "compress.memory",
}

// arePartsOfMethods reports whether listMethods shows all of the settings, each KEY=VALUE.
func arePartsOfMethods(sets []string) bool {
	return !slices.ContainsFunc(sets, func(set string) bool {
		key, _, _ := strings.Cut(set, "=")
		return !slices.Contains(methodKeys, key)
	})
}

// methodTitles has the names under which papers know a kind. Other kinds go by their own names.
var methodTitles = map[string]string{
	"compress.kind=topk": "top-k", "compress.kind=blocktopk": "block top-k", "compress.kind=randk": "random-k",
	"compress.kind=sign": "sign compression", "compress.kind=quant": "quantization", "compress.kind=lloyd": "2-bit quantization",
	"compress.feedback=ec": "error feedback", "compress.feedback=econtrol": "EControl", "compress.feedback=ef21": "EF21",
	"compress.feedback=ef21m": "EF21 and momentum", "compress.feedback=none": "no error feedback",
	"compress.feedback=forget": "no error feedback",
	"staleness.kind=gap":       "CO2's gap penalty",
	"outer.kind=sgd":           "outer SGD", "outer.kind=nesterov": "outer Nesterov momentum", "outer.kind=adam": "FedAdam",
	"outer.kind=co2": "CO2's outer momentum", "outer.kind=heloco": "HeLoCo", "outer.kind=halpern": "Halpern iteration",
	"outer.kind=pooled":      "pooled momentum",
	"outer.kind=gain":        "pooled momentum by the measured gain",
	"selection.kind=program": "own selection function", "staleness.kind=table": "staleness discount from a table",
	"selection.kind=size": "selection by data size", "selection.kind=all": "full participation",
	"selection.kind=powerofchoice": "Power-of-Choice", "selection.kind=oort": "Oort", "selection.kind=heteroselect": "HeteRo-Select",
}

// lookupText returns the value of a key, or "" if the config's kinds lack the key.
func (c Config) lookupText(key string) string {
	if v, exists := kind.Lookup(reflect.ValueOf(c), key); exists {
		return kind.Text(v)
	}
	return ""
}

// isOn reports whether a key has an effect and is not zero.
func (c Config) isOn(key string) bool {
	v, exists := kind.Lookup(reflect.ValueOf(c), key)
	return exists && !v.IsZero() && c.Uses(key)
}

// nameMethod returns the user's name for the kind that key selects, or its title, or else format with the kind.
func (c Config) nameMethod(key, format string) string {
	value := c.lookupText(key)
	return cmp.Or(c.lookupText(parentKey(key)+".name"), methodTitles[key+"="+value], fmt.Sprintf(format, value))
}

// listMethodTitles names the methods as papers do. listMethods adds the keys that these titles do not show.
func (c Config) listMethodTitles() (all []Method) {
	add := func(isActive bool, section, text string) {
		if isActive && text != "" {
			all = append(all, Method{section, text})
		}
	}
	add(true, "aggregate", c.describePolicy())
	add(true, "local", c.describeLocalTraining())
	add(!c.Compress.Lossless(), "compress", c.describeCompressor("compress")+" with "+c.describeFeedback())
	add(true, "compress.down", c.describeDownloads())
	add(c.Compress.MinParameters > 0, "compress", fmt.Sprintf("no compression below %d parameters", c.Compress.MinParameters))
	add(c.lookupText("staleness.kind") != "constant", "staleness", c.describeDiscount())
	add(c.Outer.Optimiser != outer.Default && c.Uses("outer.kind"), "outer", c.nameMethod("outer.kind", "outer %s"))
	add(c.RaisesRate() && !c.Problem.IsDDP(), "outer", "the script's learning rate raised by up to that gain (outer.raise_rate)")
	add(c.RaisesRate() && c.Problem.IsDDP(), "outer", "a lower learning rate with more momentum in long rounds (outer.raise_rate)")
	add(c.lookupText("selection.kind") != "random", "selection", c.nameMethod("selection.kind", "selection by %s"))
	add(c.Privacy.Enabled(), "privacy", "differential privacy for each "+c.lookupText("privacy.kind"))
	return all
}

// describeDiscount names the staleness discount. The formula of gap is weir's own.
func (c Config) describeDiscount() string {
	if c.lookupText("staleness.kind") == "gap" {
		return "gap penalty after CO2"
	}
	return c.nameMethod("staleness.kind", "%s staleness discount")
}

// describeFeedback names the error feedback. That of clients with their own blocks is always forget.
func (c Config) describeFeedback() string {
	if c.hasOwnedBlocks() {
		return "EControl (eta 0)"
	}
	if c.lookupText("compress.feedback") == "forget" {
		return "no error feedback and no resending"
	}
	return c.nameMethod("compress.feedback", "feedback %s")
}

// describeDownloads names the compression of versions, or returns "" if there is none.
func (c Config) describeDownloads() string {
	format := c.Compress.Down.Format
	switch {
	case c.Compress.Versions().Lossless() && format == compress.FormatPlain:
		return ""
	case c.Compress.Versions().Lossless():
		return format.String() + " downloads"
	case format.RoundsVersions():
		return c.describeCompressor("compress.down") + " of " + format.String() + " downloads"
	}
	return c.describeCompressor("compress.down") + " of downloads"
}

// describePolicy names the policy, with the settings that make it another algorithm.
func (c Config) describePolicy() string {
	var parts []string
	add := func(isActive bool, text string) {
		if isActive {
			parts = append(parts, text)
		}
	}
	size, window := c.lookupText("aggregate.size"), c.lookupText("aggregate.window")
	add(size == "1", "1 update a version")
	add(size != "" && size != "1", size+" updates a version")
	add(window == "median", "a version every median round")
	add(window == "auto", "a window that follows the rounds")
	add(window != "" && window != "median" && window != "auto", "a version every "+window)
	add(c.isOn("aggregate.quorum"), "quorum "+c.lookupText("aggregate.quorum"))
	add(c.isOn("aggregate.deadline"), "deadline "+c.lookupText("aggregate.deadline"))
	add(c.hasUpdateMemory(), "update memory")
	if fresh := c.lookupText("aggregate.fresh"); c.hasUpdateMemory() {
		add(fresh != defaultConfigs()[1].lookupText("aggregate.fresh"), "fresh weight "+fresh)
	}
	add(c.Aggregate.Weights != aggregate.Share{}, c.lookupText("aggregate.weights")+" weights")
	add(c.Aggregate.Clips(), "clipped updates")
	add(c.Combines(), cmp.Or(c.lookupText("aggregate.name"), "own aggregation function"))
	add(c.Aggregate.Secure, "secure aggregation")
	name := c.formatValue("aggregate.kind", reflect.ValueOf(c.policyKind()))
	if parts == nil {
		return name
	}
	return name + " (" + strings.Join(parts, ", ") + ")"
}

// describeLocalTraining describes a round. A trainer decides on its own steps, unless the config gives them.
func (c Config) describeLocalTraining() string {
	_, isBuiltIn := c.Problem.Config.(learn.Config)
	var parts []string
	for _, p := range [][2]string{
		{"epochs", "%s epochs"},
		{"steps", "%s steps"},
		{"steps_by_speed", "up to %s steps, by speed"},
		{"budget", "%s a round"},
		{"overlap", "%s steps overlapped"},
	} {
		if key := "local." + p[0]; c.isOn(key) && (isBuiltIn || p[0] != "epochs" || c.IsSet(key)) {
			text := fmt.Sprintf(p[1], c.lookupText(key))
			if text == "1 epochs" || text == "1 steps" {
				text = strings.TrimSuffix(text, "s")
			}
			parts = append(parts, text)
		}
	}
	if c.Local.HasAutoOverlap() {
		parts[len(parts)-1] = "overlap as needed" // in place of a number of steps
	}
	if c.Local.ShortenSlowRounds {
		parts = append(parts, "fewer for slow clients")
	}
	if c.Local.Pipeline > 0 {
		parts = append(parts, "pipelined")
	}
	switch {
	case parts == nil:
		return ""
	case isBuiltIn:
		return "local SGD (" + strings.Join(parts, ", ") + ")"
	}
	return "local training (" + strings.Join(parts, ", ") + ")"
}

// describeCompressor describes the compressor of a section, such as "top-k 3%".
func (c Config) describeCompressor(section string) string {
	name := c.lookupText(section + ".kind")
	title := cmp.Or(methodTitles["compress.kind="+name], name)
	if k := c.lookupText(section + ".k"); k != "" && k != "0" {
		return title + " (" + k + " values)"
	}
	if density, err := strconv.ParseFloat(c.lookupText(section+".density"), 64); err == nil {
		return fmt.Sprintf("%s %.3g%%", title, 100*density)
	}
	return strings.TrimSpace(c.lookupText(section+".values") + " " + title)
}
