// Command policybench compares weir's default policy with fedavg, fedbuff and fedfix in small random
// environments, at equal virtual time. Each run appends a line of JSON to -out, and runs that are
// already in that file are skipped. Finally it prints a table of all policies in -out:
//
//	go run ./scripts/policybench -data DIR -envs 400-499 -draws 2 -out runs.jsonl
//
// To compare two builds, let the second one add its default under another name, to the same file:
//
//	go run ./scripts/policybench -data DIR -envs 400-499 -draws 2 -out runs.jsonl -policies default-new
//
// With -most 5 it fails if the default trails by more than 5 accuracy points in more than 5% of the
// environments. If -data lacks fashion-mnist and mnist, every environment uses synthetic images.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/json"
)

func main() {
	data := flag.String("data", "data", "folder that contains the fashion-mnist and mnist data sets")
	envs := flag.String("envs", "0-99", "range of environment ids, as FIRST-LAST")
	out := flag.String("out", "runs.jsonl", "JSON Lines file to which results are appended")
	policies := flag.String("policies", "default,fedavg,fedbuff,fedfix", "policies to run: default, an aggregate.kind, or NAME:KEY=VALUE")
	draws := flag.Int("draws", 1, "number of trials per environment and policy")
	maxLostPercent := flag.Float64("most", 100, "maximum percentage of environments in which the first policy may trail by over 5 points")
	flag.Parse()
	done := map[string]bool{}
	if f, err := os.Open(*out); err == nil {
		for s := bufio.NewScanner(f); s.Scan(); {
			var l Line
			if json.Unmarshal(s.Bytes(), &l) == nil {
				done[fmt.Sprint(l.ID, l.Policy, l.Draw)] = true
			}
		}
		f.Close()
	}
	w := must(os.OpenFile(*out, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	var from, to int
	must(fmt.Sscanf(*envs, "%d-%d", &from, &to))
	for id := from; id <= to; id++ {
		e := generateEnv(id)
		if _, err := os.Stat(filepath.Join(*data, e.Data)); err != nil {
			e.Data = "mixture"
		}
		var sets []string
		for _, name := range strings.Split(*policies, ",") {
			name, set, own := strings.Cut(name, ":")
			if !own && name != "default" {
				set = "aggregate.kind=" + name
			}
			if !own && strings.HasPrefix(name, "default") {
				set = ""
			}
			for draw := range *draws {
				if done[fmt.Sprint(id, name, draw)] {
					continue
				}
				if sets == nil {
					dir := must(os.MkdirTemp("", "policybench"))
					defer os.RemoveAll(dir)
					sets = e.writeDataset(*data, dir)
				}
				must(w.Write(append(must(json.Marshal(e.run(sets, set, name, draw))), '\n')))
			}
		}
	}
	must(0, w.Close())
	if lost := printComparison(*out, strings.SplitN(strings.Split(*policies, ",")[0], ":", 2)[0]); lost > *maxLostPercent {
		fmt.Printf("lost by more than 5 points: %.0f%% of the environments, allowed %g%%\n", lost, *maxLostPercent)
		os.Exit(1)
	}
}

// baselines are the published policies that the default is compared with.
var baselines = []string{"fedavg", "fedbuff", "fedfix"}

// maxAccuracyDrop returns the largest number of points by which an accuracy curve is below both its
// own best so far and FedAvg at the same time: what a user loses by not choosing FedAvg.
func maxAccuracyDrop(c, fedavg []float64) (worst float64) {
	best := 0.
	for i, a := range c {
		best = max(best, a)
		worst = max(worst, min(best, fedavg[i])-a)
	}
	return 100 * worst
}

// printComparison prints how each policy compares with the best baseline. It returns the percentage
// of environments in which the policy named own is more than 5 points worse.
func printComparison(path, own string) (lost float64) {
	type score struct{ mean, fall, n float64 }
	all, avg, names := map[int]map[string]*score{}, map[string][]float64{}, []string{}
	var lines []Line
	f := must(os.Open(path))
	defer f.Close()
	s := bufio.NewScanner(f)
	for s.Buffer(nil, 1<<20); s.Scan(); {
		var l Line
		if json.Unmarshal(s.Bytes(), &l) != nil {
			continue // skip the partial line of a killed run
		}
		lines = append(lines, l)
		if l.Policy == "fedavg" {
			avg[fmt.Sprint(l.ID, l.Draw)] = l.Curve
		}
	}
	for _, l := range lines {
		if all[l.ID] == nil {
			all[l.ID] = map[string]*score{}
		}
		if all[l.ID][l.Policy] == nil {
			all[l.ID][l.Policy] = &score{}
		}
		if !slices.Contains(names, l.Policy) {
			names = append(names, l.Policy)
		}
		c := all[l.ID][l.Policy]
		c.n++
		c.mean += (100*l.Mean - c.mean) / c.n
		if other := avg[fmt.Sprint(l.ID, l.Draw)]; other != nil {
			c.fall += (maxAccuracyDrop(l.Curve, other) - c.fall) / c.n
		}
	}
	fmt.Println("Accuracy points relative to the best other baseline | drops below both FedAvg and the policy's own best")
	fmt.Printf("%-16s %5s %6s %5s %5s %6s | %5s %5s %6s\n", "policy", "envs", "mean", "<-1", "<-5", "worst", ">5", ">10", "worst")
	for _, name := range names {
		n, mean, worst, deepest := 0., 0., 0., 0.
		var one, five, fell, deep float64
		for _, by := range all {
			best, known := 0., by[name] != nil
			for _, p := range baselines {
				if by[p] == nil {
					known = false
				} else if p != name {
					best = max(best, by[p].mean)
				}
			}
			if !known {
				continue
			}
			gap, fall := by[name].mean-best, by[name].fall
			n, mean, worst, deepest = n+1, mean+gap, min(worst, gap), max(deepest, fall)
			for _, x := range []struct {
				count *float64
				yes   bool
			}{{&one, gap < -1}, {&five, gap < -5}, {&fell, fall > 5}, {&deep, fall > 10}} {
				if x.yes {
					*x.count++
				}
			}
		}
		if n > 0 {
			fmt.Printf("%-16s %5.0f %6.2f %4.0f%% %4.0f%% %6.1f | %4.0f%% %4.0f%% %6.1f\n",
				name, n, mean/n, 100*one/n, 100*five/n, worst, 100*fell/n, 100*deep/n, deepest)
			if name == own {
				lost = 100 * five / n
			}
		}
	}
	return lost
}
