package quadratic

import "weir/problem/jsonfile"

// parseProblemFile is readProblemFile for a text.
func parseProblemFile(text []byte) (*problemFile, error) {
	var q problemFile
	if err := jsonfile.Decode(text, &q, exampleJSON); err != nil {
		return nil, err
	}
	return &q, q.check()
}
