package agent

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEnvironmentValuesStayText(t *testing.T) {
	s, err := parseSiteConfig(t.TempDir(), []byte(`env: {CUDA_VERSION: 12.10, UMASK: 0027, DEBUG: True, BIG: 1e3, EMPTY: ""}`))
	want := []string{"BIG=1e3", "CUDA_VERSION=12.10", "DEBUG=True", "EMPTY=", "UMASK=0027"}
	if got := s.environment(); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if _, err := parseSiteConfig(t.TempDir(), []byte("env: {GPUS: [0, 1]}")); err == nil || !strings.Contains(err.Error(), "single value") {
		t.Errorf("a list as a value: %v", err)
	}
}

func TestASiteHasOneOrSeveralDataFolders(t *testing.T) {
	dir, disk := t.TempDir(), t.TempDir()
	for text, want := range map[string][]string{
		"runs: 1":                        {filepath.Join(dir, "data")},
		"datasets: tables":               {filepath.Join(dir, "tables")},
		"datasets: [data, " + disk + "]": {filepath.Join(dir, "data"), disk},
	} {
		s, err := parseSiteConfig(dir, []byte(text))
		if err != nil || !slices.Equal(s.Datasets, want) || !slices.Equal(s.workerPolicy(0).OtherData, want[1:]) {
			t.Errorf("%s: got %q, %v; want %q", text, s.Datasets, err, want)
		}
	}
}
