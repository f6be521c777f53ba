// Package near suggests corrections for misspelt words.
package near

import "strings"

// Closest returns the candidate that is closest to word, if word is probably a misspelling of it.
func Closest(word string, candidates []string) (string, bool) {
	best, minDistance := "", len(word)/3+2
	for _, candidate := range candidates {
		if d := editDistance(strings.ToLower(word), candidate); d < minDistance && d < len(candidate) {
			best, minDistance = candidate, d
		}
	}
	return best, best != ""
}

// editDistance counts the insertions, deletions, substitutions and swaps that turn a into b
// (optimal string alignment).
func editDistance(a, b string) int {
	const maxWordLength = 64 // longer words are not typing errors; bounds the work on hostile input
	if len(a) > maxWordLength || len(b) > maxWordLength {
		return maxWordLength
	}
	before, last, next := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		next[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			next[j] = min(last[j]+1, next[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				next[j] = min(next[j], before[j-2]+1)
			}
		}
		before, last, next = last, next, before
	}
	return last[len(b)]
}
