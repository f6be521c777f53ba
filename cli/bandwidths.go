package cli

import (
	"fmt"
	"reflect"
	"slices"

	"weir/fleet"
	"weir/internal/words"
	"weir/measure"
)

// describeUnknownBandwidths returns a warning if some machines' uploads would take the same time at any size.
func describeUnknownBandwidths(all *fleet.Machines) string {
	hasLink, unknown := map[string]bool{}, 0
	for _, w := range all.Workers {
		hasLink[w.Name] = w.Up > 0
	}
	for _, m := range all.Clients {
		if m.Up == 0 && !hasLink[m.Worker] && all.Nodes.Link == 0 {
			unknown++
		}
	}
	if unknown == 0 {
		return ""
	}
	return fmt.Sprintf("the bandwidth of %d of %s is unknown, so their transfers take the same time at any size: "+
		"calibrate with a second run that has another compress.kind", unknown, words.Count(len(all.Clients), "client"))
}

// differInCompression reports whether the candidates' transfers differ in size by their configs.
func differInCompression(all []measure.Candidate) bool {
	return slices.ContainsFunc(all, func(c measure.Candidate) bool {
		a, b := c.Config.Compress, all[0].Config.Compress
		return !reflect.DeepEqual(a.Compressor, b.Compressor) || !reflect.DeepEqual(a.Down, b.Down)
	})
}
