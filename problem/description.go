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

// Description holds a problem's metadata: model layout, client sample counts and metrics. An
// implementation of Problem may embed it.
type Description struct {
	Data    string   // one-line summary of the data set, for display; may be empty
	Dim     int      // d, the number of parameters; may be 0 (kind none)
	Tensors []Tensor // model tensors in vector order; empty means a single tensor named x
	// Saved maps a tensor to its names in the model file, if these differ from its own name. Names
	// after the first are aliases of the same tensor, as with tied weights.
	Saved map[string][]string `json:",omitzero"`
	// Order lists the tensors in the model's own order, if statistics had to move to the end of the vector.
	Order []string `json:",omitzero"`
	// HFConfig is the text of config.json if the saved model is a whole Hugging Face model.
	HFConfig string `json:",omitzero"`
	// Unsaved is a JSON object for the metadata of model files, by which a loader checks the tensors that they lack.
	Unsaved string `json:",omitzero"`
	Samples []int  // sample count per client; the client's weight p_i is Samples[i] over the sum
	// Unweighted is true if the clients' sample counts are unknown; Samples is then 1 for each.
	Unweighted bool `json:",omitzero"`
	// Private is true if only a client's own worker knows its sample count; the entries of other
	// clients in Samples are 0.
	Private bool `json:",omitzero"`
	// SizedLater is true if clients state their sample counts only with their reports
	// (Report.Size); Samples is then 1 for each.
	SizedLater bool `json:",omitzero"`
	// Schema says how sites encode their own tables; nil for other problems.
	Schema   *Schema   `json:",omitzero"`
	Measures []Measure // metrics that Evaluate returns in addition to those declared by the problem's kind
	Optimum  []float64 // the unique solution, if it is known
	// Preprocessing is saved with the model for use at inference; nil if the problem has none.
	Preprocessing *Preprocessing `json:",omitzero"`
	Content       string         `json:",omitzero"` // digest of the data, to compare copies across machines; empty if not computed
	Rounds        int            `json:"-"`         // maximum concurrent rounds on this machine; 0 means one per core

	// StartDigest identifies what the problem loaded from problem.start besides the initial model.
	// All machines must agree on this digest. It is empty if nothing else was loaded.
	StartDigest  string   `json:",omitzero"`
	StartLoaded  []string `json:"-"` // tensors in the problem.start file that the trainer loaded itself
	StartMissing []string `json:"-"` // frozen tensors of the trainer that the file lacks

	// OpenMetrics is true if evaluations may also return metrics that Measures lacks. Measures may
	// then differ between machines.
	OpenMetrics bool `json:",omitzero"`
	// HasLooseDirections follows from the run's semantics version: see WithLooseDirections.
	HasLooseDirections bool `json:"-"`
	// FrozenDigest is only in descriptions that releases up to 0.9.0 have stored. DataSample has taken its place.
	FrozenDigest string `json:",omitzero"`
	// CanOverlap is true if the run has Local.HasAutoOverlap, and the problem follows Round.Overlap.
	CanOverlap bool `json:",omitzero"`
	// Timeline is that of a script that calls weir.prepare, or nil.
	Timeline *Timeline `json:",omitzero"`
	// DataSample is that of a program, or nil.
	DataSample *DataSample `json:",omitzero"`
	// WantsFinalModel is true if the problem's programs get the run's result: see Finish.
	WantsFinalModel bool `json:"-"`

	Warnings []string `json:",omitzero"` // for the run's summary
	// Choices are the settings that the problem has guessed from its data or its machine.
	Choices []kind.ResolvedSetting `json:",omitzero"`
	// Partition says how the data set was divided among the clients, for display; it may be empty.
	Partition string `json:",omitzero"`
	// CodeDigest identifies the source files of the worker that has described a cluster's problem.
	CodeDigest string `json:",omitzero"`
	// ClientNames has the site or user that each client stands for, if the data set names them.
	ClientNames []string `json:",omitzero"`
}

// Preprocessing describes how to convert a sample to a model input, and an output to a class or
// a number.
type Preprocessing struct {
	Columns []string  `json:"columns,omitempty"` // table column names, in input order
	Mean    []float64 `json:"mean,omitempty"`    // input = (value - Mean) * Scale; one entry per feature, or one for all
	Scale   []float64 `json:"scale,omitempty"`   // 0 for a constant column
	Classes []string  `json:"classes,omitempty"` // class labels, in output order
	Target  *Target   `json:"target,omitempty"`  // for regression, in place of Classes
}

// Target describes the target of a regression: target = output/Scale + Mean.
type Target struct {
	Column string  `json:"column"`
	Mean   float64 `json:"mean"`
	Scale  float64 `json:"scale"`
}

// Tensor describes a model tensor and its position in the flat parameter vector.
type Tensor struct {
	Name  string
	Shape []int
	At    int // index of the first element
	Role  Role
	// Axes gives the tensor's strided layout in the vector. It is nil for the row-major order of
	// Shape.
	Axes []Axis `json:",omitzero"`
}

// Axis is one axis of a strided tensor: its length, and the distance between consecutive elements
// in the vector. An entry of Shape may be the product of several axes.
type Axis struct{ Size, Stride int }

// Role distinguishes trainable parameters from running statistics.
type Role string

// Roles of tensors.
const (
	Param Role = ""     // trainable parameters: clients send compressed deltas
	Mean  Role = "mean" // running statistics, such as BatchNorm's: their values are averaged
)

// Describe implements Problem.
func (d *Description) Describe() *Description { return d }

// Source returns the data summary for display, or a note that the sample counts are unknown.
func (d *Description) Source() string {
	if !d.Unweighted {
		return d.Data
	}
	return "the trainer reports no sample counts, so all clients are weighted equally"
}

// Clients is n, the number of clients.
func (d *Description) Clients() int { return len(d.Samples) }

// Ordinary returns a predicate that reports whether a client is known to have at most four times
// the median sample count, and so is no outlier in size.
func (d *Description) Ordinary() func(client uint32) bool {
	if d.Private || d.SizedLater || len(d.Samples) == 0 {
		return func(uint32) bool { return false }
	}
	median := sync.OnceValue(func() int { return slices.Sorted(slices.Values(d.Samples))[(len(d.Samples)-1)/2] })
	return func(client uint32) bool { return d.Samples[client] <= 4*median() }
}

// Size returns the number of elements, or -1 if the shape is invalid.
func (t *Tensor) Size() int {
	size := 1
	for _, n := range t.Shape {
		if n < 0 || n > 0 && size > math.MaxInt32/n {
			return -1 // negative dimension, or overflow
		}
		size *= n
	}
	return size
}

// hasValidAxes reports whether the axes span as many elements as the tensor has, all in bounds.
func (t *Tensor) hasValidAxes() bool {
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

// Elements returns the elements of tensor t in the vector x, in row-major order.
func Elements[T Float](t *Tensor, x []T) []T {
	x = x[t.At : t.At+t.Size()]
	if t.Axes == nil {
		return x
	}
	all := make([]T, 0, len(x))
	forEachElementOffset(0, t.Axes, func(at int) { all = append(all, x[at]) })
	return all
}

// SetElements copies all, which is in row-major order, into tensor t of the vector x.
func SetElements[T Float](t *Tensor, x, all []T) {
	x = x[t.At : t.At+t.Size()]
	if t.Axes == nil {
		copy(x, all)
		return
	}
	forEachElementOffset(0, t.Axes, func(at int) { x[at], all = all[0], all[1:] })
}

// forEachElementOffset calls visit with the vector offset of each element, in row-major order.
func forEachElementOffset(at int, axes []Axis, visit func(at int)) {
	if len(axes) == 0 {
		visit(at)
		return
	}
	for i := range axes[0].Size {
		forEachElementOffset(at+i*axes[0].Stride, axes[1:], visit)
	}
}

// maxMetadataBytes leaves room for the tensors in the message that carries a description.
const maxMetadataBytes = 256 << 10

func isValidMetadata(text string) bool {
	return text == "" || len(text) <= maxMetadataBytes && json.Unmarshal([]byte(text), new(map[string]any)) == nil
}

// Check validates a description received from another process, and returns the first error.
func (d *Description) Check() error {
	if d.Dim < 0 || d.Dim > math.MaxInt32 {
		return fmt.Errorf("the model has %d parameters: must be 0 to %d", d.Dim, math.MaxInt32)
	}
	if !isValidMetadata(d.HFConfig) {
		return fmt.Errorf("the model's Hugging Face config must be a JSON object of at most %d bytes", maxMetadataBytes)
	}
	if !isValidMetadata(d.Unsaved) {
		return fmt.Errorf("the field unsaved must be a JSON object of at most %d bytes", maxMetadataBytes)
	}
	end, inStatistics, names, saved := 0, false, map[string]bool{}, map[string]bool{}
	for _, t := range d.Tensors {
		size := t.Size()
		switch {
		case t.Name == "" || names[t.Name]:
			return fmt.Errorf("tensor name %q is empty or duplicate: names must be unique", t.Name)
		case t.Role != Param && t.Role != Mean:
			return fmt.Errorf("tensor %s: role %q: must be param or mean", t.Name, t.Role)
		case size < 0 || t.At < end || t.At > d.Dim-size:
			return fmt.Errorf("tensor %s (shape %v, offset %d) overlaps another tensor or lies outside the %d parameters", t.Name,
				t.Shape, t.At, d.Dim)
		case !t.hasValidAxes():
			return fmt.Errorf("tensor %s (shape %v): axes %v do not match the shape, or are out of bounds", t.Name, t.Shape, t.Axes)
		}
		if inStatistics = inStatistics || t.Role == Mean; inStatistics && t.Role != Mean {
			return fmt.Errorf("trainable tensor %s follows running statistics: statistics must come last", t.Name)
		}
		names[t.Name], end = true, t.At+size
		for _, name := range d.SavedAs(t.Name) {
			if name == "" || saved[name] {
				return fmt.Errorf("saved tensor name %q is empty or duplicate: names must be unique", name)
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
		return fmt.Errorf("the optimum has %d elements: must have %d, one per parameter", n, d.Dim)
	}
	return d.Timeline.Check()
}

// SavedAs returns a tensor's names in the model file. There is at least one.
func (d *Description) SavedAs(tensor string) []string {
	if names := d.Saved[tensor]; len(names) > 0 {
		return names
	}
	return []string{tensor}
}

// Means returns the number of running-statistics elements at the end of the vector.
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

// MeasureNames lists the names of the problem's declared metrics, for use in messages.
func (d *Description) MeasureNames() string {
	names := make([]string, len(d.Measures))
	for i, m := range d.Measures {
		names[i] = m.Name
	}
	return kind.Or(names)
}

// Digest returns a hash of the description, excluding display-only fields. The digest of the data
// is appended last, so the digest of a run that began without a data digest is a prefix.
func (d *Description) Digest() string {
	shared := *d
	shared.Data, shared.Content, shared.Warnings, shared.Choices = "", "", nil, nil
	shared.Unweighted = false                                             // equal weights are the same problem, whether declared or assumed
	shared.Saved, shared.Order, shared.HFConfig = nil, nil, ""            // the form of the model file does not affect training
	shared.Partition, shared.ClientNames, shared.CodeDigest = "", nil, "" // sites may have programs of their own
	shared.FrozenDigest, shared.OpenMetrics, shared.HasLooseDirections, shared.DataSample = "", false, false, nil
	shared.Unsaved = "" // it differs with the precision of the frozen tensors
	if d.OpenMetrics {
		shared.Measures = nil
	}
	if d.Private {
		shared.Samples = nil
	}
	return shared.hashJSON() + d.Content
}

func (d *Description) hashJSON() string {
	text, err := json.Marshal(d)
	if err != nil {
		panic(err) // every field can be encoded as JSON
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// Difference explains how d differs from the run's description. It returns "" if they match.
func (d *Description) Difference(run *Description) string {
	if d.StartDigest != run.StartDigest {
		return "the problem.start file is missing or differs from the run's: copy the run's file to this machine"
	}
	for i := range min(len(d.Tensors), len(run.Tensors)) {
		a, b := &d.Tensors[i], &run.Tensors[i]
		if a.Name != b.Name || !slices.Equal(a.Shape, b.Shape) || a.At != b.At || a.Role != b.Role {
			return fmt.Sprintf("tensor %d is %s %v, and %s %v in the run", i+1, a.Name, a.Shape, b.Name, b.Shape)
		}
	}
	if len(d.Tensors) != len(run.Tensors) || d.Dim != run.Dim {
		return fmt.Sprintf("the local model has %d parameters in %d tensors, but the run's has %d in %d", d.Dim, len(d.Tensors),
			run.Dim, len(run.Tensors))
	}
	if why := d.Timeline.describeDifference(run.Timeline); why != "" {
		return why
	}
	private := d.Private && run.Private
	for i := range min(len(d.Samples), len(run.Samples)) {
		if a, b := d.Samples[i], run.Samples[i]; a != b && !private {
			return fmt.Sprintf("client %d has %d samples locally, but %d in the run: check that the data sets are the same", i, a, b)
		}
	}
	if d.Content != run.Content && d.Content != "" && run.Content != "" {
		return "the local data differs from the run's in rows, labels or order: copy the run's files to this machine"
	}
	if d.Data != run.Data {
		return fmt.Sprintf("the local data is %s; the run's data is %s", d.Data, run.Data)
	}
	if !reflect.DeepEqual(d.Preprocessing, run.Preprocessing) {
		return "the local data differs from the run's in feature statistics, columns or class labels"
	}
	if d.CanOverlap != run.CanOverlap {
		return "only some of the trainers follow local.overlap: auto: use the same script and the same package weir on all machines"
	}
	hasSameClients := d.SizedLater == run.SizedLater && (private || slices.Equal(d.Samples, run.Samples))
	hasSameMetrics := d.OpenMetrics && run.OpenMetrics || slices.Equal(d.Measures, run.Measures)
	if !hasSameClients || !hasSameMetrics {
		return "the local clients or declared metrics differ from the run's"
	}
	return ""
}
