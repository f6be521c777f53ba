package network

import (
	"fmt"

	"weir/kind"
	"weir/problem/learn/dataset"
)

// Char predicts the next symbol of a text from the symbols before it. Each symbol is embedded as a
// vector, and a perceptron follows (Bengio et al. 2003).
type Char struct {
	MLP
	Context   int `yaml:"context" range:"[1,65536]" doc:"context length, in characters"`
	Embedding int `yaml:"embedding" range:"[1,65536]" doc:"embedding dimension of a character"`
}

var charKind = kind.Kind[Model]{
	Name: "char", Doc: "character-level language model: predicts the next character (Bengio et al. 2003)", Default: Char{Default, 16, 16},
}

// ContextLength implements TextModel.
func (c Char) ContextLength() int { return c.Context }

// New implements Model.
func (c Char) New(set *dataset.Set) (*Network, error) {
	layers := append([]layer{embedding{c.Context, set.Symbols, c.Embedding}}, c.buildLayers(2, c.Context*c.Embedding, set.Symbols)...)
	name := fmt.Sprintf("character model %d x %s", c.Context, c.formatWidths(c.Embedding, set.Symbols))
	return newNetwork(name, c.Context, layers...), nil
}
