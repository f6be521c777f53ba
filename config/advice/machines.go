package advice

import (
	"cmp"
	"fmt"
	"math"
	"reflect"

	"weir/compress"
	"weir/config"
	"weir/kind"
)

// DownloadLess suggests the next step in compressing the versions that clients download. The steps
// that cost the least accuracy come first.
func DownloadLess(c config.Config) string {
	const effect = "shortens downloads" + PricePrefix + "accuracy, since clients then train on an inexact model"
	sparser := cmp.Or(suggestOverrideIfValid(c, scaledSetting(c, "compress.down.density", .25), effect),
		suggestOverrideIfValid(c, scaledSetting(c, "compress.down.k", .25), effect),
		suggestOverridesIfValid(c, effect, "compress.down", "kind=topk", "density=0.1", "values=int4"))
	if !c.Compress.Down.IsLossless() {
		return sparser
	}
	if values, _ := kind.Lookup(reflect.ValueOf(c), "compress.values"); values.IsValid() && !values.Equal(reflect.ValueOf(compress.FP32)) {
		packed := suggestOverrideIfValid(c, "compress.down.format=packed", "sends the same versions in fewer bytes"+PricePrefix+"CPU time")
		return cmp.Or(packed, RoundVersions(c))
	}
	return RoundVersions(c)
}

// RoundVersions suggests a format that makes the download of a whole model smaller.
func RoundVersions(c config.Config) string {
	const effect = "sends a whole model in a quarter of the bytes" + PricePrefix + "8-bit versions"
	return suggestOverrideIfValid(c, "compress.down.format=int8", effect)
}

// SpareWorker suggests how to stop waiting for a slow worker, which hosts the given number of
// clients. The other arguments are those of SpareSlow.
func SpareWorker(c config.Config, clients, steps int, dataShare float64) string {
	rounds, is := findRoundsThatMaySkip(c)
	if !is {
		return SpareSlow(c, steps, dataShare)
	}
	own, _ := rounds.Enough()
	share := math.Floor(10*float64(c.Clients.Count-clients)/float64(c.Clients.Count)) / 10
	if share <= 0 || share >= cmp.Or(own, 1) {
		return SpareSlow(c, steps, dataShare)
	}
	return suggestOverrideIfValid(c, fmt.Sprint("aggregate.quorum=", share), "closes rounds without its clients"+describeNeglect(dataShare))
}
