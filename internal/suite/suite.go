// Package suite has the helpers that the tests of all packages share. They defer slow tests from
// `go test ./...` to a step of .ci/run, and clean up after a test process that was killed.
//
// A test's name says where it runs, so that each step selects its tests with -run:
//
//	TestX       go test ./...    takes about a second of CPU at most
//	TestX_Long  .ci/run long     calls Long
//	TestX_Data  .ci/run data     calls Data
//	TestX_Full  .ci/run --full   calls Full
//
// Only this package reads the variables of the tests, which CONTRIBUTING.md lists.
package suite

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// IsFull reports whether WEIR_TESTS is full. Tests of every tier then take their most thorough form.
func IsFull() bool { return os.Getenv("WEIR_TESTS") == "full" }

// Long skips the test unless WEIR_TESTS is long or full. The test's name must end in _Long.
func Long(t *testing.T) {
	t.Helper()
	requireTestNameSuffix(t, "_Long")
	if os.Getenv("WEIR_TESTS") != "long" && !IsFull() {
		t.Skip("a long test: set WEIR_TESTS=long")
	}
}

// Full skips the test unless WEIR_TESTS is full. The test's name must end in _Full.
func Full(t *testing.T) {
	t.Helper()
	requireTestNameSuffix(t, "_Full")
	if !IsFull() {
		t.Skip("takes too long for each change: set WEIR_TESTS=full")
	}
}

// ShouldRun divides the cases of a matrix between TestX and a TestX_Long or TestX_Full that calls it.
// It reports whether t runs a case: TestX runs the quick ones, and the other test all others.
func ShouldRun(t *testing.T, quick bool) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	return quick != (strings.HasSuffix(name, "_Long") || strings.HasSuffix(name, "_Full"))
}

// IsSampled reports whether a slow matrix runs the case with this index. The full form runs all, and
// the others one in divisor, beginning with the first.
func IsSampled(index, divisor int) bool { return IsFull() || index%divisor == 0 }

// Repeats returns how many seeds, kills or trials a test makes: WEIR_REPEAT, or else its tier's number.
func Repeats(usual, full int) int {
	if IsFull() {
		usual = full
	}
	return readNumber("WEIR_REPEAT", usual)
}

// Seed returns WEIR_SEED, or 1. A commit therefore passes or fails in the same way on every run.
func Seed() uint64 { return uint64(readNumber("WEIR_SEED", 1)) }

func readNumber(variable string, fallback int) int {
	if n, err := strconv.Atoi(os.Getenv(variable)); err == nil {
		return n
	}
	return fallback
}

// FindTool returns the path of a file in the folder WEIR_TOOLS, or "" if there is none.
func FindTool(name string) string {
	dir := os.Getenv("WEIR_TOOLS")
	if _, err := os.Stat(filepath.Join(dir, name)); dir == "" || err != nil {
		return ""
	}
	return filepath.Join(dir, name)
}

// Tool is FindTool, and skips the test if the file is missing.
func Tool(t *testing.T, name string) string {
	t.Helper()
	path := FindTool(name)
	if path == "" {
		t.Skipf("needs %s in the folder WEIR_TOOLS: .ci/run --install --full brings it", name)
	}
	return path
}

// Data returns the folder WEIR_DATA, and skips the test unless the named data set is there. The
// test's name must end in _Data or _Full; a benchmark's need not.
func Data(tb testing.TB, set string) string {
	tb.Helper()
	if t, isTest := tb.(*testing.T); isTest && !strings.Contains(t.Name(), "_Full") {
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
