package cli

import (
	"context"
	"fmt"
	"io"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/internal/words"
	"weir/privacy"
	"weir/service/agent"
)

// showPrivacyBudget prints the account of the site's privacy budget, which it opens if there is none.
// It shows shares, not an epsilon so far: the guarantee is that of the whole budget.
func showPrivacyBudget(ctx context.Context, out io.Writer, dir string) error {
	b, err := agent.ReadPrivacyBudget(dir)
	if err != nil {
		return console.Usagef("%v", err)
	}
	if privacy.Allowance(b.Epsilon, b.Delta, privacy.BestOrder(b.Epsilon, b.Delta)) <= 0 {
		return console.Usagef("leaves.epsilon: %g is too small for any run at leaves.delta %g: raise it", b.Epsilon, b.Delta)
	}
	created, err := b.Create(ctx)
	if err != nil {
		return err
	}
	a, err := b.Read(ctx)
	if err != nil {
		return err
	}
	if created {
		fmt.Fprintln(out, "opened a new account; if this site had one before, restore that file, because its charges still count")
	}
	share := func(cost float64) string {
		if a.Allowance <= 0 { // the budget was lowered below what the account's order can express
			return "all"
		}
		return fmt.Sprintf("%.1f%%", 100*cost/a.Allowance)
	}
	rows := [][]string{
		{"budget", fmt.Sprintf("epsilon %g, delta %g for each item, over all runs (Renyi order %d)", b.Epsilon, b.Delta, a.Order)},
		{"account", b.File},
		{"spent", share(a.Spent)},
	}
	for _, r := range a.Runs {
		rows = append(rows, []string{"  run " + display.ReplaceUnprintable(r.Run), share(r.Cost) + " in " + words.Count(r.Rounds, "round")})
	}
	return display.PrintColumns(out, rows)
}
