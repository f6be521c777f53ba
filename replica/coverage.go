package replica

import (
	"math"

	"weir/config"
	"weir/internal/finding"
	"weir/internal/semantics"
	"weir/problem"
	"weir/record"
)

// An evaluation is partial if it lacks a client. Where the clients' data differs, it was measured on other
// data than a complete one, and the two cannot be compared. Where they share a test set, it is as good as any.

// evaluationUse says what an evaluation decides.
type evaluationUse int

const (
	decidesAll     evaluationUse = iota // the best model, stop.target and stop.patience
	decidesBest                         // a provisional best model, until an evaluation is complete; up to 0.9.0 also stop.patience
	decidesNothing                      // it is only recorded
)

// Coverage records which clients the evaluations of a run have covered.
type Coverage struct {
	Pending []problem.Own // the clients' results for the evaluation that is about to be recorded
	Latest  []problem.Own // the clients' results in the newest evaluation
	Missing int           // clients that the newest evaluation lacks
	Missed  []int         // per client: evaluations that lack the client
	Total   int           // number of evaluations
	Partial int           // number of partial evaluations that did not count in full
	Counted int           // number of partial evaluations that counted like complete ones

	// The next fields are kept only with semantics.SharedTestSets, and without own data.
	MaxCompared       int  // the most clients that an evaluation has had
	DidDiffer         bool // the clients' results differed in the newest evaluation with that many
	HasDecidedAll     bool // an evaluation of a trained model has counted in full
	IsBestProvisional bool // the best model comes from partial evaluations of unlike data
}

// countMissing counts the evaluation that Pending belongs to, and the expected clients that it lacks.
func (c *Coverage) countMissing(isExpected []bool) {
	clients := len(isExpected)
	c.Latest, c.Pending = c.Pending, nil
	if c.Missed == nil {
		c.Missed = make([]int, clients)
	}
	covered := make([]bool, clients)
	for _, own := range c.Latest {
		if own.Client >= 0 && own.Client < clients {
			covered[own.Client] = true
		}
	}
	for client := range covered {
		if !covered[client] && isExpected[client] {
			c.Missed[client]++
			c.Missing++
		}
	}
	c.Total++
}

// compareClients reports whether the clients' results show that their data differs: in the latest evaluation,
// or in the newest one with the most clients.
func (c *Coverage) compareClients(metrics ...string) (doesDataDiffer bool) {
	for _, name := range metrics {
		doesDataDiffer = doesDataDiffer || doResultsDiffer(c.Latest, name)
	}
	if len(c.Latest) >= c.MaxCompared {
		c.MaxCompared, c.DidDiffer = len(c.Latest), doesDataDiffer
	}
	return doesDataDiffer || c.DidDiffer
}

// maxSharedTestSetSpread is the relative difference between clients' results that unequal hardware and
// reduced precision may cause on one test set.
const maxSharedTestSetSpread = 0.01

func doResultsDiffer(results []problem.Own, metric string) bool {
	lowest, highest := math.Inf(1), math.Inf(-1)
	for _, own := range results {
		if value, isMeasured := own.Metrics.Get(metric); isMeasured {
			lowest, highest = min(lowest, value), max(highest, value)
		}
	}
	return highest-lowest > float64(maxSharedTestSetSpread*max(math.Abs(lowest), math.Abs(highest)))
}

// judgeCoverage decides what the evaluation of a version counts for. Call it before that is recorded.
func (r *Run[T]) judgeCoverage(version uint64) evaluationUse {
	c := &r.Journal.Coverage
	c.Missing = 0
	if r.config.Problem.IsPrepared() { // all clients have all data
		return decidesAll
	}
	if r.evaluatesOwnData() || c.Pending != nil {
		c.countMissing(r.listEvaluators(version))
	}
	isCompared := !r.evaluatesOwnData() && semantics.Has(r.Ledger.Rules(), semantics.SharedTestSets)
	// So far, every evaluation has lacked a client, and some have counted on the evidence of fewer clients than this one has.
	testsAssumption := c.Counted > 0 && c.Counted+c.Partial == c.Total-1 && len(c.Latest) > c.MaxCompared
	doesDataDiffer := !isCompared || c.Latest != nil && c.compareClients(r.earlyStoppingMetric(), r.config.Stop.Target.Metric)
	haveEvaluatorsChanged := r.haveEvaluatorsChanged(version)
	if haveEvaluatorsChanged && (doesDataDiffer || r.config.Clients.Maximum > 0) {
		r.restartBest()
	}
	if testsAssumption && doesDataDiffer {
		r.restartBest()
		c.HasDecidedAll = false
	}
	// Nothing is known of a client's data until it has evaluated a trained model together with the others.
	needsProof := semantics.Has(r.Ledger.Rules(), semantics.ProvenTestSets)
	if needsProof && haveEvaluatorsChanged && r.config.Clients.Maximum > 0 {
		c.HasDecidedAll = false
	}
	if c.Missing > 0 && (doesDataDiffer || needsProof && !c.HasDecidedAll) {
		c.Partial++
		// A site that never joins would leave the run without a best model.
		c.IsBestProvisional = isCompared && !c.HasDecidedAll
		r.Journal.raiseFinding(c.checkStop(&r.config.Stop))
		if c.IsBestProvisional {
			return decidesBest
		}
		return decidesNothing
	}
	if c.Missing > 0 {
		c.Counted++
	}
	if c.IsBestProvisional && (doesDataDiffer || !needsProof) {
		r.restartBest()
	}
	c.HasDecidedAll, c.IsBestProvisional = isCompared && version > 0, false
	return decidesAll
}

// minPartialEvaluationsToWarn keeps the restart of a worker from causing a warning.
const minPartialEvaluationsToWarn = 10

// checkStop finds, during the run, that a stop condition needs a missing client.
func (c *Coverage) checkStop(stop *config.Stop) (none finding.Finding) {
	switch {
	case c.Partial != minPartialEvaluationsToWarn:
	case stop.Target.Metric != "":
		return finding.New(finding.StopNeedsClient, nil).About("stop.target")
	case stop.Patience > 0:
		return finding.New(finding.StopNeedsClient, nil).About("stop.patience")
	}
	return none
}

// evaluatesOwnData reports whether each client evaluates on data that only its site has.
func (r *Run[T]) evaluatesOwnData() bool {
	return r.config.Clients.OwnData && r.config.Evaluate.By == "clients"
}

// tracksCoverage reports whether the run looks for clients that an evaluation lacks.
func (r *Run[T]) tracksCoverage() bool {
	rules := r.Ledger.Rules()
	return r.evaluatesOwnData() || semantics.Has(rules, semantics.ProvenTestSets) ||
		r.config.Clients.Capacity() <= maxSites && semantics.Has(rules, semantics.CompleteEvaluations)
}

// checkPartial finds partial evaluations that did not count.
func (c *Coverage) checkPartial() (none finding.Finding) {
	if c.Partial == 0 {
		return none
	}
	evidence := finding.Evidence{"count": c.Partial, "evaluations": c.Total, "column": record.MissingClients, "loss": "all"}
	if c.IsBestProvisional {
		evidence["loss"] = "target"
	}
	return finding.New(finding.PartialEvaluations, evidence)
}
