package problem

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"reflect"
	"slices"
	"sync"

	"weir/internal/json"
	"weir/kind"
)

// Description is what a run has to know of its problem. An implementation of Problem may embed it.
type Description struct {
	Data    string   // what was read, in one line for people; may be empty
	Dim     int      // d, the number of parameters; may be 0 (kind none)
	Tensors []Tensor // of the model, in the order of their elements; none stands for one tensor x
	// Saved has the names of tensors in the model's file that are not their own. Those after the
	// first are the same tensor again, as a tied weight is.
	Saved   map[string][]string `json:",omitzero"`
	Samples []int               // by client: the amount of its data. Its share p_i is Samples[i] over the sum
	// Unweighted tells that nobody said how much data the clients have: Samples has 1 for each.
	Unweighted bool `json:",omitzero"`
	// Private tells that only a client's own worker knows its Samples: those of others are 0.
	Private  bool      `json:",omitzero"`
	Measures []Measure // that Evaluate returns, besides those that the problem's kind declares
	Optimum  []float64 // the only solution, if it is known
	// Preprocessing is saved with the model, for those who use it; nil if the problem has none.
	Preprocessing *Preprocessing `json:",omitzero"`
	Content       string         `json:",omitzero"` // digest of the data, for machines that have copies; empty if it was not taken
	Rounds        int            `json:"-"`         // that may be worked on at once on this machine; 0 is one for each core

	// StartDigest identifies what the problem has taken from problem.start besides the initial
	// model, which all machines must agree on; empty if nothing.
	StartDigest  string   `json:",omitzero"`
	StartLoaded  []string `json:"-"` // tensors of that file that the trainer has loaded itself
	StartMissing []string `json:"-"` // frozen tensors of the trainer that the file lacks

	Warnings []string `json:",omitzero"` // for the run's summary
}

// Preprocessing is what turns a sample into the model's input, and the output into a class.
type Preprocessing struct {
	Columns []string  `json:"columns,omitempty"` // of a table, in the order of the input
	Mean    []float64 `json:"mean,omitempty"`    // the input is (value - Mean) * Scale, by feature or the same for all
	Scale   []float64 `json:"scale,omitempty"`   // 0 for a column of equal values
	Classes []string  `json:"classes,omitempty"` // labels, in the order of the output
}

// Tensor is a tensor of a model, and its place in the vector of all parameters.
type Tensor struct {
	Name  string
	Shape []int
	At    int // index of the first element
	Role  Role
	// Axes says how the elements lie in the vector, if not in the order of Shape, whose last index
	// changes fastest.
	Axes []Axis `json:",omitzero"`
}

// Axis is one axis of a tensor: its length, and the distance of two neighbours in the vector. An
// entry of Shape may be the product of several.
type Axis struct{ Size, Stride int }

// Role is how a tensor takes part in a run.
type Role string

// Roles of tensors.
const (
	Param Role = ""     // trained: clients send compressed changes
	Mean  Role = "mean" // statistics, such as BatchNorm's: averaged as they are
)

// Describe implements Problem.
func (d *Description) Describe() *Description { return d }

// Source says for people what was read, and what nobody said of it.
func (d *Description) Source() string {
	if !d.Unweighted {
		return d.Data
	}
	return "the trainer does not say how much each client has, so all clients count the same"
}

// Clients is n, the number of clients.
func (d *Description) Clients() int { return len(d.Samples) }

// Ordinary returns a test of whether a client is known to have at most four times the median of the
// clients' data.
func (d *Description) Ordinary() func(client uint32) bool {
	if d.Private || len(d.Samples) == 0 {
		return func(uint32) bool { return false }
	}
	median := sync.OnceValue(func() int { return slices.Sorted(slices.Values(d.Samples))[(len(d.Samples)-1)/2] })
	return func(client uint32) bool { return d.Samples[client] <= 4*median() }
}

// Size is the number of elements.
func (t *Tensor) Size() int {
	size := 1
	for _, n := range t.Shape {
		if n < 0 || n > 0 && size > math.MaxInt32/n {
			return -1 // no model has it
		}
		size *= n
	}
	return size
}

// inside reports whether the axes have as many elements as the tensor, all inside it.
func (t *Tensor) inside() bool {
	n, last := 1, 0
	for _, a := range t.Axes {
		if a.Size < 1 || a.Stride < 1 || n > t.Size()/a.Size || a.Stride > t.Size() {
			return false
		}
		n *= a.Size
		last += (a.Size - 1) * a.Stride
	}
	return t.Axes == nil || n == t.Size() && last < n
}

// Elements returns the elements of a tensor of x in the order of its shape.
func Elements[T Float](t *Tensor, x []T) []T {
	x = x[t.At : t.At+t.Size()]
	if t.Axes == nil {
		return x
	}
	all := make([]T, 0, len(x))
	places(0, t.Axes, func(at int) { all = append(all, x[at]) })
	return all
}

// SetElements gives a tensor of x the elements of all, which are in the order of its shape.
func SetElements[T Float](t *Tensor, x, all []T) {
	x = x[t.At : t.At+t.Size()]
	if t.Axes == nil {
		copy(x, all)
		return
	}
	places(0, t.Axes, func(at int) { x[at], all = all[0], all[1:] })
}

// places calls visit with the place of each element in the vector, in the order of the shape.
func places(at int, axes []Axis, visit func(at int)) {
	if len(axes) == 0 {
		visit(at)
		return
	}
	for i := range axes[0].Size {
		places(at+i*axes[0].Stride, axes[1:], visit)
	}
}

// Check returns the first fault of a description that comes from another process.
func (d *Description) Check() error {
	if d.Dim < 0 || d.Dim > math.MaxInt32 {
		return fmt.Errorf("%d parameters: must be 0 to %d", d.Dim, math.MaxInt32)
	}
	end, means, names, saved := 0, false, map[string]bool{}, map[string]bool{}
	for _, t := range d.Tensors {
		size := t.Size()
		switch {
		case t.Name == "" || names[t.Name]:
			return fmt.Errorf("two tensors are called %q: each needs a name of its own", t.Name)
		case t.Role != Param && t.Role != Mean:
			return fmt.Errorf("tensor %s: role %q: must be param or mean", t.Name, t.Role)
		case size < 0 || t.At < end || t.At > d.Dim-size:
			return fmt.Errorf("tensor %s, of shape %v at %d, does not fit between its neighbours in a vector of %d", t.Name,
				t.Shape, t.At, d.Dim)
		case !t.inside():
			return fmt.Errorf("tensor %s, of shape %v, has the axes %v, which lead out of it", t.Name, t.Shape, t.Axes)
		}
		if means = means || t.Role == Mean; means && t.Role != Mean {
			return fmt.Errorf("tensor %s is trained, and follows statistics: those must be last", t.Name)
		}
		names[t.Name], end = true, t.At+size
		for _, name := range d.SavedAs(t.Name) {
			if name == "" || saved[name] {
				return fmt.Errorf("two tensors are saved as %q: each needs a name of its own", name)
			}
			saved[name] = true
		}
	}
	for i, n := range d.Samples {
		if n < 1 && !(d.Private && n == 0) {
			return fmt.Errorf("client %d has %d samples: must be at least 1", i, n)
		}
	}
	if n := len(d.Optimum); n > 0 && n != d.Dim {
		return fmt.Errorf("the optimum has %d numbers: must be %d", n, d.Dim)
	}
	return nil
}

// SavedAs returns the names of a tensor in the model's file, at least one.
func (d *Description) SavedAs(tensor string) []string {
	if names := d.Saved[tensor]; len(names) > 0 {
		return names
	}
	return []string{tensor}
}

// Means is the number of elements at the end of the vector that hold statistics.
func (d *Description) Means() int {
	if d != nil {
		for _, t := range d.Tensors {
			if t.Role == Mean {
				return d.Dim - t.At
			}
		}
	}
	return 0
}

// MeasureNames lists what the problem declares to measure, for people.
func (d *Description) MeasureNames() string {
	names := make([]string, len(d.Measures))
	for i, m := range d.Measures {
		names[i] = m.Name
	}
	return kind.Or(names)
}

// Digest identifies the description, but for the line for people. That of the data's content comes
// last: the digest of a run that began without one is a prefix.
func (d *Description) Digest() string {
	shared := *d
	shared.Data, shared.Content, shared.Warnings = "", "", nil
	shared.Unweighted = false // equal weights are the same problem, whether somebody said so or not
	shared.Saved = nil        // names are for people's programs, not for the run
	if d.Private {
		shared.Samples = nil
	}
	return shared.sum() + d.Content
}

// FirstDigest is the Digest of commit a58a892, which includes the line for people.
func (d *Description) FirstDigest() string {
	known := *d
	known.Unweighted, known.Private, known.Content = false, false, ""
	known.Saved, known.Warnings = nil, nil
	return known.sum()
}

func (d *Description) sum() string {
	text, err := json.Marshal(d)
	if err != nil {
		panic(err) // it has nothing that JSON lacks
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// Difference says how a process's description of a problem differs from the run's, or is empty.
func (d *Description) Difference(run *Description) string {
	if d.StartDigest != run.StartDigest {
		return "its problem.start is missing or differs from the run's: copy the run's file to this machine"
	}
	for i := range min(len(d.Tensors), len(run.Tensors)) {
		a, b := &d.Tensors[i], &run.Tensors[i]
		if a.Name != b.Name || !slices.Equal(a.Shape, b.Shape) || a.At != b.At || a.Role != b.Role {
			return fmt.Sprintf("tensor %d is %s %v, and %s %v in the run", i+1, a.Name, a.Shape, b.Name, b.Shape)
		}
	}
	if len(d.Tensors) != len(run.Tensors) || d.Dim != run.Dim {
		return fmt.Sprintf("its model has %d parameters in %d tensors, and %d in %d in the run", d.Dim, len(d.Tensors),
			run.Dim, len(run.Tensors))
	}
	private := d.Private && run.Private
	for i := range min(len(d.Samples), len(run.Samples)) {
		if a, b := d.Samples[i], run.Samples[i]; a != b && !private {
			return fmt.Sprintf("client %d holds %d samples there, and %d in the run: are the data sets the same?", i, a, b)
		}
	}
	if d.Content != run.Content && d.Content != "" && run.Content != "" {
		return "its data has other rows, labels or another order than that of the run: copy the run's files to this machine"
	}
	if d.Data != run.Data {
		return fmt.Sprintf("its data is %s; that of the run is %s", d.Data, run.Data)
	}
	if !reflect.DeepEqual(d.Preprocessing, run.Preprocessing) {
		return "its data has other values or labels than that of the run"
	}
	if !private && !slices.Equal(d.Samples, run.Samples) || !slices.Equal(d.Measures, run.Measures) {
		return "it has other clients or metrics"
	}
	return ""
}
