package record

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/problem"
	"weir/vec"
)

// The safetensors format (github.com/huggingface/safetensors): the length of the header in eight
// bytes, the header in JSON, then the numbers, all little-endian, without gaps.

// maxHeader bounds the header of a model that is read, in bytes.
const maxHeader = 16 << 20

// Model is a run's final model.
type Model struct {
	Tensors []problem.Tensor // none stands for one tensor x
	X32     []float32        // in float32
	X64     []float64        // or in float64

	Saved         map[string][]string    // as in problem.Description
	Preprocessing *problem.Preprocessing // nil if there is none to tell

	// States are the clients' states that Keep saves beside the model; nil if there are none.
	States States
}

// tensor is a tensor in the header.
type tensor struct {
	DType   string   `json:"dtype"` // F32, F64
	Shape   []int    `json:"shape"`
	Offsets [2]int64 `json:"data_offsets"` // from the end of the header
}

const (
	metadata = "__metadata__" // a name in the header that is no tensor
	unnamed  = "x"            // the tensor of a model without names
)

// len is the number of parameters.
func (m *Model) len() int { return max(len(m.X32), len(m.X64)) }

// tensors returns the tensors, also of a model without names.
func (m *Model) tensors() []problem.Tensor {
	if len(m.Tensors) > 0 {
		return m.Tensors
	}
	return []problem.Tensor{{Name: unnamed, Shape: []int{m.len()}}}
}

// write writes the final model's file.
func (m *Model) write(path, digest string) error {
	return m.save(path, atomicfile.Write, map[string]string{"model_digest": digest})
}

// save writes the model to a file by way of write. More is added to its metadata.
func (m *Model) save(path string, write func(string, func(io.Writer) error) error, more map[string]string) error {
	about := map[string]string{"format": "pt", "written_by": "weir"} // transformers asks for pt
	maps.Copy(about, more)
	if m.Preprocessing != nil {
		text, err := json.Marshal(m.Preprocessing)
		if err != nil {
			return err
		}
		about["preprocessing"] = string(text)
	}
	head, tied := map[string]any{}, map[string]string{}
	dtype, width := "F32", int64(4)
	if m.X64 != nil {
		dtype, width = "F64", 8
	}
	at := int64(0)
	for _, t := range m.tensors() {
		end := at + int64(t.Size())*width
		names := (&problem.Description{Saved: m.Saved}).SavedAs(t.Name)
		head[names[0]] = tensor{dtype, t.Shape, [2]int64{at, end}}
		for _, again := range names[1:] { // the format has no two tensors in one place
			tied[again] = names[0]
		}
		at = end
	}
	if len(tied) > 0 {
		text, err := json.Marshal(tied)
		if err != nil {
			return err
		}
		about["tied"] = string(text)
	}
	head[metadata] = about
	header, err := json.Marshal(head)
	if err != nil {
		return err
	}
	for len(header)%8 != 0 { // so that the numbers are aligned
		header = append(header, ' ')
	}
	return write(path, func(w io.Writer) error {
		start := binary.LittleEndian.AppendUint64(nil, uint64(len(header)))
		if _, err := w.Write(append(start, header...)); err != nil {
			return err
		}
		for _, t := range m.tensors() {
			var err error
			if m.X64 != nil {
				err = writeVector(w, problem.Elements(&t, m.X64))
			} else {
				err = writeVector(w, problem.Elements(&t, m.X32))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// ReadModel reads the model of the run in dir. Its tensors follow each other without gaps.
func ReadModel(dir string) (Model, error) {
	path := filepath.Join(dir, modelFile)
	f, err := os.Open(path)
	if err != nil {
		return Model{}, fmt.Errorf("reading the model: %w", err)
	}
	defer f.Close()
	m, err := readModel(f)
	if err != nil {
		return Model{}, fmt.Errorf("reading the model: %s: %w", path, err)
	}
	return m, nil
}

func readModel(f *os.File) (Model, error) {
	info, err := f.Stat()
	if err != nil {
		return Model{}, err
	}
	all, dtype, err := readHeader(f, info.Size())
	if err != nil {
		return Model{}, err
	}
	m := Model{Tensors: all}
	dim := int64(0)
	for _, t := range all {
		dim += int64(t.Size())
	}
	if dtype == "F64" {
		m.X64, err = readVector[float64](f, dim)
	} else {
		m.X32, err = readVector[float32](f, dim)
	}
	return m, err
}

// readText reads the header of a file of size bytes.
func readText(in io.Reader, size int64) ([]byte, error) {
	var length [8]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return nil, errors.New("too short for a safetensors file")
	}
	n := binary.LittleEndian.Uint64(length[:])
	if n > maxHeader || int64(n) > size-8 {
		return nil, fmt.Errorf("a header of %d bytes does not fit", n)
	}
	text := make([]byte, n)
	_, err := io.ReadFull(in, text)
	return text, err
}

// readMetadata reads what a model's file says of the model.
func readMetadata(f *os.File) (map[string]string, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	text, err := readText(f, info.Size())
	if err != nil {
		return nil, err
	}
	var head struct {
		About map[string]string `json:"__metadata__"`
	}
	err = json.Unmarshal(text, &head)
	return head.About, err
}

// readHeader reads the tensors in the order of their numbers, which must be all that follows in a
// file of size bytes.
func readHeader(in io.Reader, size int64) (all []problem.Tensor, dtype string, err error) {
	text, err := readText(in, size)
	if err != nil {
		return nil, "", err
	}
	var head map[string]tensor
	if err := json.Unmarshal(text, &head); err != nil {
		return nil, "", fmt.Errorf("header: %w", err)
	}
	delete(head, metadata)
	at, data := int64(0), size-8-int64(len(text))
	for _, name := range slices.SortedFunc(maps.Keys(head), func(a, b string) int {
		x, y := head[a].Offsets, head[b].Offsets
		return cmp.Or(cmp.Compare(x[0], y[0]), cmp.Compare(x[1], y[1]), cmp.Compare(a, b))
	}) {
		h := head[name]
		t := problem.Tensor{Name: name, Shape: h.Shape}
		width := map[string]int64{"F32": 4, "F64": 8}[h.DType]
		if width == 0 || dtype != "" && h.DType != dtype {
			return nil, "", fmt.Errorf("header: %s has the type %s: all must be F32, or all F64", name, h.DType)
		}
		if size := int64(t.Size()); size < 0 || h.Offsets != [2]int64{at, at + size*width} || at+size*width > data {
			return nil, "", fmt.Errorf("header: %s has the shape %v at %v, where %d bytes follow", name, h.Shape, h.Offsets, data-at)
		}
		t.At = int(at / width)
		all, dtype, at = append(all, t), h.DType, h.Offsets[1]
	}
	if at != data {
		return nil, "", fmt.Errorf("header: its tensors have %d bytes, but %d follow", at, data)
	}
	return all, dtype, nil
}

// piece is how many numbers are encoded at a time.
const piece = 1 << 13

func writeVector[T vec.Float](out io.Writer, x []T) error {
	var b []byte
	for part := range slices.Chunk(x, piece) {
		b = vec.Append(b[:0], part)
		if _, err := out.Write(b); err != nil {
			return err
		}
	}
	return nil
}

func readVector[T vec.Float](in io.Reader, n int64) ([]T, error) {
	x, b := make([]T, n), make([]byte, piece*vec.Size[T]())
	for part := range slices.Chunk(x, piece) {
		b = b[:len(part)*vec.Size[T]()]
		if _, err := io.ReadFull(in, b); err != nil {
			return nil, err
		}
		vec.Read(part, b)
	}
	return x, nil
}
