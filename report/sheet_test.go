package report

import "testing"

func TestSheetsHaveNoFormulas(t *testing.T) {
	for cell, want := range map[string]string{"=1+1": "'=1+1", "-a": "'-a", "-1.5e-3": "-1.5e-3", "a=b": "a=b", "": ""} {
		if got := EscapeFormula(cell); got != want {
			t.Errorf("%q: %q, want %q", cell, got, want)
		}
	}
}
