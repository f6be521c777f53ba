package cli

import (
	"errors"
	"testing"
)

func TestAFailedMeasurementNamesNoDeletedFolder(t *testing.T) {
	err := errors.New("the program failed: a; b; its log: /scratch/0.log\n  NameError\n  its record is in /scratch; resume it")
	if got, want := withoutScratchPaths(err, "/scratch").Error(), "the program failed: a; b\n  NameError"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
