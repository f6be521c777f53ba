package bench

import (
	"context"

	"weir/cli/console"
	"weir/compress"
)

// CompressCmd is the command weir bench compress.
type CompressCmd struct {
	vectorFlags
}

// Help returns the command's long help text.
func (CompressCmd) Help() string {
	return `Each case encodes complete updates of one client from a Gaussian vector, on one thread: error feedback, compressor, frames
and checksums. Topk and randk send 1% of the coordinates (sparsification), with values as fp32 or int8; int8, int4 and sign
alone send every coordinate (quantization). There is no error feedback unless the case names a rule.

  gbps_input      size of the vector, 4n bytes, divided by the median time, in 10^9 bytes per second
  ratio           compression ratio: 4n divided by the size of the update
  bits_per_index  cost of each index in a sparse update

Targets for the default n:

  topk with econtrol  3 GB/s; plain Go (-tags purego): 1 GB/s
  int8                6 GB/s
  sign                15 GB/s
  bits_per_index      8.2

Example:
  weir bench compress --json`
}

// compressionScheme is a named combination of a compressor and an error feedback rule.
type compressionScheme struct {
	name       string
	compressor compress.Compressor
	feedback   compress.Feedback
}

// keepOnePercent returns the sparsification settings that send 1% of the coordinates.
func keepOnePercent(values compress.Values) compress.Share {
	return compress.Share{Density: 0.01, Values: values}
}

var compressionSchemes = []compressionScheme{
	{"topk 1% fp32 econtrol", compress.TopK{Share: keepOnePercent(compress.FP32)}, compress.EControl{ServerMemory: compress.PerClient}},
	{"topk 1% int8 econtrol", compress.TopK{Share: keepOnePercent(compress.Int8)}, compress.EControl{ServerMemory: compress.PerClient}},
	{"topk 1% int8 ec", compress.TopK{Share: keepOnePercent(compress.Int8)}, compress.EC{Beta: 1}},
	{"int8", compress.Quant{Values: compress.Int8}, compress.None{}},
	{"int4", compress.Quant{Values: compress.Int4}, compress.None{}},
	{"sign", compress.Sign{}, compress.None{}},
	{"randk 1% int8", compress.RandK{Share: keepOnePercent(compress.Int8)}, compress.None{}},
}

// newCodec returns the encoding's codec for updates of n values.
func (e compressionScheme) newCodec(n int) (*compress.Codec[float32], error) {
	cfg := compress.DefaultConfig()
	cfg.Compressor, cfg.Feedback = e.compressor, e.feedback
	return compress.NewCodec[float32](cfg, n, 1)
}

// Run measures every encoding and prints a table or JSON.
func (c *CompressCmd) Run(ctx context.Context, term console.Terminal) error {
	cases, err := compressionBenchmarkCases(c.gaussianVector())
	if err != nil {
		return err
	}
	results, err := c.measure(ctx, term, cases)
	if err != nil {
		return err
	}
	return c.printResults(term, results)
}

// compressionBenchmarkCases returns a case for each encoding of gradient, each with its own client
// state.
func compressionBenchmarkCases(gradient []float32) ([]vectorBenchmarkCase, error) {
	cases := make([]vectorBenchmarkCase, 0, len(compressionSchemes))
	for _, e := range compressionSchemes {
		codec, err := e.newCodec(len(gradient))
		if err != nil {
			return nil, err
		}
		encoder, memory, id := codec.NewEncoder(), codec.NewMemory(0), compress.ID{}
		cases = append(cases, vectorBenchmarkCase{name: e.name, codec: codec, run: func(c *vectorBenchmarkCase) (err error) {
			id.Seq++
			c.encodedUpdate, _, err = encoder.Encode(c.encodedUpdate[:0], id, memory, gradient)
			return err
		}})
	}
	return cases, nil
}
