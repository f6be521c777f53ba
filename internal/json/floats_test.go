package json

import (
	"math"
	"math/big"
	"testing"
)

// A trainer gets numbers as the config has them.
func TestSettingsKeepTheirTypes(t *testing.T) {
	large, _ := new(big.Int).SetString("12345678901234567890", 10)
	got, err := Marshal(PreserveFloats(map[string]any{
		"a": []any{1., int64(1), 1e-9, 1e300, math.Inf(1), math.Inf(-1), large}, "b": map[string]any{"c.d": true, "e": nil, "f": "1.0"},
	}))
	if want := `{"a":[1.0,1,1e-09,1e+300,1e999,-1e999,12345678901234567890],"b":{"c.d":true,"e":null,"f":"1.0"}}`; err != nil ||
		string(got) != want {
		t.Errorf("%s, %v\nwant %s", got, err, want)
	}
}
