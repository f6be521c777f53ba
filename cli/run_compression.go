package cli

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/compress"
)

// twoBitCompression sends about two bits for each parameter, with error feedback in both directions. The next round's training
// corrects a part of the error by itself, so whole feedback would correct it twice: docs/compression.md#with-weir-run.
var twoBitCompression = map[string]any{"kind": "lloyd", "feedback": "ec", "beta": 0.5, "down": map[string]any{"kind": "lloyd"}}

// sparseCompression is what the user's own keys of compress change. Unlike twoBitCompression, it has a density to set.
var sparseCompression = map[string]any{
	"kind": "topk", "density": 0.5, "values": "int2", "feedback": "ec",
	"down": map[string]any{"kind": "topk", "density": 0.5, "values": "int2"},
}

const (
	// denseRoundBytes is what a parameter costs in a round without compression: 32 bits in each direction.
	denseRoundBytes = 8
	// maxTransferShare is the share of a round's training up to which transfers are not worth any loss of precision.
	maxTransferShare = 0.05
	// shortRound stands for a round whose time is unknown. On a cluster, fixed costs leave little gain to a shorter one.
	shortRound = time.Second
	// alwaysCompressedParameters is the size of a model from which compression saves time on any link: every node must
	// decrypt each update, and write it to its log before the round can end.
	alwaysCompressedParameters = 4_000_000
)

// compressionChoice decides whether weir run compresses. Compression can limit the loss, so it must save time.
type compressionChoice struct {
	bytesPerSecond float64       // of the slowest link; 0 is unlimited
	parameters     int           // 0 if unknown
	round          time.Duration // of training; 0 if unknown
}

// setsCompression reports whether the user has set a key of compress.
func (c *runCmd) setsCompression() bool {
	return slices.ContainsFunc(c.Set, func(set string) bool { return strings.HasPrefix(strings.TrimSpace(set), "compress") })
}

// isLinkSlow reports whether the link takes longer for a parameter than this machine takes to compress it, in both directions.
func (c compressionChoice) isLinkSlow() bool {
	return c.bytesPerSecond > 0 && denseRoundBytes/c.bytesPerSecond > 2*measureEncoding()
}

// findMinParameters returns the size of a model from which twoBitCompression shortens the rounds noticeably.
func (c compressionChoice) findMinParameters() int {
	if !c.isLinkSlow() {
		return alwaysCompressedParameters
	}
	affordableBytes := maxTransferShare * cmp.Or(c.round, shortRound).Seconds() * c.bytesPerSecond
	return int(min(affordableBytes/denseRoundBytes+1, alwaysCompressedParameters))
}

func (c compressionChoice) savesTime() bool { return c.parameters >= c.findMinParameters() }

// explain says why the model is compressed.
func (c compressionChoice) explain() string {
	reason := "the model is too large for the nodes to log in every round, so weir compresses its changes"
	if c.parameters < alwaysCompressedParameters {
		reason = fmt.Sprintf("at %.0f Mbit/s, a round's transfers would take %s, so weir compresses the changes of the model",
			c.bytesPerSecond*8/1e6, console.FormatSeconds(denseRoundBytes*float64(c.parameters)/c.bytesPerSecond))
	}
	return reason + ": --set compress.kind=identity --set compress.down.kind=identity sends them exactly"
}

// announceFrom returns a launch.ProgressStyle.DescribeModel. Only a machine that has loaded the script knows the model's size.
func (c compressionChoice) announceFrom(minParameters int) func(int) string {
	return func(parameters int) string {
		if c.parameters = parameters; parameters < minParameters {
			return ""
		}
		return c.explain()
	}
}

// measureEncoding returns the seconds in which this machine compresses one parameter.
func measureEncoding() float64 {
	const dim, trials = 1 << 18, 3
	cfg := compress.DefaultConfig()
	cfg.Compressor, cfg.Feedback = compress.Lloyd{}, compress.EC{Beta: 1}
	codec, err := compress.NewCodec[float32](cfg, dim, 1)
	if err != nil {
		return 0
	}
	update, random := make([]float32, dim), rand.New(rand.NewPCG(1, 2))
	for i := range update {
		update[i] = float32(random.NormFloat64())
	}
	encoder, memory, shortest := codec.NewEncoder(), codec.NewMemory(0), time.Hour
	for range trials {
		began := time.Now()
		_, _, _ = encoder.Encode(nil, compress.ID{}, memory, update) // only the time counts
		shortest = min(shortest, time.Since(began))
	}
	return shortest.Seconds() / dim
}
