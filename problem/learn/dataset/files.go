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
var tableListSeparator = regexp.MustCompile(`,\s*(?:csv|jsonl|leaf|parquet|xlsx):`)

// resolveTablePaths expands path to the paths of the training tables, without .gz. path may be a
// file, a list, a folder or a glob pattern such as wards/*.csv.
func (c CSV) resolveTablePaths(path string) ([]string, error) {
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
		isLockFile := c.fileFormat == "xlsx" && strings.HasPrefix(filepath.Base(file), "~$") // Excel has the workbook open
		return tests[file] || isLockFile || isFolder && !hasExtensionOf(c.fileFormat, file)
	})
	if len(found) > 0 {
		return found, nil
	}
	if isFolder && c.fileFormat == "parquet" {
		if found := findPartitionFiles(path); found != nil {
			return found, nil
		}
	}
	if train := filepath.Join(path, "train"); isFolder && c.fileFormat != "" && isDir(train) {
		return c.resolveTablePaths(train)
	}
	return nil, fmt.Errorf("%s: no table found: expected files ending in %s%s", path,
		strings.Join(formatExtensions[c.fileFormat], ", "), c.describeOtherFiles(path))
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// findTestFile returns the test table of a training table: Test.csv for Train.csv, in any letter
// case. Except for delimited text, the tables may also be in folders named train and test, as LEAF
// has them. If there is no such file, the result is that of testFilePath. With splitsAcronyms, a word may
// also follow capitals, as in KDDTrain.
func findTestFile(path string, splitsAcronyms bool) string {
	separate := func(name string) string { return name }
	if word, _ := extractSplitKeyword(path, trainWordPattern); word == "" && splitsAcronyms {
		separate = func(name string) string { return acronymEndPattern.ReplaceAllString(name, "${1}_$2") }
	}
	usual := testFilePath(path)
	word, others := extractSplitKeyword(separate(filepath.Base(path)), trainWordPattern)
	dir := filepath.Dir(path)
	if filepath.Base(dir) == "train" && !hasExtensionOf("", path) {
		sibling := filepath.Join(filepath.Dir(dir), "test", filepath.Base(usual))
		if exists(sibling) {
			return sibling
		}
	}
	if word == "" || usual != path && exists(usual) {
		return usual
	}
	entries, _ := os.ReadDir(dir) //nolint:errcheck // an unreadable folder has no test table
	for _, entry := range entries {
		name := strings.TrimSuffix(entry.Name(), ".gz")
		word, rest := extractSplitKeyword(separate(name), heldOutWordPattern)
		if strings.HasPrefix(word, "test") && slices.Equal(rest, others) && strings.EqualFold(filepath.Ext(name), filepath.Ext(path)) {
			return filepath.Join(dir, name)
		}
	}
	return usual
}

// IsNewTestFile reports whether file is the test table of one of the tables, and one that 0.1.0 and
// 0.2.0 did not find.
func IsNewTestFile(file string, tables []string) bool {
	file = strings.TrimSuffix(file, ".gz")
	return slices.ContainsFunc(tables, func(table string) bool {
		table = strings.TrimSuffix(table, ".gz")
		return findTestFile(table, true) == file && testFilePath(table) != file
	})
}

// IsTestFileAfterAcronym reports whether file is the test table of one of the tables only with Options.SplitsAcronyms.
func IsTestFileAfterAcronym(file string, tables []string) bool {
	file = strings.TrimSuffix(file, ".gz")
	return slices.ContainsFunc(tables, func(table string) bool {
		table = strings.TrimSuffix(table, ".gz")
		return findTestFile(table, true) == file && findTestFile(table, false) != file
	})
}

// exists reports whether a file exists, with or without a further .gz.
func exists(path string) bool {
	_, plain := os.Stat(path)
	_, compressed := os.Stat(path + ".gz")
	return plain == nil || compressed == nil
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
