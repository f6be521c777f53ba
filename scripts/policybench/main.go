// Command bed compares weir's default policy with fedavg, fedbuff and fedfix in small random
// environments, at equal virtual time. Each run appends a line of JSON to -out; runs that are there
// already are skipped. Then it prints a table of all policies in -out:
//
//	go run ./scripts/policybench -data DIR -envs 400-499 -draws 2 -out runs.jsonl
//
// To compare two builds, let the second one add its default under another name, to the same file:
//
//	go run ./scripts/policybench -data DIR -envs 400-499 -draws 2 -out runs.jsonl -policies default-new
//
// With -most 5 it fails if the default loses more than 5% of the environments by more than 5
// points. Without the images of fashion-mnist and mnist in -data, every environment has generated
// ones.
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
	data := flag.String("data", "data", "folder of fashion-mnist and mnist")
	envs := flag.String("envs", "0-99", "environments")
	out := flag.String("out", "runs.jsonl", "results")
	only := flag.String("policies", "default,fedavg,fedbuff,fedfix", "default, or a kind; NAME:SET has a setting of its own")
	draws := flag.Int("draws", 1, "repetitions")
	most := flag.Float64("most", 100, "largest share of environments, in %, that the first of -policies may lose by more than 5 points")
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
		e := environment(id)
		if _, err := os.Stat(filepath.Join(*data, e.Data)); err != nil {
			e.Data = "mixture"
		}
		var sets []string
		for _, name := range strings.Split(*only, ",") {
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
					dir := must(os.MkdirTemp("", "bed"))
					defer os.RemoveAll(dir)
					sets = e.write(*data, dir)
				}
				must(w.Write(append(must(json.Marshal(e.run(sets, set, name, draw))), '\n')))
			}
		}
	}
	must(0, w.Close())
	if lost := table(*out, strings.SplitN(strings.Split(*only, ",")[0], ":", 2)[0]); lost > *most {
		fmt.Printf("lost by more than 5 points: %.0f%% of the environments, allowed %g%%\n", lost, *most)
		os.Exit(1)
	}
}

// published are the policies that a default is compared with.
var published = []string{"fedavg", "fedbuff", "fedfix"}

// fall is the largest number of points by which a curve is below both its own best so far and
// FedAvg at the same time: what a user loses by not having chosen FedAvg.
func fall(c, fedavg []float64) (worst float64) {
	best := 0.
	for i, a := range c {
		best = max(best, a)
		worst = max(worst, min(best, fedavg[i])-a)
	}
	return 100 * worst
}

// table prints how each policy compares with the best of the published ones, and returns in how
// many percent of the environments the policy named own is more than 5 points worse.
func table(path, own string) (lost float64) {
	type score struct{ mean, fall, n float64 }
	all, avg, names := map[int]map[string]*score{}, map[string][]float64{}, []string{}
	var lines []Line
	f := must(os.Open(path))
	defer f.Close()
	s := bufio.NewScanner(f)
	for s.Buffer(nil, 1<<20); s.Scan(); {
		var l Line
		if json.Unmarshal(s.Bytes(), &l) != nil {
			continue // a run that was killed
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
			c.fall += (fall(l.Curve, other) - c.fall) / c.n
		}
	}
	fmt.Println("Points against the best of the other published policies; falls below both FedAvg and the own best")
	fmt.Printf("%-16s %5s %6s %5s %5s %6s | %5s %5s %6s\n", "policy", "envs", "mean", "<-1", "<-5", "worst", ">5", ">10", "worst")
	for _, name := range names {
		n, mean, worst, deepest := 0., 0., 0., 0.
		var one, five, fell, deep float64
		for _, by := range all {
			best, known := 0., by[name] != nil
			for _, p := range published {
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
