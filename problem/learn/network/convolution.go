package network

import (
	"math/rand/v2"

	"gonum.org/v1/gonum/blas/blas32"

	"weir/problem"
)

// convolution is an im2col convolution: it applies a dense layer to every 5x5 patch of an image. A
// patch with all its channels is one input row of that layer, and an output pixel is one output
// row. Images are height x width x channels, so each row of a patch is contiguous. There is no
// padding: height and width each shrink by 4 pixels.
type convolution struct {
	dense                       // the layer applied to each patch
	inHeight, inWidth, channels int
	outHeight, outWidth         int // output size in pixels
}

func newConvolution(module, height, width, channels, outChannels int, a Activation) convolution {
	return convolution{
		dense:    dense{cnnKernelSize * cnnKernelSize * channels, outChannels, a, true, module},
		inHeight: height, inWidth: width, channels: channels,
		outHeight: height - cnnKernelSize + 1, outWidth: width - cnnKernelSize + 1,
	}
}

func (c convolution) tensors() []problem.Tensor {
	shape := []int{c.outputSize, c.channels, cnnKernelSize, cnnKernelSize}
	return c.torchTensors(shape, channelsFirstAxes(cnnKernelSize, cnnKernelSize, c.channels, c.outputSize)...)
}

func (c convolution) numOutputs() int          { return c.outHeight * c.outWidth * c.outputSize }
func (c convolution) numSavedActivations() int { return c.outHeight * c.outWidth * c.inputSize }

// forward saves the patches for the backward pass.
func (c convolution) forward(w []float32, b *batch) {
	image := c.inHeight * c.inWidth * c.channels
	for i := range b.numSamples {
		patches := b.savedActivations[i*c.numSavedActivations():][:c.numSavedActivations()]
		c.forEachPatchRow(b.in[i*image:][:image], func(line []float32) {
			copy(patches, line)
			patches = patches[len(line):]
		})
	}
	c.computeOutputs(w, b.numSamples*c.outHeight*c.outWidth, b.savedActivations, b.out)
}

// backward accumulates the input gradients of overlapping patches (col2im).
func (c convolution) backward(w []float32, b *batch, g gradientTarget) {
	c.activation.backward(b.out, b.outputGrad[:b.numSamples*c.numOutputs()])
	if b.inputGrad != nil {
		image := c.inHeight * c.inWidth * c.channels
		for i := range b.numSamples {
			c.computeInputGradients(w, c.outHeight*c.outWidth, b.outputGrad[i*c.numOutputs():], b.scratch)
			dPatches, dIn := b.scratch, b.inputGrad[i*image:][:image]
			clear(dIn)
			c.forEachPatchRow(dIn, func(line []float32) {
				blas32.Axpy(1, asVector(dPatches[:len(line)]), asVector(line))
				dPatches = dPatches[len(line):]
			})
		}
	}
	c.accumulateParamGradients(b.numSamples*c.outHeight*c.outWidth, b.savedActivations, b.outputGrad, g)
}

// forEachPatchRow calls do with every row of every patch of an image.
func (c convolution) forEachPatchRow(image []float32, do func(line []float32)) {
	for y := range c.outHeight {
		for x := range c.outWidth {
			for ky := range cnnKernelSize {
				at := ((y+ky)*c.inWidth + x) * c.channels
				do(image[at : at+cnnKernelSize*c.channels])
			}
		}
	}
}

// maxPool is 2x2 max pooling, channel by channel. An odd last row or column is dropped.
type maxPool struct{ height, width, channels int } // input shape

func (p maxPool) numParams() int                   { return 0 }
func (p maxPool) tensors() []problem.Tensor        { return nil }
func (p maxPool) numOutputs() int                  { return (p.height / 2) * (p.width / 2) * p.channels }
func (p maxPool) numSavedActivations() int         { return 0 }
func (p maxPool) initParams([]float32, *rand.Rand) {}

func (p maxPool) forward(_ []float32, b *batch) {
	out := b.out
	p.forEachWindow(b.numSamples, func(at [4]int) {
		for k := range p.channels {
			out[k] = max(b.in[at[0]+k], b.in[at[1]+k], b.in[at[2]+k], b.in[at[3]+k])
		}
		out = out[p.channels:]
	})
}

// backward routes the gradient to the pixel with the largest value; ties go to the first.
func (p maxPool) backward(_ []float32, b *batch, _ gradientTarget) {
	clear(b.inputGrad[:b.numSamples*p.height*p.width*p.channels])
	out, dOut := b.out, b.outputGrad
	p.forEachWindow(b.numSamples, func(at [4]int) {
		for k := range p.channels {
			for _, from := range at {
				if b.in[from+k] == out[k] {
					b.inputGrad[from+k] = dOut[k]
					break
				}
			}
		}
		out, dOut = out[p.channels:], dOut[p.channels:]
	})
}

// forEachWindow calls do with the four input offsets of every output pixel of n images.
func (p maxPool) forEachWindow(n int, do func(at [4]int)) {
	line := p.width * p.channels
	for i := range n {
		for y := range p.height / 2 {
			for x := range p.width / 2 {
				at := (i*p.height+2*y)*line + 2*x*p.channels
				do([4]int{at, at + p.channels, at + line, at + line + p.channels})
			}
		}
	}
}
