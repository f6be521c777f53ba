package trainer

import (
	"testing"

	"weir/internal/json"
)

func TestDescriptions(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`"float": 32, "dim": 6, "tensors": [{"name": "a", "shape": [2, 2], "role": "param", "at": 1}], "samples": [1, 2]`, ""},
		{`"float": 64, "dim": 1, "tensors": [{"name": "a", "shape": [], "role": "mean", "at": 0}], "samples": 5, "metrics": [{"name": "return", "larger": true}]`, ""},
		{`"float": 16, "dim": 1`, "float is 16: must be 32 or 64"},
		{`"float": 32, "dim": 0`, "dim is 0: must be between 1 and 2147483647"},
		{`"float": 32, "dim": 2147483648`, "dim is 2147483648: must be between 1 and 2147483647"},
		{`"float": 32, "dim": 1`, "it has no tensors"},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [1], "at": 0}, {"name": "a", "shape": [1], "at": 1}]`,
			`tensor name "a" is empty or duplicate: names must be unique`,
		},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [1], "role": "buffer", "at": 0}]`,
			`tensor a: role "buffer": must be param or mean`,
		},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [-1], "at": 0}]`,
			"tensor a (shape [-1], offset 0) overlaps another tensor or lies outside the 5 parameters",
		},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [4294967296, 4294967296], "at": 0}]`,
			"tensor a (shape [4294967296 4294967296], offset 0) overlaps another tensor or lies outside the 5 parameters",
		},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [1], "at": -1}]`,
			"tensor a (shape [1], offset -1) overlaps another tensor or lies outside the 5 parameters",
		},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [5], "at": 1}]`,
			"tensor a (shape [5], offset 1) overlaps another tensor or lies outside the 5 parameters",
		},
		{
			`"float": 32, "dim": 5, "samples": 1, "tensors": [{"name": "a", "shape": [1], "at": 9223372036854775807}]`,
			"tensor a (shape [1], offset 9223372036854775807) overlaps another tensor or lies outside the 5 parameters",
		},
		{
			`"float": 32, "dim": 1, "tensors": [{"name": "a", "shape": [1], "at": 0}], "samples": [1, 2, 3]`,
			"samples has 3 entries for 2 clients (clients.count)",
		},
		{
			`"float": 32, "dim": 1, "tensors": [{"name": "a", "shape": [1], "at": 0}], "samples": [1, 0]`,
			"client 1 has 0 samples: must be at least 1",
		},
		{
			`"float": 32, "dim": 1, "tensors": [{"name": "a", "shape": [1], "at": 0}], "samples": 1, "metrics": [{"name": "a b"}]`,
			`metric "a b": its name must be unique, and consist of letters, digits and _`,
		},
	} {
		var d modelDescription
		if err := json.Unmarshal([]byte("{"+c.text+"}"), &d); err != nil {
			t.Fatal(err)
		}
		p, err := d.toProblemDescription(2)
		if c.want == "" && (err != nil || len(p.Samples) != 2) || c.want != "" && (err == nil || err.Error() != c.want) {
			t.Errorf("%s: got %v, want %s", c.text, err, c.want)
		}
	}
}

// What a program sends is read or refused, and never ends the host.
func FuzzDescription(f *testing.F) {
	f.Add([]byte(`{"float": 32, "dim": 6, "tensors": [{"name": "a", "shape": [2, 2], "role": "param", "at": 1}], "samples": [1, 2]}`))
	f.Add([]byte(`{"samples": null, "tensors": [{"shape": [0, 4294967296]}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var d describeMessage
		if json.Unmarshal(b, &d) != nil {
			return
		}
		p, err := d.toProblemDescription(2)
		if err != nil {
			return
		}
		if len(p.Samples) != 2 || p.Dim < 1 || p.Dim > maxModelDimension {
			t.Errorf("%s is taken for a description", b)
		}
		describeElement(p, 0)
		describeElement(p, p.Dim-1)
	})
}
