package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/sweep"
	"weir/service"
)

// submitGrid submits one run for each grid point of --over and each seed. It loads every config
// before it submits the first.
func (c *submitCmd) submitGrid(ctx context.Context, term console.Terminal) error {
	points, err := c.listGridPoints()
	if c.countSitesAfter(ctx, term, err) {
		points, err = c.listGridPoints()
	}
	if err != nil {
		return err
	}
	if c.DryRun {
		for _, overrides := range points {
			fmt.Fprintln(term.Out, "run with", strings.Join(overrides, " "))
		}
		_, err := c.submit(ctx, term)
		return err
	}
	var addresses []string
	for i, overrides := range points {
		one, quiet := *c, console.Terminal{Out: io.Discard, Err: io.Discard}
		if one.Set, one.Quiet = slices.Concat(c.Set, overrides), true; i == 0 {
			quiet.Err = term.Err // the other runs would repeat the notes of the first
		}
		address, err := one.submit(ctx, quiet)
		if err != nil {
			fmt.Fprintf(term.Err, "weir: submitted %d of %d runs\n", i, len(points))
			return err
		}
		if addresses = append(addresses, address); c.Quiet {
			fmt.Fprintln(term.Out, address)
		} else {
			fmt.Fprintln(term.Out, address+"  "+strings.Join(overrides, " "))
		}
	}
	if !c.Quiet {
		fmt.Fprintln(term.Out, "to compare them: weir report", strings.Join(addresses, " "))
	}
	return nil
}

// listGridPoints returns the overrides of each run of a sweep. The runs are ordered by seed, so
// that the first results already cover the whole grid.
func (c *submitCmd) listGridPoints() (points [][]string, err error) {
	grid, err := sweep.ParseGrid(append([]string{""}, c.Over...))
	if err != nil {
		return nil, err
	}
	if c.Seeds < 0 || c.Seeds > service.MaxQueuedRuns || len(grid)*max(1, c.Seeds) > service.MaxQueuedRuns {
		return nil, console.Usagef("--over and --seeds: must give 1 to %d runs, the size of the queue", service.MaxQueuedRuns)
	}
	seen := map[string]bool{}
	for seed := min(1, c.Seeds); seed <= c.Seeds; seed++ {
		var seedSet []string
		if seed > 0 {
			seedSet = []string{fmt.Sprint("seed=", seed)}
		}
		for _, overrides := range grid {
			variants, err := sweep.LoadVariants(c.Config, slices.Concat(c.Set, seedSet), [][]string{overrides})
			if err != nil {
				return nil, err
			}
			v := variants[len(variants)-1]
			if len(variants) == 1 { // the grid point equals the config; name those of its keys that apply
				v.Overrides = slices.DeleteFunc(slices.Clone(overrides), func(set string) bool {
					key, _, _ := strings.Cut(set, "=")
					return !v.Uses(key)
				})
			}
			if text := string(v.YAML()); !seen[text] {
				seen[text] = true
				points = append(points, slices.Concat(v.Overrides, seedSet))
			}
		}
	}
	return points, nil
}
