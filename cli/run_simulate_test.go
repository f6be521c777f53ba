package cli

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestAFailedMeasurementNamesNoDeletedFolder(t *testing.T) {
	err := errors.New("the program failed: a; b; its log: /scratch/0.log\n  NameError\n  its record is in /scratch; resume it")
	if got, want := withoutScratchPaths(err, "/scratch").Error(), "the program failed: a; b\n  NameError"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCompressionMustSaveTime(t *testing.T) {
	for c, want := range map[compressionChoice]bool{
		{bytesPerSecond: 0, parameters: 1e9}:                     true, // the log would hold every update
		{bytesPerSecond: 0, parameters: 3e6}:                     false,
		{bytesPerSecond: 1e15, parameters: 3e6, round: 1}:        false, // no processor compresses that fast
		{bytesPerSecond: 1e3, parameters: 5}:                     false,
		{bytesPerSecond: 1e3, parameters: 1e3}:                   true,
		{bytesPerSecond: 1e3, parameters: 1e3, round: time.Hour}: false,
	} {
		if c.savesTime() != want {
			t.Errorf("%+v: want %t", c, want)
		}
	}
}

func TestOnlyAModelThatIsCompressedIsAnnounced(t *testing.T) {
	announce := compressionChoice{bytesPerSecond: 1e6}.announceFrom(6251)
	for parameters, want := range map[int]string{
		6250: "",
		1e6:  "at 8 Mbit/s, a round's transfers would take 8",
		4e6:  "the model is too large",
	} {
		if got := announce(parameters); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
