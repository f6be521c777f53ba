package learn

import (
	"fmt"
	"slices"

	"weir/internal/words"
	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
)

// choosePositiveClass applies problem.positive, which may be empty.
func (p *Problem) choosePositiveClass(label string) error {
	if label == "" {
		return nil
	}
	const key = "problem.positive"
	classes := p.dataSet.Preprocessing.Classes
	switch class := dataset.FindClass(classes, label); {
	case p.dataSet.IsRegression():
		return problem.Fault(key, "must be unset for regression")
	case len(classes) != 2:
		return problem.Fault(key, "needs two named classes: with %d, precision and recall are means over all classes", p.dataSet.Classes)
	case class < 0:
		return problem.Fault(key, "must be %s", kind.Or([]string{problem.Brief(classes[0]), problem.Brief(classes[1])}))
	default:
		p.isFirstPositive = class == 0
	}
	return nil
}

// announceGuesses adds to the description what was guessed from the data, and what is wrong with the test rows.
func (p *Problem) announceGuesses(c Config, r *problem.Run) {
	if n := p.unknownTestRows; n > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the test data has %s with a label that no training sample has: "+
			"they lower the accuracy, and are in no other metric", words.Count(n, "row")))
	}
	p.Choices = slices.DeleteFunc(slices.Clone(p.dataSet.Guesses), func(s kind.ResolvedSetting) bool {
		return r.Validation && s.Key == "problem.test"
	})
	classes := p.dataSet.Preprocessing.Classes
	if c.Positive == "" && len(classes) == 2 && classes[1] != "1" && p.hasCounts() { // 1 is positive by convention
		p.Choices = append(p.Choices, kind.NewGuess("problem.positive", problem.Brief(classes[1]), "it is the second of the two labels"))
	}
}
