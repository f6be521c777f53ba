package dataset

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// heldOutWordPattern matches the words in a file name that mark data as held out from training.
	heldOutWordPattern  = regexp.MustCompile(`(?i)^(test|testing|val|valid|validation|dev|eval|holdout|heldout)(set|data)?$`)
	trainWordPattern    = regexp.MustCompile(`(?i)^train(ing)?(set|data)?$`)
	fileNameWordPattern = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|[0-9]+`)
	shardSuffixPattern  = regexp.MustCompile(`-of-[0-9]+$`) // as in train-00000-of-00004; the splits have different counts
)

// extractSplitKeyword returns the word of a file's name that matches role, and the other words.
func extractSplitKeyword(path string, role *regexp.Regexp) (word string, others []string) {
	words := fileNameWordPattern.FindAllString(
		shardSuffixPattern.ReplaceAllString(strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), ""), -1)
	i := slices.IndexFunc(words, role.MatchString)
	if i < 0 {
		return "", words
	}
	return strings.ToLower(words[i]), slices.Concat(words[:i], words[i+1:])
}

// findHeldOutFiles returns the tables whose names end in a held-out word. A name that merely begins
// with one may be a place name, such as val-de-marne.csv. It counts only if another table is marked
// as training data.
func findHeldOutFiles(files []string) (held []string) {
	marksTraining := slices.ContainsFunc(files, isMarkedForTraining)
	for _, file := range files {
		word, _ := extractSplitKeyword(file, heldOutWordPattern)
		stem := strings.ToLower(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)))
		if word != "" && !isMarkedForTraining(file) && (marksTraining || strings.HasSuffix(stem, word)) {
			held = append(held, file)
		}
	}
	return held
}

func isMarkedForTraining(file string) bool {
	word, _ := extractSplitKeyword(file, trainWordPattern)
	return word != ""
}

// areSetApart reports whether the names of the held tables set them apart from the other files. They
// do not if every name has such a word, as in oslo_stress_test.csv, or if dev.csv is one of several
// departments.
func areSetApart(held, files []string) bool {
	if len(held) == len(files) {
		return false
	}
	if len(held) != 1 || len(files) == 2 || slices.ContainsFunc(files, isMarkedForTraining) {
		return true
	}
	word, others := extractSplitKeyword(held[0], heldOutWordPattern)
	return word != "dev" || len(others) > 0
}

// separateHeldOutFiles classifies the tables of a folder or a pattern by name. It returns the
// training tables, the test table paired with each (if any), and the remaining held-out tables.
func separateHeldOutFiles(files []string, byWord bool) (train []string, tests map[string]string, unused []string, err error) {
	held := findHeldOutFiles(files)
	if !byWord && !areSetApart(held, files) {
		return files, nil, nil, nil
	}
	if train = slices.DeleteFunc(slices.Clone(files), func(file string) bool { return slices.Contains(held, file) }); len(train) == 0 {
		return nil, nil, nil, errors.New("all table names indicate test or validation data: to train on them, list them as csv:A, csv:B")
	}
	tests = map[string]string{}
	for _, file := range held {
		word, others := extractSplitKeyword(file, heldOutWordPattern)
		i := slices.IndexFunc(train, func(partner string) bool {
			trains, rest := extractSplitKeyword(partner, trainWordPattern)
			return trains != "" && slices.Equal(rest, others) && filepath.Dir(partner) == filepath.Dir(file)
		})
		if i >= 0 && strings.HasPrefix(word, "test") && tests[train[i]] == "" {
			tests[train[i]] = file
		} else {
			unused = append(unused, filepath.Base(file))
		}
	}
	return train, tests, unused, nil
}
