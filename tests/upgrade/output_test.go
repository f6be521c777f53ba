package main

import (
	"errors"
	"testing"
)

func TestOutputMayOnlyGainFields(t *testing.T) {
	describe := func(document, table string) map[string]string {
		facts := map[string]string{}
		if err := errors.Join(addJSONValues(facts, "json", document), addCSVValues(facts, "csv", table)); err != nil {
			t.Fatal(err)
		}
		return facts
	}
	before := describe(`{"pools": [{"label": "a, b"}], "wall_seconds": 1}`, "loss\n1\n")
	if d := compareFacts(before, describe(`{"pools": [{"label": "a, b", "new": 1}], "wall_seconds": 2}`, "loss,new\n1,2\n")); d != nil {
		t.Errorf("new fields differ: %v", d)
	}
	if d := compareFacts(before, describe(`{"pools": [{"label": "b, a"}]}`, "loss\n2\n")); len(d) != 3 {
		t.Errorf("want the label, the missing field and the column: %v", d)
	}
}
