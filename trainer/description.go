package trainer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"weir/internal/json"
	"weir/problem"
	"weir/vec"
)

// maxDim is the largest number of parameters.
const maxDim = 1 << 28

// description is what a program says of the model that it trains.
type description struct {
	Float   int                 `json:"float"` // bits
	Dim     int                 `json:"dim"`
	Tensors []tensor            `json:"tensors"`
	Saved   map[string][]string `json:"saved"` // names in the model's file, by tensor
	Samples samples             `json:"samples"`
	Own     int                 `json:"own"` // samples of the client that an isolated process is for; instead of Samples
	// Unweighted tells that nobody said how much data the clients have. Samples is 1 for all.
	Unweighted bool     `json:"unweighted"`
	Metrics    []metric `json:"metrics"`
	Start      startUse `json:"start"`
}

// startUse says what a program has taken from problem.start, besides the tensors that travel.
type startUse struct {
	Loaded  []string `json:"loaded"`
	Missing []string `json:"missing"` // frozen parameters that the file lacks
	Digest  string   `json:"digest"`  // of the loaded values
}

// tensor is a problem.Tensor with the protocol's names.
type tensor struct {
	Name  string       `json:"name"`
	Shape []int        `json:"shape"`
	At    int          `json:"at"`
	Role  problem.Role `json:"role"`
}

type metric struct {
	Name    string `json:"name"`
	Larger  bool   `json:"larger"`
	Neutral bool   `json:"neutral"`
}

// Model is the part of a description that weir tells a program which combines updates.
type Model struct {
	Float   int      `json:"float"` // bits
	Dim     int      `json:"dim"`
	Tensors []tensor `json:"tensors"`
}

// ModelOf returns the tensors of a problem. A problem without tensors has one.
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

// samples has the number of samples of each client. A program may write one number for all.
type samples []int

// UnmarshalJSON reads a number or a list.
func (s *samples) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] != '[' {
		var all int
		err := json.Unmarshal(b, &all)
		*s = samples{all}
		return err
	}
	return json.Unmarshal(b, (*[]int)(s))
}

// problem returns the description as runs know it, or what is wrong with it.
func (d *description) problem(clients int) (*problem.Description, error) {
	if d.Float != 32 && d.Float != 64 {
		return nil, fmt.Errorf("float is %d: must be 32 or 64", d.Float)
	}
	if d.Dim < 1 || d.Dim > maxDim {
		return nil, fmt.Errorf("dim is %d: must be between 1 and %d", d.Dim, maxDim)
	}
	if len(d.Tensors) == 0 {
		return nil, errors.New("it has no tensors")
	}
	p := &problem.Description{Dim: d.Dim, Samples: d.Samples, Saved: d.Saved}
	p.StartLoaded, p.StartMissing, p.StartDigest = d.Start.Loaded, d.Start.Missing, d.Start.Digest
	switch {
	case d.Own < 0:
		return nil, fmt.Errorf("own is %d samples: must be at least 1", d.Own)
	case d.Own > 0: // the pool collects them
		p.Private, p.Samples = true, make([]int, clients)
	case d.Unweighted || len(d.Samples) == 0:
		p.Unweighted, p.Samples = true, slices.Repeat([]int{1}, clients)
	case len(d.Samples) == 1:
		p.Samples = slices.Repeat(p.Samples, clients)
	}
	if len(p.Samples) != clients {
		return nil, fmt.Errorf("samples has %d entries for %d clients (clients.count)", len(p.Samples), clients)
	}
	for _, t := range d.Tensors {
		if t.Role == "param" {
			t.Role = problem.Param
		}
		p.Tensors = append(p.Tensors, problem.Tensor{Name: t.Name, Shape: t.Shape, At: t.At, Role: t.Role})
	}
	for _, m := range d.Metrics {
		again := slices.ContainsFunc(p.Measures, func(other problem.Measure) bool { return other.Name == m.Name })
		if again || !problem.MetricName.MatchString(m.Name) {
			return nil, fmt.Errorf("metric %q: its name must be unique, of letters, digits and _", m.Name)
		}
		if m.Neutral && len(p.Measures) == 0 {
			return nil, fmt.Errorf("metric %s: the first one judges the run, so it must be better up or down", m.Name)
		}
		p.Measures = append(p.Measures, problem.Measure{Name: m.Name, Larger: m.Larger, Neutral: m.Neutral, Range: "(,)"})
	}
	return p, p.Check()
}

// at names element i of a vector.
func at(p *problem.Description, i int) string {
	for _, t := range p.Tensors {
		if i >= t.At && i < t.At+t.Size() {
			return fmt.Sprintf("tensor %s, element %d", t.Name, i-t.At)
		}
	}
	return fmt.Sprintf("element %d, between tensors", i)
}
