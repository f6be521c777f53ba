package safetensors

import (
	"bytes"
	"encoding/binary"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func encode(header, data string) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header+data...)
}

func write(t *testing.T, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTypesAreConverted(t *testing.T) {
	m, err := Open(write(t, "m.safetensors", encode(`{"__metadata__":{"tied":"{\"again\":\"b\"}"},
		"h":{"dtype":"F16","shape":[5],"data_offsets":[0,10]},"b":{"dtype":"BF16","shape":[2],"data_offsets":[10,14]},
		"n":{"dtype":"I64","shape":[],"data_offsets":[14,22]},"q":{"dtype":"I8","shape":[1],"data_offsets":[22,23]}}`,
		"\x00\x3c\x00\xc0\xff\x7b\x01\x00\x00\x7c"+"\x80\x3f\x40\xc0"+"\x07\x00\x00\x00\x00\x00\x00\x00"+"\x01")))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]float64{"h": {1, -2, 65504, 0x1p-24, math.Inf(1)}, "b": {1, -3}, "again": {1, -3}, "n": {7}} {
		if got, err := Read[float64](m.Tensors[name]); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
	if _, err := Read[float32](m.Tensors["q"]); err == nil {
		t.Error("quantised numbers were read without their scales")
	}
}

func TestInvalidFilesAreNamed(t *testing.T) {
	for _, c := range []struct{ name, content, want string }{
		{"m.pt", "PK\x03\x04\x00\x00\x08\x08more", "is a PyTorch file"},
		{"old.pth", "\x80\x02\x8a\x0al\xfc\x9cFmore", "is a PyTorch file"},
		{"m.npz", "PK\x03\x04\x14\x00\x00\x00more", "is a NumPy file"},
		{"m.safetensors", "version https://", "Git LFS pointer"},
		{"m.safetensors", "\x80\x02\x00\x00\x00\x00\x00\x00{", "or is truncated"},
		{"m.safetensors", string(encode(`{"w":{"dtype":"F32","shape":[2],"data_offsets":[0,8]}}`, "1234")), "truncated?"},
		{"m.safetensors", string(encode(`{"w":{"dtype":"F32","shape":[2],"data_offsets":[0,4]}}`, "1234")), "do not match F32"},
		{"m.index.json", `{"weight_map":{"w":"../other"}}`, "must be in the folder of the index"},
		{"m.index.json", `{"weight_map":{"w":"absent"}}`, "absent"},
		{"m.index.json", `{}`, "no weight_map"},
	} {
		if _, err := Open(write(t, c.name, []byte(c.content))); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %q: got %v, want %q", c.name, c.content, err, c.want)
		}
	}
}

func FuzzHeader(f *testing.F) {
	f.Add(encode(`{"__metadata__":{"a":"b"},"w":{"dtype":"F16","shape":[1,2],"data_offsets":[0,4]}}`, "1234"))
	f.Fuzz(func(t *testing.T, file []byte) {
		m := Model{Tensors: map[string]Tensor{}, Metadata: map[string]string{}}
		_ = m.addTensors("m", bytes.NewReader(file), int64(len(file))) // what it has accepted must be valid
		for name, tensor := range m.Tensors {
			if tensor.Offset < 8 || tensor.Bytes < 0 || tensor.Offset+tensor.Bytes > int64(len(file)) {
				t.Errorf("%s lies outside the file: %+v", name, tensor)
			}
		}
	})
}
