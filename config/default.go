package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"weir/aggregate"
	"weir/compress"
	"weir/fleet"
	"weir/kind"
	"weir/outer"
	"weir/problem/learn"
	"weir/problem/program"
	"weir/schedule"
	"weir/selection"
	"weir/staleness"
)

// Default is the config of an empty file.
func Default() Config {
	c, _ := resolve("", nil)
	return c
}

// plain returns the defaults that do not depend on other keys.
func plain() Config {
	return Config{
		Name:        "run",
		Seed:        1,
		Problem:     Problem{Config: learn.DefaultConfig()},
		Clients:     fleet.DefaultConfig(),
		Local:       Local{Optimizer: "sgd", LR: 0.05, Batch: 32, Epochs: 1, Start: "newest", Schedule: schedule.Default},
		Compress:    compress.DefaultConfig(),
		Aggregate:   aggregate.DefaultConfig(),
		Staleness:   staleness.DefaultConfig(),
		Outer:       Outer{outer.Default, schedule.Default},
		Selection:   selection.DefaultConfig(),
		Stop:        Stop{Versions: 100},
		Evaluate:    Evaluate{Every: Interval{Versions: 5}, Split: "test", By: "worker"},
		Checkpoint:  Checkpoint{Every: Saving{Time: Duration(2 * time.Second)}},
		Coordinator: Coordinator{Nodes: 3, CheckpointEvery: 10},
	}
}

// rivals are keys that exclude each other. Two of them in one file are a fault. Otherwise the one
// that was set last counts, and the other is cleared.
var rivals = [][2]string{
	{"local.epochs", "local.steps"},
	{"local.epochs", "local.budget"},
	{"local.steps", "local.budget"},
	{"local.epochs", "local.steps_by_speed"},
	{"local.steps", "local.steps_by_speed"},
	{"local.budget", "local.steps_by_speed"},
	{"clients.durations", "clients.speed"},
	{"clients.durations", "clients.link"},
	{"clients.durations", "clients.minimum"},
	{"clients.file", "clients.speed"},
	{"clients.file", "clients.link"},
	{"clients.file", "clients.dropout"},
	{"clients.file", "clients.durations"},
	{"compress.density", "compress.k"},
	{"compress.down.density", "compress.down.k"},
}

// Rivals lists the pairs of keys that exclude each other.
func Rivals() [][2]string { return slices.Clone(rivals) }

// resolve returns the config with the given settings and the defaults that follow from them.
func resolve(file string, given settings) (Config, *reader) {
	var brought settings
	for {
		all := maps.Clone(brought)
		if all == nil {
			all = settings{}
		}
		maps.Copy(all, given)
		c := plain()
		r := decode(&c, file, all)
		c.clearRivals(given)
		if c.remembers() && c.leavesOutNothing(given) {
			c.Compress.Feedback = compress.EF21{ServerMemory: compress.ServerMemory{Memory: "mean", Budget: compress.PerClient.Budget}}
		}
		c.Compress.Headroom = c.Selection.Headroom()
		next := c.derive(given)
		if maps.EqualFunc(brought, next, func(a, b setting) bool { return a.text == b.text }) {
			return c, r
		}
		brought = next
	}
}

// clearRivals clears the keys that a given one excludes. Of an excluded section the defaults stay.
func (c *Config) clearRivals(given settings) {
	for _, pair := range rivals {
		for i, key := range pair {
			if given.has(pair[1-i]) && !given.has(key) {
				kind.Walk(reflect.ValueOf(c).Elem(), "", func(name string, k *kind.Key, v reflect.Value) {
					if name == key && !k.IsSection() {
						v.SetZero()
					}
				})
			}
		}
	}
}

// defaults collects defaults that follow from other keys.
type defaults struct{ given, brought settings }

// bring adds defaults, each KEY=VALUE, that belong together: none of them counts if the first key
// has another value. Whether somebody wrote that value down makes no difference.
func (d defaults) bring(sets ...string) {
	for i, set := range sets {
		key, value, _ := strings.Cut(set, "=")
		own, known := d.given[key]
		if !known {
			own, known = d.brought[key]
		}
		switch {
		case !known && !d.given.has(key):
			d.brought[key] = setting{place: place{text: value}}
		case i == 0 && own.text != value:
			return
		}
	}
}

// derive returns the defaults that follow from c. The first to bring a key decides.
func (c *Config) derive(given settings) settings {
	d := defaults{given, settings{}}
	if c.ownBlocks() {
		c.deriveBlocks(d)
	}
	c.deriveMemory(d)
	if _, buffers := c.Aggregate.Policy.(aggregate.FedBuff); buffers && c.InFlight() < 2*aggregate.DefaultSize {
		d.bring(fmt.Sprint("aggregate.size=", max(1, c.InFlight()/2))) // else every window waits for the slowest client
	}
	kind.Walk(reflect.ValueOf(c).Elem(), "", func(_ string, k *kind.Key, v reflect.Value) {
		if l := k.List(); l != nil {
			m, _ := l.Find(l.NameOf(v.Interface()))
			for _, sets := range m.Brings {
				d.bring(sets...)
			}
		}
	})
	c.deriveCompression(d)
	if h, ok := c.Selection.Rule.(selection.HeteroSelect); ok && h.AdaptDensity && c.Compress.Density() > 0 {
		d.bring("selection.headroom=4")
	}
	if n := len(c.Clients.Durations); n > 0 {
		d.bring(fmt.Sprint("clients.count=", n))
	}
	if c.Selection.ChoosesAll() || c.Local.Pipeline > 0 {
		d.bring(fmt.Sprint("clients.concurrency=", c.Clients.Count))
	}
	c.limit(func(key string, most int64, _ string) {
		i := slices.IndexFunc(allKeys(), func(k kind.Described) bool { return k.Name == key })
		d.bring(fmt.Sprint(key, "=", min(allKeys()[i].Default.Int(), most)))
	})
	if c.Stop.Time > 0 {
		d.bring("stop.versions=0")
	}
	return d.brought
}

// limit visits the keys whose value may not exceed that of another key.
func (c *Config) limit(visit func(key string, most int64, by string)) {
	kind.Walk(reflect.ValueOf(c).Elem(), "", func(key string, k *kind.Key, _ reflect.Value) {
		if k.Most != "" {
			most, _ := field(reflect.ValueOf(*c), k.Most)
			visit(key, most.Int(), k.Most)
		}
	})
}

// deriveMemory brings the default policy to learning problems whose config chooses none: small
// windows of updates, and a memory of every client's last one. Rounds of compressed updates get the
// memory, too. It brings what suits an update memory.
func (c *Config) deriveMemory(d defaults) {
	unchosen := c.learns() && !d.given.has("aggregate.kind") && !d.given.needsFedFix()
	if unchosen {
		d.bring("aggregate.kind=fedbuff")
	}
	_, rounds := c.Aggregate.Policy.(aggregate.FedAvg)
	compressed := rounds && !c.Compress.Lossless() && !c.ownBlocks() && d.given.allow("compress.feedback", "econtrol")
	if (unchosen || compressed) && c.suitsMemory(d.given) || c.Compress.Mean() {
		d.bring("aggregate.memory=mean")
	}
	if !c.remembers() {
		return
	}
	d.bring(fmt.Sprint("aggregate.size=", max(1, c.InFlight()/4))) // docs/results.md
	d.bring("aggregate.weights=share")
	d.bring("staleness.kind=constant")
	if !c.Compress.Lossless() {
		d.bring("compress.feedback=econtrol")
	}
}

// needsFedFix reports whether a key is set that the default policy lacks and fedfix has. A config
// without aggregate.kind then runs under fedfix.
func (s settings) needsFedFix() bool {
	return s.has("aggregate.window") || s.has("aggregate.weight_cap") && !s.has("aggregate.weights")
}

// suitsMemory reports whether every value that was set may stand beside an update memory.
func (c *Config) suitsMemory(given settings) bool {
	if c.Combines() {
		return false
	}
	feedback, err := compress.Feedbacks.Get(given["compress.feedback"].text)
	return (err != nil || estimates(feedback) || c.leavesOutNothing(given)) &&
		given.allow("compress.memory", "mean") && given.allow("aggregate.weights", "share") && given.allow("staleness.kind", "constant")
}

// allow reports whether key has this value or none.
func (s settings) allow(key, value string) bool {
	own, set := s[key]
	return !set || own.text == value
}

// estimates reports whether clients send differences to what the server remembers of them.
func estimates(f compress.Feedback) bool {
	return compress.Config{Feedback: f}.ServerMemory().Memory != ""
}

// leavesOutNothing reports whether feedback none asks for nothing, since there is no compression. A
// budget belongs to another feedback, and is a fault with none.
func (c *Config) leavesOutNothing(given settings) bool {
	return c.Compress.Lossless() && c.Compress.Feedback == compress.None{} && !given.has("compress.budget")
}

// learns reports whether all clients train one model.
func (c *Config) learns() bool {
	switch c.Problem.Config.(type) {
	case learn.Config, program.Config:
		return !c.ownBlocks()
	}
	return false
}

// deriveCompression brings the feedback rule of lossy compressors: the one that lost the least at a
// hundred times fewer bytes (docs/results.md). In rounds that is econtrol with the server's
// mean memory, elsewhere ec.
func (c *Config) deriveCompression(d defaults) {
	if _, chosen := field(reflect.ValueOf(*c), "compress.down.density"); chosen { // every client starts from what is left
		d.bring("compress.down.density=0.01")
		d.bring("compress.down.values=fp32")
	}
	if c.Compress.Lossless() {
		return
	}
	d.bring("compress.feedback=ec")
}

// deriveBlocks brings the defaults for clients that each own a part of the vector, as in waterfill.
// All of them take part, updates are applied whole, and the next difference contains what
// compression left out.
func (c *Config) deriveBlocks(d defaults) {
	d.bring(fmt.Sprint("clients.concurrency=", c.Clients.Count))
	d.bring("aggregate.weights=block")
	d.bring("aggregate.alpha=1")
	d.bring("aggregate.max_norm=0") // a client harms its own block only, and the last to converge are not too large
	d.bring("staleness.kind=constant")
	d.bring("compress.feedback=forget")
}
