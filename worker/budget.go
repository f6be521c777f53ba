package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"

	"weir/config"
	"weir/internal/roster"
	"weir/privacy"
	"weir/privacy/budget"
	"weir/problem"
)

// With privacy.kind: sample the worker pays for each round before it begins: from the client's
// budget for the run, and from the site's budget if there is one. The nodes decide when a client
// trains, but they cannot make it train more often than it can pay for.

// SiteBudget is a site's privacy budget across runs.
type SiteBudget struct {
	budget.Budget
	Run         string `json:"run"`                  // the name under which this run is charged
	Evaluations bool   `json:"evaluations,omitzero"` // privacy.test: public is accepted
}

// CheckRun returns an error for a run that would disclose what the budget cannot account for. A nil
// budget accepts every run.
func (b *SiteBudget) CheckRun(run *config.Config) error {
	switch _, isSample := run.Privacy.Sample(); {
	case b == nil:
		return nil
	case !isSample:
		return fmt.Errorf("this site has a privacy budget (leaves.epsilon), so privacy.kind must be sample, not %s", run.Privacy.Name())
	case run.Privacy.AllowsEvaluation() && !b.Evaluations:
		return errors.New("privacy.test: public would send metrics without noise, which this site does not allow (leaves.evaluations)")
	}
	return nil
}

// roundPayer charges the rounds of a run. It is nil unless the run has record-level privacy.
type roundPayer struct {
	plan *privacy.SamplePlan
	run  string
	dir  string      // the worker's folder, with an account for each client
	site *SiteBudget // may be nil

	// itemsByClient has the sizes of the data sets, by client: as the trainer has declared them, or
	// else as a round has reported them.
	itemsByClient sync.Map
}

func newRoundPayer(cfg *Config, local *problem.Description) (*roundPayer, error) {
	plan, err := cfg.Run.SamplePlan()
	if plan == nil {
		return nil, err
	}
	p := &roundPayer{plan: plan, run: cfg.Run.Name, dir: cfg.Dir, site: cfg.Rules.Budget}
	if p.site != nil {
		p.run = p.site.Run
	}
	for _, id := range cfg.Clients {
		if !local.Unweighted && !local.SizedLater {
			p.itemsByClient.Store(id, local.Samples[id])
		}
	}
	return p, nil
}

func clientAccountPath(dir string, client uint32) string {
	return filepath.Join(dir, fmt.Sprintf("client-%d.budget", client))
}

// CountPaidRounds returns the rounds for which a client has paid in a worker's folder, or 0 if its
// account cannot be read.
func CountPaidRounds(ctx context.Context, dir string, client uint32) (rounds int) {
	a, _ := budget.Budget{File: clientAccountPath(dir, client)}.Read(ctx) //nolint:errcheck // a is then empty
	for _, run := range a.Runs {
		rounds += run.Rounds
	}
	return rounds
}

// payForRound pays for a round, unless the site's limits are certain to block its update.
func (p *trainingPool[T]) payForRound(t *roundJob[T]) error {
	if p.payer == nil {
		return nil
	}
	if items, isKnown := p.payer.itemsByClient.Load(t.client); isKnown {
		if err := checkEgressLimits[T](&p.policy, items.(int), nil); err != nil {
			return err
		}
	}
	return p.payer.pay(t.ctx, t.client, t.seq)
}

// pay returns nil once a round is paid for on disk, and budget.ErrExhausted if it cannot be.
func (p *roundPayer) pay(ctx context.Context, client uint32, round uint64) error {
	if roster.IsBeyondBudget(round, p.plan.Rounds) { // the round's number also counts rounds in a folder that was lost or left
		return fmt.Errorf("privacy.rounds is %d: %w", p.plan.Rounds, budget.ErrExhausted)
	}
	own := budget.Budget{File: clientAccountPath(p.dir, client), Epsilon: p.plan.Epsilon, Delta: p.plan.Delta}
	payer := budget.Payer{Run: p.run, Client: client, Round: round}
	if _, err := own.Create(ctx); err != nil {
		return err
	}
	if p.site != nil {
		if err := p.chargeSite(ctx, own, payer); err != nil {
			return err
		}
	}
	return own.Charge(ctx, p.plan, payer)
}

// chargeSite charges the site's budget, unless the client's own budget is going to refuse the round.
func (p *roundPayer) chargeSite(ctx context.Context, own budget.Budget, payer budget.Payer) error {
	a, err := own.ReadFor(ctx, p.plan)
	if err != nil {
		return err
	}
	if !a.CanAfford(p.plan.RoundCost(a.Order)) {
		return fmt.Errorf("%s: %w", own.File, budget.ErrExhausted)
	}
	if err = p.site.Charge(ctx, p.plan, payer); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; restore the file", err)
	}
	return err
}
