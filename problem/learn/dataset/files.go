package dataset

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// tableListSeparator splits a list such as "csv:oslo.csv, csv:bern.csv", after its first "csv:".
var tableListSeparator = regexp.MustCompile(`,\s*csv:`)

// tableExtensions identifies the tables in a folder, with or without a further .gz.
var tableExtensions = []string{".csv", ".tsv", ".txt", ".data"}

// resolveTablePaths expands path to the paths of the training tables, without .gz. path may be a
// file, a list, a folder or a glob pattern such as wards/*.csv.
func resolveTablePaths(path string) ([]string, error) {
	if parts := tableListSeparator.Split(path, -1); len(parts) > 1 {
		return parts, nil
	}
	info, err := os.Stat(path)
	isFolder := err == nil && info.IsDir()
	if !isFolder && (err == nil || !strings.ContainsAny(path, "*?[")) {
		return []string{path}, nil
	}
	pattern := path
	if isFolder {
		pattern = filepath.Join(path, "*")
	}
	found, err := filepath.Glob(pattern)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i := range found {
		found[i] = strings.TrimSuffix(found[i], ".gz")
	}
	found = slices.Compact(found)
	tests := map[string]bool{}
	for _, file := range found {
		if test := testFilePath(file); test != file {
			tests[test] = true
		}
	}
	found = slices.DeleteFunc(found, func(file string) bool {
		return tests[file] || isFolder && !slices.Contains(tableExtensions, strings.ToLower(filepath.Ext(file)))
	})
	if len(found) == 0 {
		return nil, fmt.Errorf("%s: no table found: expected files ending in %s", path, strings.Join(tableExtensions, ", "))
	}
	return found, nil
}

// testFilePath returns test.csv for train.csv, or path itself if the name lacks "train".
func testFilePath(path string) string {
	dir, name := filepath.Split(path)
	at := strings.LastIndex(name, "train")
	if at < 0 {
		return path
	}
	return dir + name[:at] + "test" + name[at+len("train"):]
}
