package json

import (
	"math"
	"strings"
	"testing"
	"time"
)

type numbers struct {
	A []float64 `json:"a"`
	B *float64  `json:"b"`
}

func TestNumbersThatAreNotFinite(t *testing.T) {
	text, err := MarshalIndent(numbers{A: []float64{math.NaN(), math.Inf(-1), .25}})
	if want := "{\n  \"a\": [\n    null,\n    null,\n    0.25\n  ],\n  \"b\": null\n}\n"; err != nil || string(text) != want {
		t.Errorf("%s, %v", text, err)
	}
	var got numbers
	if err := Unmarshal(text, &got); err != nil || !math.IsNaN(got.A[0]) || !math.IsNaN(got.A[1]) || got.A[2] != .25 || got.B != nil {
		t.Errorf("%+v, %v", got, err)
	}
}

// Nodes of different releases exchange durations in their handshake.
func TestDurationsAreNanoseconds(t *testing.T) {
	text, err := Marshal(1500 * time.Millisecond)
	if err != nil || string(text) != "1500000000" {
		t.Errorf("%s, %v", text, err)
	}
	var got time.Duration
	if err := Unmarshal(text, &got); err != nil || got != 1500*time.Millisecond {
		t.Errorf("%v, %v", got, err)
	}
}

func TestFlatten(t *testing.T) {
	got := ""
	err := Flatten(map[string]any{"a": map[string]any{"b": 1.5, "c/d": "x"}, "e": []int{1}, "f": math.NaN(), "g": true},
		func(name, text string) {
			got += name + "=" + text + ";"
		})
	if want := "a.b=1.5;a.c/d=x;f=;g=true;"; err != nil || got != want {
		t.Errorf("%s, want %s; %v", got, want, err)
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                     "line 1: ",
		"{\"a\": [1,\nNaN]}":   "line 2: ",
		"{\n\n\"a\": \"x\"}":   "line 3: a: is a text: must be a list",
		"{\"b\": 1e999}":       "line 1: b: 1e999 value out of range",
		"{\n\"c\": 1}":         `line 2: unknown field "c"; valid fields are a, b`,
		"{\"a\": [1,\nnull]}":  "line 2: a[1]: is null: must be a number",
		"{\"a\": [1]}\n{}":     "line 2: ",
		"{\"a\": [],\"a\":[]}": "line 1: ",
	} {
		if err := UnmarshalStrict(strings.NewReader(text), new(numbers)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s...", text, err, want)
		}
	}
	if err := Unmarshal([]byte(`{"c": 1}`), new(numbers)); err != nil {
		t.Errorf("a field of a later version: %v", err)
	}
}
