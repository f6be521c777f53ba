package coordinator

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"time"

	"weir/kind"
	"weir/problem"
)

// wards is a problem whose updates a test can predict. Client i has 100 (i+1) samples, and moves the
// model halfway to its own target. The last two values are statistics: a variance and a constant.
type wards struct {
	Dim      int  `yaml:"ward_dim" doc:"values"`
	Canary   bool `yaml:"canary" doc:"clients 0 and 1 add canary vectors that cancel in the weighted mean"`
	Noisy    bool `yaml:"noisy" doc:"a repeated round gives another update, as with privacy noise"`
	Broken   int  `yaml:"broken" doc:"1 + the client whose updates are out of range"`
	Diverged bool `yaml:"diverged" doc:"the loss of client 1 is NaN"`
	Marks    bool `yaml:"marks" doc:"updates identify their rounds, and a metric its clients"`
	IsScript bool `yaml:"is_script" doc:"the clients follow a timeline, as prepared scripts do"`

	Rounds     int `yaml:"script_rounds" doc:"rounds of the script of client 0; 0 for no end"`
	MoreRounds int `yaml:"more_rounds" doc:"further rounds of each next client"`

	Typo     *typo            // may be nil
	Returned *returnedUpdates // may be nil
	Process  *trainerProcess  // set if Returned is
	EvalMs   int              // the duration of an evaluation
}

const (
	wardConstant = -1e9 // out of the range of masked values, but its change is 0
	canaryScale  = 64
)

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "wards", Doc: "for tests of secure aggregation", Default: wards{Dim: 64}, Uses: []string{"local.overlap"},
	})
}

func (wards) Float64() bool                             { return false }
func (p openWards) Operator() problem.Operator[float32] { return p }

func (wards) HoldsOut() {}

func (p wards) Measures() []problem.Measure {
	if p.Marks {
		return []problem.Measure{{Name: "variance"}, {Name: markMetric}}
	}
	return []problem.Measure{{Name: "variance"}}
}

func (p wards) Open(_ context.Context, r problem.Run) (any, error) {
	return openWards{p, r.Clients}, nil
}

type openWards struct {
	wards
	clients int
}

func (p openWards) Describe() *problem.Description {
	samples := []int{100, 200, 300, 400, 500, 600}[:p.clients]
	d := &problem.Description{WantsFinalModel: p.Rounds > 0, Dim: p.Dim, Samples: samples, Tensors: []problem.Tensor{
		{Name: "w", Shape: []int{p.Dim - 2}},
		{Name: "statistics", Shape: []int{2}, At: p.Dim - 2, Role: problem.Mean},
	}}
	if p.IsScript {
		d.Timeline, d.CanOverlap = &wardTimeline, true
	}
	return d
}

func (p openWards) Start(x []float32) error {
	clear(x)
	x[p.Dim-2], x[p.Dim-1] = 1, wardConstant
	return p.Typo.check("start", 0)
}

func wardTarget(client, i int) float64 { return 1 + math.Sin(float64((client+1)*(i+1))) }

func canaryValue(i int) float64 { return float64(rand.NewPCG(uint64(i), 7).Uint64()%2)*2 - 1 }

func (p openWards) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	if p.Rounds > 0 && len(r.State) >= p.Rounds+r.Client*p.MoreRounds {
		return problem.Report{}, problem.ErrClientFinished
	}
	duration, report := time.Duration(100+70*r.Client)*time.Millisecond, problem.Report{Loss: 12345.678, Steps: 1, Samples: 1}
	if p.IsScript {
		duration, report = takeScriptSteps(r)
	}
	select {
	case <-ctx.Done():
		return problem.Report{}, ctx.Err()
	case <-time.After(duration):
	}
	if err := cmp.Or(p.Process.strikeRound(ctx, r.Client), p.Typo.check("train", r.Version)); err != nil {
		return problem.Report{}, err
	}
	for i := range p.Dim - 1 {
		delta[i] = float32((float64(x[i]) - wardTarget(r.Client, i)) / 2)
		if p.Canary && r.Client < 2 && i < p.Dim-2 {
			delta[i] += float32(canaryScale * canaryValue(i) * []float64{1, -0.5}[r.Client])
		}
	}
	if p.Noisy {
		delta[0] += rand.Float32() / 100
	}
	if p.Broken == r.Client+1 {
		delta[0] = 1e8
	}
	if p.Diverged && r.Client == 1 {
		return problem.Report{Loss: math.NaN(), Steps: 1, Samples: 1}, nil
	}
	if p.Returned != nil {
		p.Process.hasTrained[r.Client].Store(true)
		id, samples := roundID{r.Client, r.Number, r.Version}, p.Describe().Samples[r.Client]+p.Process.extraSamples[r.Client]
		p.Returned.addCall(trainerCall{roundID: id, process: p.Process, samples: samples, delta: delta}, p.Marks)
	}
	if p.Rounds > 0 { // only the scripts of odd clients know their last step
		report.State = make([]byte, len(r.State)+1)
		report.IsLast = r.Client%2 == 1 && len(report.State) == p.Rounds+r.Client*p.MoreRounds
	}
	return report, nil
}

func (p openWards) EvaluateClient(ctx context.Context, client int, x []float32) (problem.Metrics, int, error) {
	metrics, err := p.Evaluate(ctx, x, nil)
	if p.Marks {
		metrics = append(metrics, problem.Metrics{{Name: markMetric, Value: computeClientMark(client)}}...)
	}
	return metrics, 1, err
}

func (p openWards) Evaluate(_ context.Context, x []float32, _ problem.Each) (problem.Metrics, error) {
	sleepMs(p.EvalMs)
	return problem.Metrics{{Name: "variance", Value: float64(x[p.Dim-2])}}, cmp.Or(p.Process.strikeEvaluation(), p.Typo.check("evaluate", 0))
}
