// Command policybench compares weir's default policy with plain and tuned baselines in small random
// environments, at equal virtual time. Each run appends a line of JSON to -out, and runs that are
// already in that file are skipped. Finally it prints tables of all policies in -out:
//
//	go run ./scripts/policybench -data DIR -envs 0-99 -draws 2 -out runs.jsonl
//
// To compare two builds, let the second one add its default under another name, to the same file:
//
//	go run ./scripts/policybench -data DIR -envs 0-99 -draws 2 -out runs.jsonl -policies default-new
//
// -suite chooses the environments: scratch has every kind of client and data, warm fine-tunes
// pretrained models at 1 to 10 sites, and equal has equally fast clients with long rounds.
//
// Tune on environments below 7600; docs/results.md reports those from 7600 on. With -most 5 the
// command fails if the default trails by more than 5 accuracy points in more than 5% of the
// environments. If -data lacks fashion-mnist and mnist, generated data replaces them.
package main

import (
	"bufio"
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/json"
)

// The default is compared with the policies as published, and with variants that add server momentum.
var (
	untunedBaselines = []string{"fedavg", "fedbuff", "fedfix"}
	allBaselines     = append(slices.Clone(untunedBaselines), "fedavg-tuned", "fedbuff-tuned")
)

// parsePolicy returns the name and the config overrides of an entry of -policies. The tuned
// baselines have the settings that were best on Fashion-MNIST with ten active clients.
func (e Env) parsePolicy(entry string) (name string, sets []string) {
	name, set, custom := strings.Cut(entry, ":")
	switch {
	case custom:
		return name, []string{set}
	case strings.HasPrefix(name, "default"):
		return name, nil
	case name == "fedavg-tuned":
		return name, []string{
			"aggregate={kind: fedavg, quorum: 0.5}", "staleness.cutoff=1", "outer={kind: nesterov, lr: 0.5, momentum: 0.8}",
		}
	case name == "fedbuff-tuned":
		size := max(1, 3*e.Active/10)
		return name, []string{fmt.Sprintf("aggregate={kind: fedbuff, size: %d}", size), "outer={kind: nesterov, lr: 0.15, momentum: 0.8}"}
	}
	return name, []string{"aggregate.kind=" + name}
}

func main() {
	data := flag.String("data", "data", "folder that contains the fashion-mnist and mnist data sets")
	envs := flag.String("envs", "0-99", "range of environment ids, as FIRST-LAST")
	out := flag.String("out", "runs.jsonl", "JSON Lines file to which results are appended")
	suiteName := flag.String("suite", "scratch", "family of environments: scratch, warm or equal")
	policies := flag.String("policies", "",
		"policies to run: default, a baseline, an aggregate.kind, or NAME:KEY=VALUE (default: default and the suite's baselines)")
	draws := flag.Int("draws", 1, "number of trials per environment and policy")
	maxLostPercent := flag.Float64("most", 100, "maximum percentage of environments in which the first policy may trail by over 5 points")
	flag.Parse()
	chosen, known := suites[*suiteName]
	if !known {
		fmt.Fprintf(os.Stderr, "-suite %s: must be scratch, warm or equal\n", *suiteName)
		os.Exit(2)
	}
	readSuiteLines := func() []Line {
		return slices.DeleteFunc(readResultLines(*out), func(l Line) bool { return cmp.Or(l.Suite, "scratch") != *suiteName })
	}
	w := must(os.OpenFile(*out, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	done := map[trial]bool{}
	for _, l := range readSuiteLines() {
		done[trial{l.ID, l.Draw, l.Policy}] = true
	}
	var from, to int
	must(fmt.Sscanf(*envs, "%d-%d", &from, &to))
	entries := strings.Split(cmp.Or(*policies, "default,"+strings.Join(chosen.baselines, ",")), ",")
	for id := from; id <= to; id++ {
		e := chosen.generate(id)
		if _, err := os.Stat(filepath.Join(*data, e.Data)); err != nil && e.Data != "ratings" {
			e.Data = "mixture"
		}
		var t *learningTask
		for _, entry := range entries {
			name, sets := e.parsePolicy(entry)
			for draw := range *draws {
				if done[trial{id, draw, name}] {
					continue
				}
				if t == nil {
					t = newLearningTask(e, *data)
				}
				must(w.Write(append(must(json.Marshal(t.run(name, sets, draw))), '\n')))
			}
		}
	}
	must(0, w.Close())
	own, _, _ := strings.Cut(entries[0], ":")
	lines := readSuiteLines()
	chosen.print(lines)
	if lost := percentBelow(summarise(lines).collectLeads(own, untunedBaselines), -5); lost > *maxLostPercent {
		fmt.Printf("lost by more than 5 points: %.0f%% of the environments, allowed %g%%\n", lost, *maxLostPercent)
		os.Exit(1)
	}
}

// trial identifies a run.
type trial struct {
	envID, repetition int
	policy            string
}

// readResultLines reads the results so far. It skips the partial line of a killed run.
func readResultLines(path string) (lines []Line) {
	f := must(os.Open(path))
	defer f.Close()
	for s := bufio.NewScanner(f); s.Scan(); {
		var l Line
		if json.Unmarshal(s.Bytes(), &l) == nil {
			lines = append(lines, l)
		}
	}
	return lines
}
