// Package safetensors reads models that other programs have saved: one safetensors file, or a
// Hugging Face checkpoint of several shards. It reads the headers at once, and a tensor's numbers
// only on request, so a large frozen base costs no memory here.
package safetensors

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/json"
)

const (
	maxHeaderBytes = 16 << 20
	metadataKey    = "__metadata__"
	indexSuffix    = ".index.json"
)

// Tensor locates a tensor's values in a file. They are little-endian, in row-major order.
type Tensor struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"` // in bytes from the beginning of File
	Bytes  int64  `json:"bytes"`
	DType  string `json:"dtype"` // such as F32, BF16 or I64
	Shape  []int  `json:"shape"`
}

// Model is a saved model.
type Model struct {
	Tensors  map[string]Tensor // by name; a weight that weir saved as tied appears under all its names
	Metadata map[string]string
}

// Open reads the headers of a model. Path is a safetensors file, the index of a sharded checkpoint,
// or a folder with model.safetensors or its index. Errors name the file.
func Open(path string) (*Model, error) {
	path, err := resolveModelFile(path)
	if err != nil {
		return nil, err
	}
	files := []string{path}
	if strings.HasSuffix(path, indexSuffix) {
		if files, err = readShardIndex(path); err != nil {
			return nil, err
		}
	}
	m := &Model{Tensors: map[string]Tensor{}, Metadata: map[string]string{}}
	for _, file := range files {
		if err := m.addFile(file); err != nil {
			return nil, err
		}
	}
	var tied map[string]string
	if json.Unmarshal([]byte(m.Metadata["tied"]), &tied) == nil {
		stored := maps.Clone(m.Tensors)
		for alias, name := range tied {
			if t, has := stored[name]; has {
				m.Tensors[alias] = t
			}
		}
	}
	return m, nil
}

// OpenOptional is Open, but returns an empty model for an empty path, and with mayBeMissing for a
// file that does not exist.
func OpenOptional(path string, mayBeMissing bool) (*Model, error) {
	if path == "" {
		return &Model{}, nil
	}
	if _, err := os.Stat(path); mayBeMissing && errors.Is(err, os.ErrNotExist) {
		return &Model{}, nil
	}
	return Open(path)
}

// resolveModelFile returns the model file inside path if path is a folder, and otherwise path.
func resolveModelFile(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return path, nil //nolint:nilerr // opening the file will report the error
	}
	names := []string{"model.safetensors", "model.safetensors" + indexSuffix, "adapter_model.safetensors", "pytorch_model.bin"}
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(path, name)); err == nil {
			return filepath.Join(path, name), nil
		}
	}
	return "", fmt.Errorf("%s: contains neither model.safetensors nor model.safetensors%s: give the path of the model's file", path, indexSuffix)
}

// readShardIndex returns the paths of a checkpoint's shards.
func readShardIndex(path string) ([]string, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var index struct {
		Shards map[string]string `json:"weight_map"`
	}
	text, err := io.ReadAll(io.LimitReader(f, maxHeaderBytes))
	if err == nil {
		err = json.Unmarshal(text, &index)
	}
	if err == nil && len(index.Shards) == 0 {
		err = errors.New("it has no weight_map")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: is not the index of a sharded checkpoint: %w", path, err)
	}
	shards := slices.Compact(slices.Sorted(maps.Values(index.Shards)))
	for i, name := range shards {
		if !filepath.IsLocal(name) {
			return nil, fmt.Errorf("%s: the shard %q must be in the folder of the index", path, name)
		}
		shards[i] = filepath.Join(filepath.Dir(path), name)
	}
	return shards, nil
}

func (m *Model) addFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		err = m.addTensors(path, f, info.Size())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// addTensors reads the header of a file of size bytes, and adds its tensors to m.
func (m *Model) addTensors(path string, in io.Reader, size int64) error {
	var first [8]byte
	if _, err := io.ReadFull(in, first[:]); err != nil {
		return errors.New("too short for a safetensors file")
	}
	length := binary.LittleEndian.Uint64(first[:])
	if length > maxHeaderBytes || int64(length) > size-8 {
		return wrongFormatError(path, first[:])
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(in, text); err != nil {
		return err
	}
	var tensors map[string]struct {
		DType   string   `json:"dtype"`
		Shape   []int    `json:"shape"`
		Offsets [2]int64 `json:"data_offsets"`
	}
	var about struct {
		Metadata map[string]string `json:"__metadata__"`
	}
	if err := errors.Join(json.Unmarshal(text, &tensors), json.Unmarshal(text, &about)); err != nil {
		return fmt.Errorf("invalid safetensors header: %w", err)
	}
	delete(tensors, metadataKey)
	maps.Copy(m.Metadata, about.Metadata)
	data := 8 + int64(length)
	for _, name := range slices.Sorted(maps.Keys(tensors)) {
		h := tensors[name]
		begin, end := h.Offsets[0], h.Offsets[1]
		if begin < 0 || end < begin || end > size-data {
			return fmt.Errorf("tensor %s is at bytes %d to %d, but the data has %d bytes: is the file truncated?", name, begin, end, size-data)
		}
		t := Tensor{File: path, Offset: data + begin, Bytes: end - begin, DType: h.DType, Shape: append([]int{}, h.Shape...)}
		if !t.sizeMatchesShape() {
			return fmt.Errorf("tensor %s has %d bytes, which do not match %s of shape %v", name, t.Bytes, t.DType, t.Shape)
		}
		if other, twice := m.Tensors[name]; twice {
			return fmt.Errorf("tensor %s is also stored in %s", name, filepath.Base(other.File))
		}
		m.Tensors[name] = t
	}
	return nil
}

// wrongFormatError identifies another file format by its first bytes, and says how to convert it.
func wrongFormatError(path string, first []byte) error {
	converted := strings.TrimSuffix(path, filepath.Ext(path)) + ".safetensors"
	if converted == path {
		converted = strings.TrimSuffix(path, filepath.Ext(path)) + "-converted.safetensors"
	}
	zip, pickle := bytes.HasPrefix(first, []byte("PK\x03\x04")), first[0] == 0x80 && first[1] <= 5 && first[7] != 0
	switch {
	case zip && filepath.Ext(path) == ".npz":
		return fmt.Errorf(`is a NumPy file, not safetensors; convert it with: python -c "import numpy, safetensors.numpy as s; `+
			`s.save_file(dict(numpy.load('%s')), '%s')"`, path, converted)
	case zip && filepath.Ext(path) != ".keras", pickle:
		return fmt.Errorf(`is a PyTorch file, not safetensors; convert its state dict with: python -c "import torch, safetensors.torch as s; `+
			`s.save_file({k: v.contiguous().clone() for k, v in torch.load('%s', 'cpu').items()}, '%s')"`, path, converted)
	case bytes.HasPrefix(first, []byte("version ")):
		return errors.New("is a Git LFS pointer, not the model: fetch the model with git lfs pull")
	}
	return errors.New("is not a safetensors file, or is truncated: save the model's tensors with the Python package safetensors")
}
