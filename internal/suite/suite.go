// Package suite has the helpers that the tests of all packages share. They defer slow tests from
// `go test ./...` to a step of .ci/run, and clean up after a test process that was killed.
//
// A test's name says where it runs, so that each step selects its tests with -run and no test runs
// twice:
//
//	TestX       go test ./...    takes a few seconds of CPU at most
//	TestX_Long  .ci/run long     calls Long
//	TestX_Data  .ci/run data     calls Data
package suite

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Long skips the test unless WEIR_LONG is set. The test's name must end in _Long.
func Long(t *testing.T) {
	t.Helper()
	requireTestNameSuffix(t, "_Long")
	if os.Getenv("WEIR_LONG") == "" {
		t.Skip("a long test: set WEIR_LONG=1")
	}
}

// ShouldRun divides the cases of a matrix between TestX and a TestX_Long that calls it. It reports
// whether t runs a case: TestX runs the quick ones, and TestX_Long all others.
func ShouldRun(t *testing.T, quick bool) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	return quick != strings.HasSuffix(name, "_Long")
}

// Data returns the folder WEIR_DATA, and skips the test unless the named data set is there. The
// test's name must end in _Data; a benchmark's need not.
func Data(tb testing.TB, set string) string {
	tb.Helper()
	if t, isTest := tb.(*testing.T); isTest {
		requireTestNameSuffix(t, "_Data")
	}
	dir := os.Getenv("WEIR_DATA")
	if _, err := os.Stat(filepath.Join(dir, set)); dir == "" || err != nil {
		tb.Skipf("needs the data set %s: set WEIR_DATA to the absolute path of the folder that contains it", set)
	}
	return dir
}

// requireTestNameSuffix fails a test that no step of CI would select.
func requireTestNameSuffix(t *testing.T, suffix string) {
	t.Helper()
	if name, _, _ := strings.Cut(t.Name(), "/"); !strings.HasSuffix(name, suffix) {
		t.Fatalf("CI would never run %s: rename it to %s%s", name, name, suffix)
	}
}
