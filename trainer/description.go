package trainer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"weir/internal/json"
	"weir/problem"
	"weir/vec"
)

// maxModelDimension is the maximum number of model parameters.
const maxModelDimension = math.MaxInt32

// modelDescription is a program's description of the model that it trains.
type modelDescription struct {
	Float   int                 `json:"float"` // bits per number: 32 or 64
	Dim     int                 `json:"dim"`
	Tensors []tensor            `json:"tensors"`
	Saved   map[string][]string `json:"saved"` // each tensor's names in the saved model file
	Order   []string            `json:"order"` // see problem.Description
	// HFConfig is the text of config.json if the saved model is a whole Hugging Face model.
	HFConfig string       `json:"hf_config"`
	Unsaved  string       `json:"unsaved"` // see problem.Description
	Samples  sampleCounts `json:"samples"`
	Own      int          `json:"own"` // samples of an isolated process's own client; replaces Samples
	// SizedLater is set if the program states a client's size only in its responses to work.
	SizedLater bool `json:"sized_later"`
	// Validates says whether the program answers validate; nil if the program does not say.
	Validates *bool `json:"validates"`
	// Overlaps is set if the program implements local.overlap.
	Overlaps bool `json:"overlaps"`
	// FollowsOverlap is set if the program implements local.overlap: auto.
	FollowsOverlap bool `json:"follows_overlap"`
	// StartsOver is set if a new process begins at the program's first step.
	StartsOver bool `json:"starts_over"`
	// Unweighted is set if the clients' data sizes are unknown. Every client then counts as 1.
	Unweighted bool          `json:"unweighted"`
	Metrics    []metricSpec  `json:"metrics"`
	Start      warmStartInfo `json:"start"`
	// OpenMetrics and Finishes are OpenMetrics and WantsFinalModel of problem.Description.
	OpenMetrics bool `json:"open_metrics"`
	Finishes    bool `json:"finishes"`
	// FrozenSample is problem.DataSample.Frozen.
	FrozenSample map[string][]float64 `json:"frozen_sample"`
	// Privacy repeats that field of welcome if the program will follow the privacy plan.
	Privacy string `json:"privacy"`
	// Functions lists the user's functions that the program serves: combine and select.
	Functions []string `json:"functions"`
	// Timeline is set by a script that calls weir.prepare.
	Timeline *timelineDescription `json:"timeline"`
}

// timelineDescription has the timeline, which must be the same in all processes, and a sample of the data, which must be nearly so.
type timelineDescription struct {
	problem.Timeline
	DataSample map[string][]float64 `json:"data_sample"`
}

// warmStartInfo says what a program has loaded from problem.start, besides the federated tensors.
type warmStartInfo struct {
	Loaded  []string `json:"loaded"`
	Missing []string `json:"missing"` // frozen parameters that the file lacks
	Digest  string   `json:"digest"`  // digest of the loaded values
}

// tensor is a problem.Tensor with the protocol's field names.
type tensor struct {
	Name  string       `json:"name"`
	Shape []int        `json:"shape"`
	At    int          `json:"at"`
	Role  problem.Role `json:"role"`
}

type metricSpec struct {
	Name    string `json:"name"`
	Larger  bool   `json:"larger"`
	Neutral bool   `json:"neutral"`
}

// Model is the model layout that weir sends to a program that aggregates updates.
type Model struct {
	Float   int      `json:"float"` // bits per number: 32 or 64
	Dim     int      `json:"dim"`
	Tensors []tensor `json:"tensors"`
}

// ModelOf returns the model layout of a problem. A problem without tensors gets a single flat one.
func ModelOf[T vec.Float](p *problem.Description) *Model {
	m := &Model{Float: 8 * vec.Size[T](), Dim: p.Dim}
	for _, t := range p.Tensors {
		m.Tensors = append(m.Tensors, tensor{t.Name, t.Shape, t.At, cmp.Or(t.Role, "param")})
	}
	if len(m.Tensors) == 0 {
		m.Tensors = []tensor{{"x", []int{m.Dim}, 0, "param"}}
	}
	return m
}

// withoutStatistics returns the trained part of the model.
func (m *Model) withoutStatistics() *Model {
	i := slices.IndexFunc(m.Tensors, func(t tensor) bool { return t.Role == problem.Mean })
	if i < 0 {
		return m
	}
	return &Model{Float: m.Float, Dim: m.Tensors[i].At, Tensors: m.Tensors[:i]}
}

// sampleCounts holds the number of samples of each client. A program may send one number for all.
type sampleCounts []int

// UnmarshalJSON reads a number or a list.
func (s *sampleCounts) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] != '[' {
		var all int
		err := json.Unmarshal(b, &all)
		*s = sampleCounts{all}
		return err
	}
	return json.Unmarshal(b, (*[]int)(s))
}

// toProblemDescription validates the description, and converts it for the rest of weir.
// hosted is RunInfo.Hosted.
func (d *modelDescription) toProblemDescription(clients int, hosted ...uint32) (*problem.Description, error) {
	if d.Float != 32 && d.Float != 64 {
		return nil, fmt.Errorf("float is %d: must be 32 or 64", d.Float)
	}
	if d.Dim < 1 || d.Dim > maxModelDimension {
		return nil, fmt.Errorf("dim is %d: must be between 1 and %d", d.Dim, maxModelDimension)
	}
	if len(d.Tensors) == 0 {
		return nil, errors.New("it has no tensors")
	}
	p := &problem.Description{Dim: d.Dim, Samples: d.Samples, Saved: d.Saved, Order: d.Order, HFConfig: d.HFConfig, Unsaved: d.Unsaved}
	p.StartLoaded, p.StartMissing, p.StartDigest = d.Start.Loaded, d.Start.Missing, d.Start.Digest
	p.OpenMetrics, p.WantsFinalModel = d.OpenMetrics, d.Finishes
	if d.Timeline != nil {
		p.Timeline = &d.Timeline.Timeline
	}
	switch {
	case d.Own < 0:
		return nil, fmt.Errorf("own is %d: the number of samples must be at least 1", d.Own)
	case d.SizedLater:
		p.SizedLater, p.Samples = true, slices.Repeat([]int{1}, clients)
	case d.Own > 0: // the pool collects the sizes from each client's process
		p.Private, p.Samples = true, make([]int, clients)
	case d.Unweighted || len(d.Samples) == 0:
		p.Unweighted, p.Samples = true, slices.Repeat([]int{1}, clients)
	case len(d.Samples) == 1:
		p.Samples = slices.Repeat(p.Samples, clients)
	}
	if len(p.Samples) != clients {
		return nil, fmt.Errorf("samples has %d entries for %d clients (clients.count)", len(p.Samples), clients)
	}
	if len(hosted) > 0 && !p.Private && !p.Unweighted && !p.SizedLater {
		if err := keepHostedDatasetSizes(p, hosted); err != nil {
			return nil, err
		}
	}
	for _, t := range d.Tensors {
		if t.Role == "param" {
			t.Role = problem.Param
		}
		p.Tensors = append(p.Tensors, problem.Tensor{Name: t.Name, Shape: t.Shape, At: t.At, Role: t.Role})
	}
	for _, m := range d.Metrics {
		isDuplicate := slices.ContainsFunc(p.Measures, func(other problem.Measure) bool { return other.Name == m.Name })
		if isDuplicate || !problem.MetricName.MatchString(m.Name) {
			return nil, fmt.Errorf("metric %q: its name must be unique, and consist of letters, digits and _", m.Name)
		}
		if m.Neutral && len(p.Measures) == 0 {
			return nil, fmt.Errorf("metric %s: the first metric ranks the run's models, so it cannot be neutral: declare it as up or down", m.Name)
		}
		p.Measures = append(p.Measures, problem.Measure{Name: m.Name, Larger: m.Larger, Neutral: m.Neutral, Range: "(,)"})
	}
	return p, p.Check()
}

// keepHostedDatasetSizes makes p private, since its program knows only the sizes of the hosted
// clients.
func keepHostedDatasetSizes(p *problem.Description, hosted []uint32) error {
	own := make([]int, len(p.Samples))
	for _, client := range hosted {
		if int(client) >= len(own) {
			continue // the worker reports its invalid list of clients
		}
		if own[client] = p.Samples[client]; own[client] < 1 {
			return fmt.Errorf("client %d has %d samples: must be at least 1", client, own[client])
		}
	}
	p.Private, p.Samples = true, own
	return nil
}

// describeElement names the tensor and position of element i of the parameter vector.
func describeElement(p *problem.Description, i int) string {
	for _, t := range p.Tensors {
		if i >= t.At && i < t.At+t.Size() {
			return fmt.Sprintf("tensor %s, element %d", t.Name, i-t.At)
		}
	}
	return fmt.Sprintf("element %d, between tensors", i)
}
