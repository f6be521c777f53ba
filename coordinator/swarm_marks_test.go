package coordinator

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"weir/aggregate"
	"weir/compress"
	"weir/record"
	"weir/worker"
)

// With marks, every call of the trainer returns 1 in coordinates of its own, and every client evaluates to a
// value of its own. The model then shows how often each round has counted, and a metric who has measured it.

const (
	markedProblem    = "problem={kind: wards, marks: true, ward_dim: 1000}"
	waterfillProblem = "problem={kind: waterfill, file: testdata/game.json}"

	markWidth  = 3 // more values than a sparse update has, so that a round is spread over several
	markMetric = "client_mark"
	markTarget = "stop.target={metric: client_mark, value: 10}" // the mean of all six clients is 10.5
)

func computeClientMark(client int) float64 { return float64(int(1) << client) }

// drawOracleConfig gives some plans a config whose values can be checked, or a game of water-filling. It has
// a random stream of its own, so that the other seeds keep their plans.
func (p *swarmPlan) drawOracleConfig(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 104))
	kind := r.IntN(16)
	if kind > 4 {
		return
	}
	p.Sets, p.WrongGroups, p.Typo, p.TypoVersion = p.Sets[:len(swarmBase)+1], false, "", 0
	if kind == 0 {
		p.Sets[0] = waterfillProblem
		p.addIfValid("aggregate.kind="+pick(r, "fedasync", "fedavg", "fedfix"), "stop.versions=60")
		return
	}
	p.Sets[0] = markedProblem
	if kind < 3 {
		// A refusal by the norm bound discards the residual on purpose.
		p.addIfValid("aggregate={kind: fedasync, memory: none, max_norm: 0}", "staleness.kind=constant", "stop.versions=80",
			"compress={kind: topk, density: 0.002, feedback: "+pick(r, "ec", "econtrol")+"}")
	} else {
		p.addIfValid("aggregate={memory: none, kind: " + pick(r, "fedavg", "fedavg", "fedbuff", "fedfix") + "}")
		p.addIfValid(pick(r, nil, nil, []string{"local.pipeline=1"}, []string{"staleness.cutoff=2"})...)
	}
	p.addIfValid(pick(r, nil, []string{"staleness.max=4"})...)
	p.addIfValid(pick(r, nil, []string{"evaluate={by: clients, every: 2}", markTarget, "checkpoint.best=" + markMetric})...)
}

// checkConservation checks error feedback: a round's work is in the model or with its client, in full and once.
// Only the last round of a process may be nowhere, since it may not have reached the disk.
func (s *swarmLab) checkConservation(r *record.Loaded) error {
	w, _ := s.cfg.Problem.Config.(wards)
	if !w.Marks || s.cfg.Compress.Lossless() || r.Summary.Versions == 0 {
		return nil
	}
	for site, clients := range s.hosted {
		for _, client := range clients {
			if s.wipedWorkers[site] { // its residual was on that disk
				continue
			}
			if err := s.checkClientConservation(r, site, client); err != nil {
				return fmt.Errorf("conservation: client %d: %w", client, err)
			}
		}
	}
	s.outcomes = append(s.outcomes, "conservation checked")
	return nil
}

func (s *swarmLab) checkClientConservation(r *record.Loaded, site string, client uint32) error {
	weight, isCommitted := 1., map[uint64]bool{}
	for _, u := range r.Updates {
		if u.Client == int(client) && u.Version > 0 {
			if len(isCommitted) > 0 && u.Weight != weight { // the shares have changed, and the parts of a round cannot be told apart
				s.outcomes = append(s.outcomes, "client with several weights")
				return nil
			}
			weight, isCommitted[u.Seq] = u.Weight, true
		}
	}
	unsent, err := s.readUnsentWork(site, client, len(r.Summary.Theta), isCommitted)
	if err != nil {
		return err
	}
	for i, call := range s.returned.calls {
		isSaved := slices.ContainsFunc(s.returned.calls[i+1:], func(c trainerCall) bool {
			return c.client == call.client && c.process == call.process
		})
		for at, value := range call.delta[:len(unsent)-2] {
			if value == 0 || call.client != int(client) {
				continue
			}
			if count := float64(unsent[at]) - r.Summary.Theta[at]/weight; math.Abs(count-1) > 1e-3 && (isSaved || math.Abs(count) > 1e-3) {
				return fmt.Errorf("round %d has counted %v times", call.seq, count)
			}
		}
	}
	return nil
}

// readUnsentWork returns the residual in a client's state file, with its updates that no version has.
func (s *swarmLab) readUnsentWork(site string, client uint32, dim int, isCommitted map[uint64]bool) ([]float32, error) {
	settings, unsent := s.cfg.Compress, make([]float32, dim)
	settings.Means = 2
	codec, err := compress.NewCodec[float32](settings, dim, s.cfg.Seed)
	if err != nil {
		return nil, err
	}
	saved, err := worker.ReadClientState(s.worker(site, nil), codec, client)
	if saved == nil {
		return unsent, err
	}
	for _, u := range saved.Pending { // at most one
		if !isCommitted[u.Seq] && u.Report.Void == 0 {
			err = codec.Return(saved.Memory, u.Frames)
		}
	}
	copy(unsent, saved.Memory.Owed())
	return unsent, err
}

// checkMetrics checks that each metric is the mean of the clients that clients.csv lists, and that
// a part of the clients has not met the target.
func (s *swarmLab) checkMetrics(r *record.Loaded, files map[string]string) error {
	if !slices.Contains(s.plan.Sets, markTarget) {
		return nil
	}
	s.outcomes = append(s.outcomes, "metrics checked")
	if r.Summary.StoppedBy == "target" && !s.hasRetired {
		return fmt.Errorf("metrics: some clients have met the target for all: %+v", r.Summary.Metrics[markMetric])
	}
	for _, v := range r.Versions {
		var sum, count float64
		for client := range s.cfg.Clients.Count {
			if strings.Contains(files["clients.csv"], "\n"+strconv.FormatUint(v.Version, 10)+","+strconv.Itoa(client)+",") {
				sum, count = sum+computeClientMark(client), count+1
			}
		}
		if got, isEvaluated := v.Metrics.Get(markMetric); isEvaluated && !(math.Abs(got-sum/count) < 1e-4) {
			return fmt.Errorf("metrics: version %d has %v, but its %v clients give %v", v.Version, got, count, sum/count)
		}
	}
	return nil
}

// checkWeights checks that FedAvg weights rounds by the data that their trainer had. The rounds next to
// a change of the data may have either weight.
func (s *swarmLab) checkWeights(r *record.Loaded) error {
	_, isFedAvg := s.cfg.Aggregate.Policy.(aggregate.FedAvg)
	if s.plan.Sets[0] != markedProblem || !isFedAvg || s.cfg.Local.Pipeline > 0 || s.hasRetired {
		return nil
	}
	perSample := map[uint64]float64{}
	for _, u := range r.Updates {
		var sizes []int
		for _, call := range s.returned.calls {
			if call.client == u.Client && call.seq+1 >= u.Seq && call.seq <= u.Seq+1 {
				sizes = append(sizes, call.samples)
			}
		}
		if u.Version == 0 || len(sizes) < 3 || slices.Min(sizes) != slices.Max(sizes) {
			continue
		}
		own := u.Weight / float64(sizes[0])
		if other, isKnown := perSample[u.Version]; isKnown && math.Abs(own/other-1) > 1e-3 {
			return fmt.Errorf("weights: in version %d, a sample of client %d counts %v times that of another", u.Version, u.Client, own/other)
		}
		perSample[u.Version] = own
	}
	return nil
}

// checkPowers checks that no user of a game exceeds its budget or has a negative power, as after an update
// that was applied twice.
func (s *swarmLab) checkPowers(r *record.Loaded) error {
	if s.plan.Sets[0] != waterfillProblem || r.Summary.Versions == 0 {
		return nil
	}
	s.outcomes = append(s.outcomes, "powers checked")
	for powers := range slices.Chunk(r.Summary.Theta, len(r.Summary.Theta)/s.cfg.Clients.Count) {
		sum := 0.
		for _, p := range powers {
			sum += p
		}
		if math.Abs(sum-1) > 1e-6 || slices.Min(powers) < -1e-6 {
			return fmt.Errorf("powers: a user with a budget of 1 has %v", powers)
		}
	}
	return nil
}
