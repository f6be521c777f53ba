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

// twoBitCompression is the section compress of shared-data.yaml, with versions that are not rounded.
var twoBitCompression = map[string]any{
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
)

// compressionChoice decides whether weir run compresses. Compression can limit the loss, so it must save time.
type compressionChoice struct {
	bytesPerSecond float64       // of the slowest link; 0 is unlimited
	parameters     int           // 0 if unknown
	round          time.Duration // of training; 0 if unknown
}

// setsCompression reports whether the user has set a key of compress. Such a key changes twoBitCompression.
func (c *runCmd) setsCompression() bool {
	return slices.ContainsFunc(c.Set, func(set string) bool { return strings.HasPrefix(strings.TrimSpace(set), "compress") })
}

// isLinkSlow reports whether the link takes longer for a parameter than this machine takes to compress it, in both directions.
func (c compressionChoice) isLinkSlow() bool {
	return c.bytesPerSecond > 0 && denseRoundBytes/c.bytesPerSecond > 2*measureEncoding()
}

func (c compressionChoice) measureDenseRound() float64 {
	return denseRoundBytes * float64(c.parameters) / c.bytesPerSecond
}

// savesTime reports whether twoBitCompression shortens the rounds noticeably.
func (c compressionChoice) savesTime() bool {
	isLarge := c.parameters == 0 || c.measureDenseRound() > maxTransferShare*cmp.Or(c.round, shortRound).Seconds()
	return isLarge && c.isLinkSlow()
}

func (c compressionChoice) explain() string {
	cost := ""
	if c.parameters > 0 {
		cost = ", a round's transfers would take " + console.FormatSeconds(c.measureDenseRound())
	}
	return fmt.Sprintf("at %.0f Mbit/s%s, so weir compresses the changes of the model: "+
		"--set compress.kind=identity --set compress.down.kind=identity sends them exactly",
		c.bytesPerSecond*8/1e6, cost)
}

// measureEncoding returns the seconds in which this machine compresses one parameter.
func measureEncoding() float64 {
	const dim, trials = 1 << 18, 3
	cfg := compress.DefaultConfig()
	cfg.Compressor, cfg.Feedback = compress.TopK{Share: compress.Share{Density: 0.5, Values: compress.Int2}}, compress.EC{Beta: 1}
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
