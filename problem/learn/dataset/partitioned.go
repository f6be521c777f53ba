package dataset

import (
	"io/fs"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"weir/problem/learn/dataset/records"
)

// pandas, Spark and DuckDB store a partitioned table as folders named COLUMN=VALUE. The files in them
// lack those columns.

var partitionFolderPattern = regexp.MustCompile(`^([^=]+)=(.*)$`)

const separator = string(filepath.Separator)

// nullPartition is the value of the folder for missing values.
const nullPartition = "__HIVE_DEFAULT_PARTITION__"

// maxPartitionEntries bounds the search of a folder.
const maxPartitionEntries = 1 << 17

// findPartitionFiles returns the Parquet files in the partition folders below a folder.
func findPartitionFiles(folder string) (files []string) {
	remaining := maxPartitionEntries
	_ = filepath.WalkDir(folder+separator, func(path string, entry fs.DirEntry, err error) error { // the function returns no error
		switch isRoot := remaining == maxPartitionEntries; {
		case err != nil || remaining == 0: // a part of the files would be a wrong table
			files = nil
			return fs.SkipAll
		case entry.IsDir() && !isRoot && !partitionFolderPattern.MatchString(entry.Name()):
			return fs.SkipDir
		case !entry.IsDir() && hasExtensionOf("parquet", path) && !strings.HasPrefix(entry.Name(), "."):
			files = append(files, path)
		}
		remaining--
		return nil
	})
	return files
}

// partitionOf returns the columns and values that a file's folders name, outermost first. Folders that
// are part of root, the path that the user has given, are left out.
func partitionOf(file, root string) (columns, values []string) {
	if !hasExtensionOf("parquet", file) || tableListSeparator.MatchString(root) {
		return nil, nil
	}
	for dir := filepath.Dir(file); !strings.HasPrefix(filepath.Clean(root)+separator, dir+separator); dir = filepath.Dir(dir) {
		match := partitionFolderPattern.FindStringSubmatch(filepath.Base(dir))
		if match == nil {
			break
		}
		for i, text := range match {
			if decoded, err := url.PathUnescape(text); err == nil {
				match[i] = decoded
			}
		}
		columns, values = slices.Insert(columns, 0, match[1]), slices.Insert(values, 0, strings.TrimPrefix(match[2], nullPartition))
	}
	return columns, values
}

// addPartitionColumns puts the columns of a file's partition before its own, since the last is the usual label.
func (f *dataFrame) addPartitionColumns(file *records.File, path string) {
	if f.IgnoresDeclaredTypes {
		return
	}
	columns, values := partitionOf(path, f.root)
	for i, name := range slices.Backward(columns) {
		if file.PrependColumn(name, values[i]) && !slices.Contains(f.partitionColumns, name) {
			f.partitionColumns = append(f.partitionColumns, name)
		}
	}
}

// isUnaskedPartitionColumn reports whether a column comes from folders that a pattern has matched.
// A pattern names files, so their folders are inputs only for a start model that takes them, or if the
// run depends on the folders anyway, for its label or its clients.
func (f *dataFrame) isUnaskedPartitionColumn(name string) bool {
	isTaken := func(input string) bool { return input == name || strings.HasPrefix(input, name+"_") }
	isOfFolders := func(column int) bool {
		return column >= 0 && slices.Contains(f.partitionColumns, f.firstLayout.Names[column])
	}
	return !f.GuessesFreely && slices.Contains(f.partitionColumns, name) && strings.ContainsAny(f.root, "*?[") &&
		!slices.ContainsFunc(f.StartColumns, isTaken) && !isOfFolders(f.labelColumn) && !isOfFolders(f.clientColumn)
}

// separateHeldOutPartitions divides the files of a table that is partitioned by its split, as in
// split=train and split=test. Without a training partition, all files are training data.
func (f *dataFrame) separateHeldOutPartitions(files []string) (train, test, unused []string) {
	findWord := func(file string, word *regexp.Regexp) string {
		_, values := partitionOf(file, f.root)
		return strings.ToLower(append(slices.DeleteFunc(values, func(v string) bool { return !word.MatchString(v) }), "")[0])
	}
	if f.IgnoresDeclaredTypes || !slices.ContainsFunc(files, func(file string) bool { return findWord(file, trainWordPattern) != "" }) {
		return files, nil, nil
	}
	for _, file := range files {
		switch word := findWord(file, heldOutWordPattern); {
		case word == "":
			train = append(train, file)
		case strings.HasPrefix(word, "test"):
			test = append(test, file)
		default:
			unused = append(unused, word)
		}
	}
	return train, test, slices.Compact(unused)
}
