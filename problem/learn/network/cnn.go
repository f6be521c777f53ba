package network

import (
	"fmt"

	"weir/kind"
	"weir/problem/learn/dataset"
)

const (
	cnnKernelSize     = 5
	cnnFirstChannels  = 16
	cnnSecondChannels = 32
	minImageSide      = 2*(2+cnnKernelSize-1) + cnnKernelSize - 1 // minimum image height and width
)

// CNN is a small convolutional network for grey images: twice a 5x5 convolution and 2x2 max
// pooling, then one dense layer, after LeNet (LeCun et al. 1998).
type CNN struct {
	Activation Activation `yaml:"activation" options:"relu,selu" doc:"activation function of the hidden layers"`
}

var cnnKind = kind.Kind[Model]{Name: "cnn", Doc: "small convolutional network for images, after LeNet", Default: CNN{ReLU}}

// New implements Model.
func (c CNN) New(set *dataset.Set) (*Network, error) {
	if min(set.Height, set.Width) < minImageSide {
		return nil, fmt.Errorf("needs images of at least %dx%d pixels, which %s does not have: try mlp", minImageSide, minImageSide, set.Name)
	}
	first := newConvolution(0, set.Height, set.Width, 1, cnnFirstChannels, c.Activation)
	second := newConvolution(3, first.outHeight/2, first.outWidth/2, cnnFirstChannels, cnnSecondChannels, c.Activation)
	last := maxPool{second.outHeight, second.outWidth, cnnSecondChannels}
	classifier := flattenDense{
		dense{last.numOutputs(), numLogits(set.Classes), Linear, true, 7},
		second.outHeight / 2, second.outWidth / 2, cnnSecondChannels,
	}
	name := fmt.Sprintf("CNN %dx%d-%d-%d-%d", set.Height, set.Width, cnnFirstChannels, cnnSecondChannels, set.Classes)
	return newNetwork(name, set.Features,
		first, maxPool{first.outHeight, first.outWidth, cnnFirstChannels}, second, last, classifier), nil
}
