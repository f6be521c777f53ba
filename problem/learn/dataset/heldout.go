package dataset

import (
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// heldOutWord matches the words by which people mark data that must not be trained on.
	heldOutWord = regexp.MustCompile(`(?i)^(test|testing|val|valid|validation|dev|eval|holdout|heldout)(set|data)?$`)
	trainWord   = regexp.MustCompile(`(?i)^train(ing)?(set|data)?$`)
	nameWords   = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+|[0-9]+`)
)

// splitRole returns the word of a file's name that matches role, and the other words.
func splitRole(path string, role *regexp.Regexp) (word string, others []string) {
	words := nameWords.FindAllString(strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), -1)
	i := slices.IndexFunc(words, role.MatchString)
	if i < 0 {
		return "", words
	}
	return strings.ToLower(words[i]), slices.Concat(words[:i], words[i+1:])
}

// separateHeldOut divides the tables of a folder or a pattern. It returns those to train on, the
// test table of each that has one, and the other held-out tables.
//
// A name that only begins with such a word may be a place, as val-de-marne.csv, so it counts only
// beside a table that is marked as training data.
func separateHeldOut(files []string) (train []string, tests map[string]string, unused []string, err error) {
	marksTraining := slices.ContainsFunc(files, func(file string) bool {
		word, _ := splitRole(file, trainWord)
		return word != ""
	})
	var held []string
	for _, file := range files {
		word, _ := splitRole(file, heldOutWord)
		stem := strings.ToLower(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)))
		if trains, _ := splitRole(file, trainWord); word != "" && trains == "" && (marksTraining || strings.HasSuffix(stem, word)) {
			held = append(held, file)
		} else {
			train = append(train, file)
		}
	}
	if train == nil {
		return nil, nil, nil, errors.New("all its tables are named as held-out data: to train on them, list them as csv:A, csv:B")
	}
	tests = map[string]string{}
	for _, file := range held {
		word, others := splitRole(file, heldOutWord)
		i := slices.IndexFunc(train, func(partner string) bool {
			trains, rest := splitRole(partner, trainWord)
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
