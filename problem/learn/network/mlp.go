package network

import (
	"fmt"
	"strconv"
	"strings"

	"weir/kind"
	"weir/problem/learn/dataset"
)

const maxHiddenLayers = 16

// MLP is a multilayer perceptron.
type MLP struct {
	Hidden     []int      `yaml:"hidden" range:"[1,65536]" doc:"hidden layer sizes"`
	Activation Activation `yaml:"activation" options:"relu,selu" doc:"activation function of the hidden layers"`
}

// Default is an MLP with one small hidden layer.
var Default = MLP{[]int{64}, ReLU}

var mlpKind = kind.Kind[Model]{Name: "mlp", Doc: "multilayer perceptron", Default: Default}

// Check implements kind.Checker.
func (m MLP) Check() kind.Faults {
	if len(m.Hidden) < 1 || len(m.Hidden) > maxHiddenLayers {
		return kind.Faults{{Key: "hidden", Err: fmt.Errorf("must list the sizes of 1 to %d hidden layers, such as [64]", maxHiddenLayers)}}
	}
	return nil
}

// New implements Model.
func (m MLP) New(set *dataset.Set) (*Network, error) {
	outputs := set.Classes
	if set.IsRegression() {
		outputs = 1
	}
	return newNetwork("MLP "+m.formatWidths(set.Features, outputs), set.Features, m.buildLayers(0, set.Features, outputs)...), nil
}

// buildLayers returns the dense layers. module is the first layer's index in torch.nn.Sequential.
func (m MLP) buildLayers(module, inputs, classes int) []layer {
	var layers []layer
	for _, width := range m.Hidden {
		layers = append(layers, dense{inputs, width, m.Activation, true, module})
		inputs = width
		module += 2
	}
	return append(layers, dense{inputs, numLogits(classes), Linear, true, module})
}

func (m MLP) formatWidths(inputs, classes int) string {
	all := []string{strconv.Itoa(inputs)}
	for _, width := range m.Hidden {
		all = append(all, strconv.Itoa(width))
	}
	return strings.Join(append(all, strconv.Itoa(classes)), "-")
}
