package simulate

import (
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"

	"weir/kind"
	"weir/problem"
	"weir/problem/program"
)

// script stands for a small script that calls weir.prepare, together with what python/weir/_prepare does for it. It fits a
// linear model, or one with a hidden layer, to a noisy teacher.
type script struct {
	Seed           uint64
	Inputs, Hidden int
	Batch          int
	Steps, Epochs  int
	Noise          float64
	Optimiser      string // sgd, momentum or adam
	Rate           float64
	Schedule       string // constant, cosine or warm-up, which ends as a cosine
	// AcceptsRaisedRate has SGD pass for an optimiser with bounded steps, as one of another library may.
	AcceptsRaisedRate bool
	// RateJump multiplies the rate from the middle of the script on, if it is positive.
	RateJump float64

	// Gradient multiplies the gradient of FaultyClient, in its first round that ends after FaultAt, if it is not 0.
	Gradient              float64
	FaultyClient, FaultAt int
	IsFaultLasting        bool
	// FirstBatches is the checksum that all clients report, if it is not 0.
	FirstBatches float64
}

func init() {
	problem.Kinds.Add(kind.Kind[problem.Config]{
		Name: "script", Doc: "for tests of the guard", Default: script{}, Uses: []string{"local.overlap"},
	})
}

func (script) Float64() bool               { return false }
func (script) HoldsOut()                   {}
func (script) Measures() []problem.Measure { return []problem.Measure{{Name: "val_loss"}} }

func (script) ScriptConfig() program.Config {
	return program.Config{Prepared: true, Asynchronous: true, Isolate: true}
}

func (s script) Open(_ context.Context, r problem.Run) (any, error) { return s.open(r.Clients), nil }

const scriptRows, scriptValidationRows = 512, 128

type openScript struct {
	script
	clients   int
	rows      [][]float64 // the inputs, and then the label
	start     []float64
	hasFailed bool // only FaultyClient uses it
}

func (s script) open(clients int) *openScript {
	p, random := &openScript{script: s, clients: clients}, rand.New(rand.NewPCG(s.Seed, 1))
	draw := func(n int, scale float64) (v []float64) {
		for range n {
			v = append(v, scale*random.NormFloat64())
		}
		return v
	}
	scale := 1 / math.Sqrt(float64(s.Inputs))
	dim := max(s.Inputs, s.Hidden*(s.Inputs+1))
	teacher := draw(dim, scale)
	for range scriptRows + scriptValidationRows {
		row := draw(s.Inputs, 1)
		p.rows = append(p.rows, append(row, p.predict(teacher, row, make([]float64, s.Hidden))+s.Noise*random.NormFloat64()))
	}
	p.start = draw(dim, scale/2)
	return p
}

func dot(w, row []float64) (sum float64) {
	for i, v := range w {
		sum += v * row[i]
	}
	return sum
}

// predict leaves the activations in hidden. Each hidden unit has its input weights, and then its output weight.
func (p *openScript) predict(w, row, hidden []float64) (y float64) {
	if p.Hidden == 0 {
		return dot(w, row)
	}
	for h := range hidden {
		unit := w[h*(p.Inputs+1):]
		hidden[h] = math.Tanh(dot(unit[:p.Inputs], row))
		y += unit[p.Inputs] * hidden[h]
	}
	return y
}

func (p *openScript) measureLoss(w []float64) (loss float64) {
	hidden := make([]float64, p.Hidden)
	for _, row := range p.rows[scriptRows:] {
		miss := p.predict(w, row, hidden) - row[p.Inputs]
		loss += miss * miss / scriptValidationRows
	}
	return loss
}

func (p *openScript) drawGradient(w []float64, random *rand.Rand) []float64 {
	g, hidden := make([]float64, len(w)), make([]float64, p.Hidden)
	add := func(g, row []float64, factor float64) {
		for i, v := range row[:p.Inputs] {
			g[i] += factor * v
		}
	}
	for range p.Batch {
		row := p.rows[random.IntN(scriptRows)]
		slope := 2 * (p.predict(w, row, hidden) - row[p.Inputs]) / float64(p.Batch)
		if p.Hidden == 0 {
			add(g, row, slope)
		}
		for h, a := range hidden {
			at := h * (p.Inputs + 1)
			add(g[at:], row, slope*w[at+p.Inputs]*(1-a*a))
			g[at+p.Inputs] += slope * a
		}
	}
	return g
}

// findRate returns the learning rate when a share of the script is done.
func (p *openScript) findRate(done float64) float64 {
	rate := p.Rate
	if p.Schedule != "constant" {
		rate *= (1 + math.Cos(math.Pi*done)) / 2
	}
	if p.Schedule == "warm-up" {
		rate *= min(1, done/0.1)
	}
	if p.RateJump > 0 && done > 0.5 {
		rate *= p.RateJump
	}
	return rate
}

// scriptState is a client's state, in one vector for its encoding.
type scriptState struct {
	all                       []float64
	momentum, squares, early  []float64 // early is the change by the steps that have followed the last update
	steps, earlySteps, ending *float64  // ending is the boundary before which those steps are kept
	means                     []float64 // of squares, at the last two updates
}

func (s scriptState) measureSquares() (mean float64) {
	for _, v := range s.squares {
		mean += v / float64(len(s.squares))
	}
	return mean
}

func newScriptState(dim int, encoded []byte) scriptState {
	all := make([]float64, 3*dim+5)
	binary.Decode(encoded, binary.LittleEndian, all) //nolint:errcheck // the first round has no state
	return scriptState{all, all[:dim], all[dim : 2*dim], all[2*dim : 3*dim], &all[3*dim], &all[3*dim+1], &all[3*dim+2], all[3*dim+3:]}
}

func (p *openScript) takeStep(w []float64, s scriptState, rate, gradientFactor float64, random *rand.Rand) {
	*s.steps++
	firstBias, secondBias := 1-math.Pow(0.9, *s.steps), 1-math.Pow(0.999, *s.steps)
	for i, g := range p.drawGradient(w, random) {
		switch g *= gradientFactor; p.Optimiser {
		case "momentum":
			s.momentum[i] = 0.9*s.momentum[i] + g
			g = s.momentum[i]
		case "adam":
			s.momentum[i], s.squares[i] = 0.9*s.momentum[i]+0.1*g, 0.999*s.squares[i]+0.001*g*g
			g = s.momentum[i] / firstBias / (math.Sqrt(s.squares[i]/secondBias) + 1e-8)
		}
		w[i] -= rate * g
	}
}

// trainAlone returns the loss of the script without weir and without its fault. A script that has exploded on its way has
// not converged, although a linear model returns from anywhere when the rate decays.
func (p *openScript) trainAlone(steps int, seed uint64) float64 {
	w, s, random := append([]float64{}, p.start...), newScriptState(len(p.start), nil), rand.New(rand.NewPCG(seed, 2))
	for step := range steps {
		p.takeStep(w, s, p.findRate((float64(step)+0.5)/float64(steps)), 1, random)
		if dot(w, w) > 100*float64(len(w)) {
			return math.Inf(1)
		}
	}
	return p.measureLoss(w)
}

func (p *openScript) findTimeline() problem.Timeline {
	return problem.Timeline{
		Steps: uint64(p.Steps), Epoch: uint64(p.Steps / p.Epochs), HasFixedRate: p.Optimiser != "adam" && !p.AcceptsRaisedRate,
	}
}

func (p *openScript) Describe() *problem.Description {
	d := &problem.Description{Dim: len(p.start), Timeline: new(p.findTimeline()), CanOverlap: true, Measures: p.Measures()}
	for range p.clients {
		d.Samples = append(d.Samples, 1)
	}
	return d
}

func (p *openScript) Start(x []float32) error {
	for i, v := range p.start {
		x[i] = float32(v)
	}
	return nil
}

func (p *openScript) Operator() problem.Operator[float32] { return p }

func widen(x []float32) (w []float64) {
	for _, v := range x {
		w = append(w, float64(v))
	}
	return w
}

func (p *openScript) Work(_ context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	w, s, b, random := widen(x), newScriptState(len(x), r.State), r.Budget, rand.New(rand.NewPCG(r.Seed, 3))
	if b.IsTainted {
		clear(s.momentum)
		if s.means[0] > 0 && s.measureSquares() > 4*s.means[0] {
			copy(s.squares, slices.Repeat(s.means[:1], len(x)))
		}
		s.means[1] = s.means[0]
	}
	if b.IsTainted || float64(b.Spent) >= *s.ending {
		clear(s.early)
		*s.earlySteps = 0
	}
	for i := range w {
		w[i] += s.early[i]
	}
	early := int(*s.earlySteps)
	own := max(1, r.Steps-early)
	faultyStep := -1
	if r.Client == p.FaultyClient && p.Gradient != 0 && int(b.Spent+b.Span) > p.FaultAt && (!p.hasFailed || p.IsFaultLasting) {
		p.hasFailed, faultyStep = true, random.IntN(own+r.Overlap)
	}
	for step := range own + r.Overlap {
		position := float64(b.Spent) + float64(b.Span)*(float64(step)+0.5)/float64(own+r.Overlap)
		factor := 1.0
		if step == faultyStep {
			factor = p.Gradient
		}
		p.takeStep(w, s, max(1, b.RateFactor)*p.findRate(position/float64(p.Steps)), factor, random)
		if step == own-1 {
			copy(s.early, w)
			s.means[0], s.means[1] = s.means[1], s.measureSquares()
		}
	}
	for i := range w {
		delta[i], s.early[i] = x[i]-float32(s.early[i]), w[i]-s.early[i]
	}
	*s.earlySteps, *s.ending = float64(r.Overlap), float64(p.findTimeline().FindBoundary(b.Spent))
	state, err := binary.Append(nil, binary.LittleEndian, s.all)
	metrics := problem.Metrics{{Name: problem.EndMetric, Value: float64(b.Spent + b.Span)}}
	metrics = append(metrics, problem.Metric{Name: problem.GradientRMSMetric, Value: math.Sqrt(s.means[1])})
	if p.FirstBatches > 0 {
		metrics = append(metrics, problem.Metric{Name: problem.FirstBatchesMetric, Value: p.FirstBatches})
	}
	return problem.Report{Unmeasured: true, Steps: early + own, Samples: early + own, State: state, Metrics: metrics}, err
}

func (p *openScript) Evaluate(_ context.Context, x []float32, _ problem.Each) (problem.Metrics, error) {
	return problem.Metrics{{Name: "val_loss", Value: p.measureLoss(widen(x))}}, nil
}

func (p *openScript) EvaluateClient(ctx context.Context, _ int, x []float32) (problem.Metrics, int, error) {
	metrics, err := p.Evaluate(ctx, x, nil)
	return metrics, 1, err
}
