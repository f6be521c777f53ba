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

// PublishAll suggests downloads that hold every step, for a published model that lags behind.
func PublishAll(c config.Config) string {
	sets := []string{"kind=identity"}
	if !c.Compress.Down.Format.RoundsVersions() {
		sets = append(sets, "format=int8")
	}
	const effect = "publishes every step" + PricePrefix + "larger downloads"
	// A density that was given with --set rules out a kind without one.
	return cmp.Or(suggestOverridesIfValid(c, effect, "compress.down", sets...),
		suggestOverrideIfValid(c, "compress.down.density=1", effect))
}

// StopRounding suggests exact versions, for steps that are smaller than their format's precision.
func StopRounding(c config.Config) string {
	return suggestOverrideIfValid(c, "compress.down.format=plain", "keeps small steps"+PricePrefix+"larger downloads of a whole model")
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
