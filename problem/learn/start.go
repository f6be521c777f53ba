package learn

import (
	"crypto/sha256"
	"fmt"

	"weir/internal/json"
	"weir/internal/safetensors"
	"weir/internal/words"
	"weir/problem"
)

// applyWarmStartPreprocessing applies the preprocessing saved in the problem.start model, if any.
func (p *Problem) applyWarmStartPreprocessing(r *problem.Run) error {
	preprocessing, text, err := readStartPreprocessing(r)
	if err != nil || len(text) == 0 {
		return err
	}
	preprocessing, warnings := p.dataSet.DropForeignNames(preprocessing)
	for _, warning := range warnings {
		p.Warnings = append(p.Warnings, "problem.start: the model "+warning)
	}
	set, unused, err := p.dataSet.Adapt(preprocessing)
	if err != nil {
		return problem.Fault("problem.start", "the model %w", err)
	}
	if set != p.dataSet {
		p.dataSet, p.StartDigest = set, fmt.Sprintf("%.8x", sha256.Sum256(text))
	}
	if len(unused) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("problem.start: left out %s of %s, which the model does not take: %s",
			words.Count(len(unused), "column"), set.Name, words.ShortList(unused)))
	}
	return nil
}

// readStartPreprocessing returns the preprocessing in the file problem.start and its text, which is
// empty if there is none.
func readStartPreprocessing(r *problem.Run) (preprocessing problem.Preprocessing, text []byte, err error) {
	m, err := safetensors.OpenOptional(r.Start, r.Cluster)
	if err != nil {
		return preprocessing, nil, problem.Fault("problem.start", "%w", err)
	}
	if text = []byte(m.Metadata["preprocessing"]); len(text) == 0 {
		return preprocessing, nil, nil
	}
	if err := json.Unmarshal(text, &preprocessing); err != nil {
		return preprocessing, nil, problem.Fault("problem.start", "%s: the preprocessing in its metadata is invalid: %w", r.Start, err)
	}
	return preprocessing, text, nil
}
