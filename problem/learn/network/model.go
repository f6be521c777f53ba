package network

import (
	"weir/kind"
	"weir/problem/learn/dataset"
)

// Model is a network architecture.
type Model interface {
	// New builds the network for a data set. An error says what data the model requires.
	New(set *dataset.Set) (*Network, error)
}

// Models is the registry of model architectures.
var Models = kind.NewTable("model", logisticKind, mlpKind, cnnKind, charKind)

// Convex is a Model whose loss is convex.
type Convex interface{ IsConvex() }

// TextModel is a Model that takes text as input. Other models need numeric features.
type TextModel interface {
	// ContextLength is the number of symbols that the network sees.
	ContextLength() int
}

// numLogits returns the number of outputs for a classifier; two classes need only one logit.
func numLogits(classes int) int {
	if classes == 2 {
		return 1
	}
	return classes
}
