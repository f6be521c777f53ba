package ledger

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"weir/aggregate"
	"weir/kind"
	"weir/selection"
	"weir/staleness"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata")

// TestScenarios plays testdata/*.txt. A file opens with what it guards. A line that is not indented
// is a command; the indented lines below it are what the ledger decided.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got, _ := play(t, string(want))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

// An outage changes no weight that follows, however long it is and whether clients lose their lease
// in it or not.
func TestOutagesChangeNoWeight(t *testing.T) {
	files, err := filepath.Glob("testdata/outage-*.txt")
	if err != nil || len(files) != len(aggregate.Policies.Names()) {
		t.Fatal("want a scenario for every policy, have", files, err)
	}
	for _, file := range files {
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		_, want := play(t, strings.ReplaceAll(string(script), "for=480s", "for=0s"))
		for _, length := range []string{"1s", "9s", "100s", "480s"} {
			_, got := play(t, strings.ReplaceAll(string(script), "for=480s", "for="+length))
			if diff := cmp.Diff(want, got, cmpopts.EquateApprox(0, 1e-12)); diff != "" {
				t.Errorf("%s, %s: weights without the outage and with it:\n%s", file, length, diff)
			}
		}
	}
}

// play returns a script with the ledger's decisions, and the weight of every update in every
// version.
func play(t *testing.T, script string) (string, [][]float64) {
	var out strings.Builder
	var l *Ledger
	var weights [][]float64
	var shift int64 // of all times, by the outages so far
	for line := range strings.Lines(script) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "  ") {
			continue
		}
		out.WriteString(line + "\n")
		if line == "" || line[0] == '#' {
			continue
		}
		word, args := parseLine(t, line)
		switch word {
		case "config":
			var err error
			if l, err = New(args.config()); err != nil {
				fmt.Fprintf(&out, "  %s\n", strings.ReplaceAll(err.Error(), "\n", "\n  "))
			}
		case "due":
			if due := l.Due(); due == aggregate.Never {
				fmt.Fprintln(&out, "  never")
			} else {
				fmt.Fprintf(&out, "  %v\n", time.Duration(due))
			}
		case "counts":
			fmt.Fprintf(&out, "  %+v\n", l.Counts())
		case "outage":
			from, length := args.duration("time")+shift, args.duration("for")
			shift += length
			interrupt(&out, l, from, from+length)
		default:
			c := args.command(word)
			c.Time += shift
			if _, given := args.values["seq"]; word == "admit" && !given {
				c.Seq = l.Standing(c.Client).Seq
			}
			d := l.Apply(c)
			describe(&out, d)
			if d.Commit != nil {
				var of []float64
				for _, e := range d.Commit.Updates {
					of = append(of, d.Commit.Weight(e))
				}
				weights = append(weights, of)
			}
		}
	}
	return out.String(), weights
}

// interrupt cuts the way to all clients between two times. After ten seconds they lose their lease.
// When the way is open again they register together.
func interrupt(out *strings.Builder, l *Ledger, from, to int64) {
	const lease = int64(10 * time.Second)
	wait := func(until int64) {
		for due := l.Due(); due <= until; due = l.Due() {
			l.Apply(Command{Kind: Tick, Time: due})
		}
	}
	heard := l.Mark()
	if from == to {
		return
	}
	wait(min(to, from+lease))
	for i := range l.Clients() {
		if to-from > lease {
			l.Apply(Command{Kind: Leave, Client: uint32(i), Time: from + lease, Seq: heard})
		}
	}
	wait(to)
	for i := range l.Clients() {
		describe(out, l.Apply(Command{Kind: Register, Client: uint32(i), Samples: 1, Time: to, Seq: heard}))
	}
}

// describe writes a decision as indented lines.
func describe(out *strings.Builder, d *Decision) {
	if d.Verdict != 0 {
		fmt.Fprintf(out, "  %v", d.Verdict)
		if d.Reason != None {
			fmt.Fprintf(out, ": %v", d.Reason)
		}
		if d.Verdict.Decoded() {
			fmt.Fprintf(out, " staleness=%d weight=%.6g", d.Staleness, d.Weight)
		}
		out.WriteString("\n")
	}
	if c := d.Commit; c != nil {
		fmt.Fprintf(out, "  commit version=%d scale=%.6g", c.Version, c.Scale)
		if c.Rate != 1 {
			fmt.Fprintf(out, " rate=%.6g", c.Rate)
		}
		out.WriteString(" of")
		for _, e := range c.Updates {
			fmt.Fprintf(out, " %d/%d", e.Client, e.Seq)
		}
		out.WriteString("\n")
	}
	for _, a := range d.Cancel {
		fmt.Fprintf(out, "  cancel client=%d seq=%d base=%d\n", a.Client, a.Seq, a.Base)
	}
	for _, a := range d.Assign {
		fmt.Fprintf(out, "  assign client=%d seq=%d base=%d", a.Client, a.Seq, a.Base)
		if c := a.Choice; !math.IsNaN(c.Components[0]) {
			fmt.Fprintf(out, " p=%.4g score=%.4g of %.3g", c.Probability, c.Score, c.Components)
		}
		out.WriteString("\n")
	}
	if d.Stopped != "" {
		fmt.Fprintf(out, "  stopped by %s\n", d.Stopped)
	}
}

type arguments struct {
	t      *testing.T
	values map[string]string
}

func parseLine(t *testing.T, line string) (string, arguments) {
	fields := strings.Fields(line)
	a := arguments{t, map[string]string{}}
	for _, f := range fields[1:] {
		key, value, ok := strings.Cut(f, "=")
		if !ok {
			t.Fatalf("%q: want key=value", line)
		}
		a.values[key] = value
	}
	return fields[0], a
}

func (a arguments) number(key string) float64 {
	s, ok := a.values[key]
	if !ok {
		return 0
	}
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		a.t.Fatal(err)
	}
	return v
}

func (a arguments) duration(key string) int64 {
	s, ok := a.values[key]
	if !ok {
		return 0
	}
	v, err := time.ParseDuration(s)
	if err != nil {
		a.t.Fatal(err)
	}
	return int64(v)
}

func (a arguments) word(key, fallback string) string {
	if s, ok := a.values[key]; ok {
		return s
	}
	return fallback
}

func (a arguments) config() Config {
	// Unknown ones are nil, and faults.
	rule, _ := staleness.Rules.Get(a.word("staleness", "constant"))
	selecting, _ := selection.Rules.Get(a.word("selection", "all"))
	weights, _ := aggregate.Weightings.Get(a.word("weights", "share"))
	rounds := aggregate.FedAvg{
		Deadline: kind.Duration(a.duration("deadline")), Quorum: a.number("quorum"),
		Grace: kind.Duration(a.duration("grace")),
	}
	policies := map[string]aggregate.Policy{
		"fedavg": rounds, "co2": aggregate.CO2{FedAvg: rounds}, "program": aggregate.Program{FedAvg: rounds},
		"fedasync": aggregate.FedAsync{Alpha: 1}, "fedbuff": aggregate.FedBuff{Size: int(a.number("size"))},
		"fedfix":   aggregate.FedFix{Window: aggregate.Window(a.duration("window"))},
		"adaptive": aggregate.Adaptive{FedBuff: aggregate.FedBuff{Size: int(a.number("size"))}},
	}
	c := Config{
		Rules:       Rules(a.number("rules")),
		Seed:        1,
		Concurrency: int(a.number("concurrency")),
		Aggregate:   aggregate.Config{Memory: aggregate.NoMemory{}, Policy: policies[a.word("kind", "fedavg")], Weights: weights},
		Staleness:   staleness.Config{Rule: rule, Max: int(a.number("max")), Cutoff: int(a.number("cutoff"))},
		Selection:   selection.Config{Rule: selecting},
		Stop:        Bounds{Versions: uint64(a.number("versions")), Time: a.duration("time")},
	}
	if err := c.Aggregate.MaxNorm.UnmarshalText([]byte(a.word("max_norm", "0"))); err != nil {
		a.t.Fatal(err)
	}
	if _, ok := a.values["target"]; ok {
		c.Stop.Target = &Target{Value: a.number("target"), Smaller: a.word("better", "larger") == "smaller", Mean: 5}
	}
	return c
}

func (a arguments) command(word string) Command {
	c := Command{
		Time: a.duration("time"), Client: uint32(a.number("client")), Samples: 1, Cycle: a.duration("cycle"),
		Seq: uint64(a.number("seq")), Base: uint64(a.number("base")), Loss: a.number("loss"), RMS: a.number("loss"),
		Cosine: a.number("cosine"), Norm: a.number("norm"),
		Value: a.number("value"), Why: a.word("why", ""),
	}
	if s := a.number("samples"); s > 0 {
		c.Samples = uint64(s)
	}
	for r := range lastReason + 1 {
		if strings.ReplaceAll(r.String(), " ", "-") == a.word("fault", "") {
			c.Fault = r
		}
	}
	for k := Register; k <= Retire; k++ {
		if k.String() == word {
			c.Kind = k
			return c
		}
	}
	a.t.Fatalf("unknown command %q", word)
	return c
}
