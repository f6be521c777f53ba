package advice

import (
	"cmp"
	"fmt"
	"math"

	"weir/aggregate"
	"weir/config"
)

// DownloadLess suggests compressing the versions that workers download.
func DownloadLess(c config.Config) string {
	const effect = "shortens downloads"
	if !c.Compress.Versions().Lossless() {
		return suggestOverrideIfValid(c, scaledSetting(c, "compress.down.density", .25), effect)
	}
	return suggestOverrideIfValid(c, "compress.down.kind=topk", effect)
}

// SpareWorker suggests how to stop waiting for a slow worker, which hosts the given number of
// clients. Steps is the typical number per round.
func SpareWorker(c config.Config, clients, steps int) string {
	rounds, is := c.Aggregate.Policy.(aggregate.Quorate)
	if !is {
		return SpareSlow(c, steps)
	}
	own, _ := rounds.Enough()
	share := math.Floor(10*float64(c.Clients.Count-clients)/float64(c.Clients.Count)) / 10
	if share <= 0 || share >= cmp.Or(own, 1) {
		return SpareSlow(c, steps)
	}
	return suggestOverrideIfValid(c, fmt.Sprint("aggregate.quorum=", share), "closes rounds without its clients")
}
