package record

import (
	"strings"
	"testing"

	"weir/config"
)

func TestAModelBelowMinParametersHasNoCompression(t *testing.T) {
	cfg, err := config.New("problem={kind: program, command: [script], prepared: true}", "clients.count=2",
		"compress={kind: lloyd, min_parameters: 1000, down: {kind: lloyd}}")
	if err != nil {
		t.Fatal(err)
	}
	for parameters, want := range map[int]bool{999: false, 1000: true} {
		s := Summary{Parameters: parameters}
		s.addDescription(cfg.YAML())
		text := config.RunDescription{Methods: s.Methods}.FormatMethods()
		if text == "" || strings.Contains(text, "2-bit") != want {
			t.Errorf("%d parameters: %s", parameters, text)
		}
	}
}
