package cli

import (
	"fmt"
	"os"

	"weir/cli/console"
	"weir/config"
	"weir/internal/json"
	"weir/problem/learn"
	"weir/problem/learn/dataset"
)

type dataSplitCmd struct {
	Partition string `arg:"" help:"The partition scheme, written as problem.partition in a config."`
	Clients   int    `default:"100" help:"Number of clients (default ${default})."`
	Seed      uint64 `default:"1" help:"Seed of the run (default ${default})."`
}

func (dataSplitCmd) Help() string {
	return `Reads the samples' labels from standard input, one per line, as numbers or words. Prints a JSON list of sample indices for
each client. It is the partition that problem.kind learn uses, for trainers that load their own data.

Example:
  weir data split '{kind: dirichlet, alpha: 0.1}' --clients 100 < labels.txt`
}

// Run prints the partition.
func (c *dataSplitCmd) Run(term console.Terminal) error {
	cfg, err := config.New("problem.partition="+c.Partition, fmt.Sprintf("clients.count=%d", c.Clients), "clients.concurrency=0")
	if err != nil {
		return err
	}
	labels, err := dataset.ReadLabels(os.Stdin)
	if err != nil {
		return console.Usagef("labels: %v", err)
	}
	p, err := cfg.Problem.Config.(learn.Config).Partition.Split(labels, c.Clients, c.Seed)
	if err != nil {
		return err
	}
	lists := make([][]int32, c.Clients)
	for client := range lists {
		lists[client] = p.SamplesOf(client)
	}
	text, err := json.Marshal(lists)
	if err == nil {
		_, err = fmt.Fprintln(term.Out, string(text))
	}
	return err
}
