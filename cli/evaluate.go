package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/remote"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/ledger"
	"weir/problem"
	"weir/problem/learn"
	"weir/record"
	"weir/report"
	"weir/vec"
)

type evaluateCmd struct {
	Model string `arg:"" help:"A run's folder, a model file, or the address of a finished run in a service, such as team:17."`
	Table string `arg:"" optional:"" help:"For a built-in model: a table with labels (default: the run's own held-out data)."`
	trainedFlags
	dataFlag
	By    string   `placeholder:"COLUMN" help:"With a table: also report each value of this column, such as the site (default: problem.clients)."`
	To    string   `placeholder:"SERVICE:" help:"Evaluate at the sites of this service, such as team:, each on its own data."`
	Sites []string `placeholder:"NAME" help:"In a service: only at these sites."`
	JSON  bool     `name:"json" help:"Print the results as JSON."`
}

func (evaluateCmd) Help() string {
	return `Measures a trained model, and trains nothing. It prints a row for each site or client that has held-out data, and one for
all of them together. A built-in classifier also gets ROC AUC, F1 and the like, and its confusion matrix.

In a service, the evaluation is a run of its own, which the sites accept or refuse like any other. On a cluster that you start
by hand, give all processes --set evaluate.only=true and --set problem.start=FILE, and pass the resulting folder to this command.

Examples:

  weir evaluate runs/first
  weir evaluate runs/first new.csv --by hospital
  weir evaluate runs/first/models/best.safetensors --json
  weir evaluate team:17
  weir evaluate model.safetensors --config chest.yaml --to team:`
}

// Run evaluates the model, and prints the results.
func (c *evaluateCmd) Run(ctx context.Context, term console.Terminal) error {
	result, err := c.evaluateModel(ctx, term)
	if err != nil {
		return err
	}
	if len(result.Metrics) == 0 {
		return fmt.Errorf("%s: nothing was measured: a trainer needs evaluate or validate, and held-out data", c.Model)
	}
	return result.printResults(term, c.JSON)
}

func (c *evaluateCmd) evaluateModel(ctx context.Context, term console.Terminal) (*evaluation, error) {
	isAddress := remote.AddressPattern.MatchString(c.Model) && !runfolder.PathExists(c.Model, "")
	switch inService := isAddress || c.To != ""; {
	case inService && c.Table != "":
		return nil, console.Usagef("%s: sites evaluate on their own data; for a table on this machine, weir fetch the run first", c.Table)
	case c.By != "" && c.Table == "":
		return nil, console.Usagef("--by %s: needs a table: weir evaluate %s TABLE", c.By, display.ShellQuote(c.Model))
	case inService:
		return c.evaluateInService(ctx, term, isAddress)
	case len(c.Sites) > 0:
		return nil, console.Usagef("--sites: needs a service: add --to, such as --to team:")
	}
	s, _, _ := record.ReadSummary(c.Model) // a model file has none
	if s.StoppedBy == ledger.StoppedAfterEvaluation && c.Table == "" && len(c.Set) == 0 {
		return evaluationOfSummary(&s), nil
	}
	m, err := c.locateModel(c.Model)
	if c.Config == "" && c.Table == "" && m.configPath != "" { // the run's own data may have moved with its project
		if err := runfolder.FollowMovedFiles(filepath.Dir(m.configPath), c.Data, term.Err); err != nil {
			return nil, err
		}
		m, err = c.locateModel(c.Model)
	}
	switch {
	case err != nil:
		return nil, err
	case c.Table != "":
		return c.evaluateTable(ctx, term, m)
	case m.cfg.HasOwnTables():
		return nil, console.Usagef("%s: its data are at the sites: name a table on this machine, or add --to with their service", c.Model)
	case !m.cfg.Privacy.AllowsEvaluation():
		return nil, console.Usagef("%s: metrics would not be private: if the held-out data are public, add --set privacy.test=public", c.Model)
	}
	on := problem.Machine{Data: c.Data, Warn: func(err error) { fmt.Fprintf(term.Err, "weir: warning: %v\n", err) }}
	if m.cfg.Problem.Float64() {
		return evaluateLocally[float64](ctx, m, on)
	}
	return evaluateLocally[float32](ctx, m, on)
}

// evaluateLocally evaluates a model on the held-out data of its config.
func evaluateLocally[T vec.Float](ctx context.Context, m trainedModel, on problem.Machine) (*evaluation, error) {
	atModel := m.startingAtModel()
	opened := atModel
	if _, isBuiltIn := m.cfg.Problem.Config.(learn.Config); !isBuiltIn && m.cfg.Problem.Start != "" {
		opened = m.cfg // the run's own start has the frozen layers
	}
	p, err := config.Open[T](ctx, opened, on)
	if err != nil {
		return nil, err
	}
	defer problem.Close(p) //nolint:errcheck // the results are complete
	x, description, err := record.Initial(&atModel, p)
	if err == nil {
		err = m.cfg.Fits(description)
	}
	if err != nil {
		return nil, err
	}
	version, states, err := record.ReadModelStates(m.path)
	if err != nil {
		return nil, err
	}
	result, each := &evaluation{Warnings: description.Warnings}, problem.Parallel(runtime.GOMAXPROCS(0))
	if description.Preprocessing != nil {
		result.classes = description.Preprocessing.Classes
	}
	if m.cfg.Evaluate.By != "clients" {
		metrics, counts, err := problem.EvaluateWithCounts(ctx, p, version, x, each)
		return result.setTotal(problem.Own{Metrics: metrics, Counts: counts}), err
	}
	clients := make([]problem.Validation, m.cfg.Clients.CountExpected())
	for i := range clients {
		clients[i] = problem.Validation{Client: i, Version: version, State: states[uint32(i)]}
	}
	all, err := problem.Validate(ctx, p, clients, x, each)
	sum := problem.SumOf(all)
	total := problem.Own{Metrics: sum.Mean(), Counts: problem.PoolCounts(all)}
	for _, own := range all {
		result.addSite("client "+strconv.Itoa(own.Client), own)
		total.Samples += own.Samples
	}
	return result.setTotal(total), err
}

// maxGroups limits the values of the column that --by names.
const maxGroups = 1000

// evaluateTable evaluates a built-in model on a table.
func (c *evaluateCmd) evaluateTable(ctx context.Context, term console.Terminal, m trainedModel) (*evaluation, error) {
	trained, x, err := m.openBuiltIn()
	if err != nil {
		return nil, err
	}
	own := m.cfg.Problem.Config.(learn.Config)
	label := cmp.Or(own.Label, findLabelColumn(m, trained.Preprocessing))
	rows, err := trained.ReadRows(c.Table, []string{label, cmp.Or(c.By, own.Owners, "client")})
	switch {
	case err != nil:
		return nil, console.Usagef("%v", err)
	case label == "" || rows.Kept[0] == nil:
		return nil, console.Usagef("%s: has no label column %s: name it with --set problem.label=COLUMN, or use weir apply", c.Table, label)
	case c.By != "" && rows.Kept[1] == nil:
		return nil, console.Usagef("--by %s: %s has no such column", c.By, c.Table)
	}
	printNotes(term, c.Table, rows.Notes)
	total, err := trained.EvaluateRows(ctx, x, rows, 0, func(int) bool { return true })
	if err != nil {
		return nil, console.Usagef("%s: %v", c.Table, err)
	} else if total.Samples == 0 {
		return nil, console.Usagef("%s: no complete row has a label in column %s: use weir apply", c.Table, label)
	}
	result := &evaluation{classes: trained.Preprocessing.Classes}
	if left := len(rows.Inputs) - total.Samples; left > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("left out %d of %d rows, with missing values", left, len(rows.Inputs)))
	}
	if total.Counts != nil && total.Counts.Samples() < total.Samples {
		result.Warnings = append(result.Warnings, fmt.Sprintf("%d rows have a label that the model does not know: they lower the accuracy, "+
			"and are in no other metric", total.Samples-total.Counts.Samples()))
	}
	groups := slices.Compact(slices.Sorted(slices.Values(rows.Kept[1])))
	if len(groups) > maxGroups && c.By != "" {
		return nil, console.Usagef("--by %s: has %d values: must have at most %d", c.By, len(groups), maxGroups)
	}
	for i := 0; i < len(groups) && len(groups) <= maxGroups && err == nil; i++ {
		var part problem.Own
		part, err = trained.EvaluateRows(ctx, x, rows, 0, func(row int) bool { return rows.Kept[1][row] == groups[i] })
		result.addSite(cmp.Or(groups[i], "(none)"), part)
	}
	return result.setTotal(total), err
}

// findLabelColumn returns the name that the label column had in training, or else the usual one. The
// model file has it only for regression, and the run's summary for classes too.
func findLabelColumn(m trainedModel, model *problem.Preprocessing) string {
	if model.Target != nil {
		return model.Target.Column
	}
	s, _, _ := record.ReadSummary(filepath.Dir(m.configPath))
	return cmp.Or(s.LabelColumn, findLabelColumnOfRelease070(s.Data), "label")
}

// evaluationOfSummary returns the results of a run with evaluate.only.
func evaluationOfSummary(s *record.Summary) *evaluation {
	result := &evaluation{evaluatedData: evaluatedData{Metrics: map[string]float64{}}, Warnings: s.Warnings}
	if s.Refusals != "" {
		result.Warnings = append(result.Warnings, s.Refusals)
	}
	for _, name := range slices.Concat(s.Headlines(), report.ClassMetrics(s), slices.Sorted(maps.Keys(s.Metrics))) {
		result.addMetric(&result.evaluatedData, name, s.Metrics[name].Final)
	}
	if c := s.Classification; c != nil {
		result.classes, result.Confusion, result.isFirstPositive = c.Classes, c.Confusion, c.IsFirstPositive
	}
	for _, site := range s.Sites {
		own := evaluatedData{Name: site.Name, Rows: site.MetricWeight, Metrics: map[string]float64{}, Confusion: site.Confusion}
		for _, name := range slices.Sorted(maps.Keys(site.Metrics)) {
			result.addMetric(&own, name, site.Metrics[name])
		}
		result.Sites, result.Rows = append(result.Sites, own), result.Rows+site.MetricWeight
	}
	return result
}
