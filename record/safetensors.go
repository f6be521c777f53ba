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

// maxHeaderBytes limits the size of a header that is read.
const maxHeaderBytes = 16 << 20

// Model is a run's final model.
type Model struct {
	Tensors []problem.Tensor // if empty, the model is a single tensor named x
	X32     []float32        // the parameters of a float32 model
	X64     []float64        // the parameters of a float64 model

	Saved         map[string][]string    // names under which tensors are saved; see problem.Description
	Order         []string               // see problem.Description
	HFConfig      string                 // see problem.Description
	Unsaved       string                 // see problem.Description
	Preprocessing *problem.Preprocessing // nil if the inputs need no preprocessing

	// States are the client states that Keep saves beside the model; nil if there are none.
	States States
}

// tensorHeader describes one tensor in the safetensors header.
type tensorHeader struct {
	DType   string   `json:"dtype"` // F32, F64
	Shape   []int    `json:"shape"`
	Offsets [2]int64 `json:"data_offsets"` // start and end in bytes, from the end of the header
}

const (
	metadataKey       = "__metadata__" // the header key that holds metadata instead of a tensor
	defaultTensorName = "x"            // the name of the single tensor of a model without named tensors
)

// numParams returns the number of parameters.
func (m *Model) numParams() int { return max(len(m.X32), len(m.X64)) }

// tensorsOrDefault returns the model's tensors, or a single tensor if they have no names.
func (m *Model) tensorsOrDefault() []problem.Tensor {
	if len(m.Tensors) > 0 {
		return m.Tensors
	}
	return []problem.Tensor{{Name: defaultTensorName, Shape: []int{m.numParams()}}}
}

// writeFinalModel writes the final model to path, with its digest in the metadata.
func (m *Model) writeFinalModel(path, digest string) error {
	if err := m.save(path, atomicfile.Write, map[string]string{"model_digest": digest}); err != nil || m.HFConfig == "" {
		return err
	}
	return ExtractModelConfig(filepath.Dir(path))
}

// save encodes the model as safetensors and stores it with write. It adds extra to the metadata.
func (m *Model) save(path string, write func(string, func(io.Writer) error) error, extra map[string]string) error {
	metadata := map[string]string{"format": "pt", "written_by": "weir"} // the transformers library requires "pt"
	maps.Copy(metadata, extra)
	if m.HFConfig != "" {
		metadata[modelConfigKey] = m.HFConfig
	}
	if m.Unsaved != "" {
		metadata[unsavedKey] = m.Unsaved
	}
	if len(m.Order) > 0 {
		text, err := json.Marshal(m.Order)
		if err != nil {
			return err
		}
		metadata["order"] = string(text)
	}
	if m.Preprocessing != nil {
		text, err := json.Marshal(m.Preprocessing)
		if err != nil {
			return err
		}
		metadata["preprocessing"] = string(text)
	}
	head, tied := map[string]any{}, map[string]string{}
	dtype, width := "F32", int64(4)
	if m.X64 != nil {
		dtype, width = "F64", 8
	}
	offset := int64(0)
	for _, t := range m.tensorsOrDefault() {
		end := offset + int64(t.Size())*width
		names := (&problem.Description{Saved: m.Saved}).SavedAs(t.Name)
		head[names[0]] = tensorHeader{dtype, t.Shape, [2]int64{offset, end}}
		for _, alias := range names[1:] { // tied weights: safetensors forbids overlapping tensors
			tied[alias] = names[0]
		}
		offset = end
	}
	if len(tied) > 0 {
		text, err := json.Marshal(tied)
		if err != nil {
			return err
		}
		metadata["tied"] = string(text)
	}
	head[metadataKey] = metadata
	header, err := json.Marshal(head)
	if err != nil {
		return err
	}
	for len(header)%8 != 0 { // pad the header so that the data is 8-byte aligned
		header = append(header, ' ')
	}
	return write(path, func(w io.Writer) error {
		start := binary.LittleEndian.AppendUint64(nil, uint64(len(header)))
		if _, err := w.Write(append(start, header...)); err != nil {
			return err
		}
		for _, t := range m.tensorsOrDefault() {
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

// ReadModel reads the final model of the run in dir. The tensors are packed without gaps.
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
	tensors, dtype, err := readHeader(f, info.Size())
	if err != nil {
		return Model{}, err
	}
	m := Model{Tensors: tensors}
	dim := int64(0)
	for _, t := range tensors {
		dim += int64(t.Size())
	}
	if dtype == "F64" {
		m.X64, err = readVector[float64](f, dim)
	} else {
		m.X32, err = readVector[float32](f, dim)
	}
	return m, err
}

// readRawHeader reads the raw JSON header from a file of size bytes.
func readRawHeader(in io.Reader, size int64) ([]byte, error) {
	var length [8]byte
	if _, err := io.ReadFull(in, length[:]); err != nil {
		return nil, errors.New("file is too short for a safetensors header")
	}
	n := binary.LittleEndian.Uint64(length[:])
	if n > maxHeaderBytes || int64(n) > size-8 {
		return nil, fmt.Errorf("header length %d exceeds the file size or the 16 MiB limit", n)
	}
	text := make([]byte, n)
	_, err := io.ReadFull(in, text)
	return text, err
}

// readMetadata reads the metadata from the header of a model file.
func readMetadata(f *os.File) (map[string]string, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	text, err := readRawHeader(f, info.Size())
	if err != nil {
		return nil, err
	}
	var head struct {
		About map[string]string `json:"__metadata__"`
	}
	err = json.Unmarshal(text, &head)
	return head.About, err
}

// readHeader returns the tensors in the order of their data, which must exactly fill the rest of a
// file of size bytes.
func readHeader(in io.Reader, size int64) (tensors []problem.Tensor, dtype string, err error) {
	text, err := readRawHeader(in, size)
	if err != nil {
		return nil, "", err
	}
	var head map[string]tensorHeader
	if err := json.Unmarshal(text, &head); err != nil {
		return nil, "", fmt.Errorf("header: %w", err)
	}
	delete(head, metadataKey)
	offset, dataBytes := int64(0), size-8-int64(len(text))
	for _, name := range slices.SortedFunc(maps.Keys(head), func(a, b string) int {
		x, y := head[a].Offsets, head[b].Offsets
		return cmp.Or(cmp.Compare(x[0], y[0]), cmp.Compare(x[1], y[1]), cmp.Compare(a, b))
	}) {
		h := head[name]
		t := problem.Tensor{Name: name, Shape: h.Shape}
		width := map[string]int64{"F32": 4, "F64": 8}[h.DType]
		if width == 0 || dtype != "" && h.DType != dtype {
			return nil, "", fmt.Errorf("header: tensor %s has dtype %s: all must be F32, or all F64", name, h.DType)
		}
		if size := int64(t.Size()); size < 0 || h.Offsets != [2]int64{offset, offset + size*width} || offset+size*width > dataBytes {
			return nil, "", fmt.Errorf("header: tensor %s of shape %v does not match its offsets %v: %d bytes follow",
				name, h.Shape, h.Offsets, dataBytes-offset)
		}
		t.At = int(offset / width)
		tensors, dtype, offset = append(tensors, t), h.DType, h.Offsets[1]
	}
	if offset != dataBytes {
		return nil, "", fmt.Errorf("header: the tensors take %d bytes, but %d follow the header", offset, dataBytes)
	}
	return tensors, dtype, nil
}

// valuesPerChunk is the number of values that are encoded or decoded at a time.
const valuesPerChunk = 1 << 13

func writeVector[T vec.Float](out io.Writer, x []T) error {
	var b []byte
	for part := range slices.Chunk(x, valuesPerChunk) {
		b = vec.Append(b[:0], part)
		if _, err := out.Write(b); err != nil {
			return err
		}
	}
	return nil
}

func readVector[T vec.Float](in io.Reader, n int64) ([]T, error) {
	x, b := make([]T, n), make([]byte, valuesPerChunk*vec.Size[T]())
	for part := range slices.Chunk(x, valuesPerChunk) {
		b = b[:len(part)*vec.Size[T]()]
		if _, err := io.ReadFull(in, b); err != nil {
			return nil, err
		}
		vec.Read(part, b)
	}
	return x, nil
}
