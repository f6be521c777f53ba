// Soakrun injects random faults into a cluster of real processes, and audits the result: see
// tests/soak/soak, which gives every process a host of its own and starts this program among them.
//
// Two fault loops run in parallel, each with its own random stream from the seed. One injects
// faults into nodes, one at a time, since the cluster tolerates the loss of one node. The other
// injects faults into workers. After a node fault the cluster must recover and commit again.
package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/alecthomas/kong"

	"weir/internal/json"
)

type options struct {
	Lab     string   `help:"The lab's script."`
	Name    string   `help:"The lab's name."`
	Hours   float64  `help:"Duration of fault injection, in hours."`
	Minutes float64  `default:"30" help:"Duration of fault injection, in minutes."`
	Seed    uint64   `help:"Seed of the faults."`
	Run     string   `default:"sparse" enum:"sparse,dense,learning" help:"Workload of the cluster."`
	Only    []string `help:"Inject only these kinds of fault."`
	Without []string `help:"Do not inject these kinds of fault."`
	JSON    bool     `name:"json" help:"Print the report as JSON."`
	List    bool     `help:"List the kinds of fault, and exit."`
}

func main() {
	var o options
	k := kong.Parse(&o, kong.Name("soakrun"), kong.Description("Random faults, and an audit: started by tests/soak/soak."))
	if o.List {
		for _, f := range slices.Concat(nodeFaults, workerFaults) {
			fmt.Printf("%-22s %s\n", f.name, f.description)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	k.FatalIfErrorf(soak(ctx, o))
}

// report is the result of a soak.
type report struct {
	Seed      uint64         `json:"seed"`
	Seconds   float64        `json:"seconds"`
	Faults    int            `json:"faults"`
	Kinds     map[string]int `json:"kinds"`
	Audit     auditResult    `json:"audit"`
	Available availability   `json:"availability"`
	Memory    metricGrowth   `json:"node_memory_mb"`
	Routines  metricGrowth   `json:"node_goroutines"`
	Findings  []string       `json:"findings"`
}

func soak(ctx context.Context, o options) error {
	nodes, err := selectFaults(nodeFaults, o)
	if err != nil {
		return err
	}
	workers, err := selectFaults(workerFaults, o)
	if err != nil {
		return err
	}
	length := time.Duration(o.Minutes * float64(time.Minute))
	if o.Hours > 0 {
		length = time.Duration(o.Hours * float64(time.Hour))
	}
	c, err := newCluster(o)
	if err != nil {
		return err
	}
	defer c.close()
	fmt.Fprintf(os.Stderr, "soak: %v of faults, seed %d\n", length, o.Seed)
	c.startAll()
	if !c.awaitHealthy(ctx) {
		return errors.New("the cluster does not start: see logs/")
	}
	r := report{Seed: o.Seed, Kinds: map[string]int{}}
	sleep(ctx, baselineDuration)
	began := time.Now()
	faults, end := context.WithTimeout(ctx, length)
	defer end()
	var lanes sync.WaitGroup
	var mu sync.Mutex
	lane := func(number uint64, kinds []fault) {
		random := rand.New(rand.NewPCG(o.Seed, number))
		for faults.Err() == nil && len(kinds) > 0 {
			for _, i := range random.Perm(len(kinds)) { // every kind equally often
				if faults.Err() != nil {
					return
				}
				c.injectAndRecover(faults, kinds[i], random)
				mu.Lock()
				r.Kinds[kinds[i].name]++
				r.Faults++
				mu.Unlock()
			}
		}
	}
	lanes.Go(func() { lane(1, nodes) })
	lanes.Go(func() { lane(2, workers) })
	lanes.Go(func() { c.sampleResourceUsage(faults) })
	lanes.Wait()
	ended := time.Now()
	r.Seconds = ended.Sub(began).Seconds()
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	r.Audit, r.Available = c.audit(ctx), c.measureAvailability(began, ended)
	r.Memory, r.Routines = c.memorySamples.growth(), c.goroutineSamples.growth()
	c.checkForLeaks(r.Memory, r.Routines)
	r.Findings = c.findings()
	return r.print(o.JSON)
}

// selectFaults returns the kinds that the options ask for.
func selectFaults(all []fault, o options) ([]fault, error) {
	for _, name := range slices.Concat(o.Only, o.Without) {
		if !slices.ContainsFunc(slices.Concat(nodeFaults, workerFaults), func(f fault) bool { return f.name == name }) {
			return nil, fmt.Errorf("there is no fault %s: tests/soak/soak --list names them", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(f fault) bool {
		return len(o.Only) > 0 && !slices.Contains(o.Only, f.name) || slices.Contains(o.Without, f.name) ||
			f.losesClientState && !o.recordsFullLog() // the audit cannot tell one client's work from another's
	}), nil
}

func (r *report) print(asJSON bool) error {
	if asJSON {
		text, err := json.MarshalIndent(r)
		if err != nil {
			return err
		}
		fmt.Print(string(text))
	} else {
		fmt.Printf("%d faults of %d kinds in %.0f s, seed %d\n", r.Faults, len(r.Kinds), r.Seconds, r.Seed)
		fmt.Printf("%s\n%s\n", r.Audit, r.Available)
		fmt.Printf("memory of a node: %s MB; goroutines: %s (second and last third)\n", r.Memory, r.Routines)
	}
	if len(r.Findings) > 0 {
		return fmt.Errorf("%d findings:\n%s", len(r.Findings), strings.Join(r.Findings, "\n"))
	}
	return nil
}
