// Timeversions prints the costs of weir bench methods for any config, as JSON. The script cputime.py
// builds it in this tree and in a release.
//
//	timeversions [-n PARAMETERS] [-versions COUNT] CONFIG [KEY=VALUE ...]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"

	"weir/config"
	"weir/internal/forkjoin"
	"weir/internal/json"
	"weir/internal/versioncost"
	_ "weir/problem/learn" // the problem of the shipped configs
)

// parallelModel is the model of releases after 0.5.0.
type parallelModel interface {
	UseCores(cores int, runAll func(parts int, do func(part int)))
}

func main() {
	n, versions := flag.Int("n", 25_000_000, "number of parameters"), flag.Int("versions", 5, "number of timed versions")
	flag.Parse()
	if err := printCosts(*n, *versions, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func printCosts(n, versions int, args []string) error {
	if len(args) == 0 || n < 1 || versions < 1 {
		return errors.New("usage: timeversions [-n PARAMETERS] [-versions COUNT] CONFIG [KEY=VALUE ...]")
	}
	c, err := config.Load(args[0], args[1:])
	if err != nil {
		return err
	}
	w, err := versioncost.New(c, n)
	if err != nil {
		return err
	}
	if m, ok := any(w.Model).(parallelModel); ok {
		m.UseCores(runtime.GOMAXPROCS(0), forkjoin.RunAll)
	}
	result, err := w.Measure(context.Background(), args[0], versions)
	if err != nil {
		return err
	}
	text, err := json.Marshal(result)
	fmt.Println(string(text))
	return err
}
