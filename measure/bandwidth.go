package measure

import (
	"cmp"
	"slices"

	"weir/fleet"
)

// minTransferPairs is the minimum number of transfer pairs needed to estimate a bandwidth.
const minTransferPairs = 8

// transferSlope is the marginal time per byte between two transfers of a client, and their size
// difference.
type transferSlope struct{ nanosPerByte, sizeDiffBytes float64 }

// estimateBandwidths estimates every client's bandwidth in one direction, and returns the range of
// transfer sizes. transfer returns the size and duration of a round's transfer, and rate points to
// the field for the result. Clients with few transfers get the estimate pooled over all clients. If
// most transfers have the same size, the bandwidth stays unknown: the exceptions, where a worker
// already had the version or requested it twice, do not reveal the bandwidth.
func estimateBandwidths(
	histories []clientHistory, transfer func(roundTiming) (bytes int, took int64), rate func(*clientHistory) *fleet.Rate,
) SizeRange {
	var all []transferSlope
	sizes := SizeRange{Least: -1}
	// No large transfer can be faster than its link. A small one can, within the burst of a rate limiter.
	bound := func(rounds []roundTiming, perByte float64) float64 {
		for _, r := range rounds {
			if bytes, took := transfer(r); bytes > 0 && 2*bytes >= sizes.Most {
				perByte = min(perByte, float64(took)/float64(bytes))
			}
		}
		return perByte
	}
	clientSlopes := make([][]transferSlope, len(histories))
	transfers := 0
	for i := range histories {
		for _, r := range histories[i].rounds {
			bytes, _ := transfer(r)
			transfers += min(1, bytes)
			sizes.Most = max(sizes.Most, bytes)
			if sizes.Least < 0 || bytes < sizes.Least {
				sizes.Least = bytes
			}
		}
		clientSlopes[i] = pairwiseTransferSlopes(histories[i].rounds, transfer)
		all = append(all, clientSlopes[i]...)
	}
	if len(all) < max(minTransferPairs, transfers/6) {
		return sizes
	}
	pooled := weightedMedianSlope(all)
	for i := range histories {
		perByte := pooled
		if len(clientSlopes[i]) >= minTransferPairs {
			perByte = weightedMedianSlope(clientSlopes[i])
		}
		if perByte = bound(histories[i].rounds, perByte); perByte > 0 {
			*rate(&histories[i]) = fleet.Rate(8e9 / perByte).Rounded()
		}
	}
	return sizes
}

// pairwiseTransferSlopes sorts the transfers by size and pairs each with the one half the list
// further on (Theil's incomplete method, 1950). Empty transfers are skipped, since they also saved
// the message latency.
func pairwiseTransferSlopes(rounds []roundTiming, transfer func(roundTiming) (int, int64)) []transferSlope {
	size := func(r roundTiming) int { bytes, _ := transfer(r); return bytes }
	sorted := slices.SortedStableFunc(slices.Values(rounds), func(a, b roundTiming) int { return cmp.Compare(size(a), size(b)) })
	empty, _ := slices.BinarySearchFunc(sorted, 1, func(r roundTiming, one int) int { return cmp.Compare(size(r), one) })
	sorted = sorted[empty:]
	var all []transferSlope
	for i, half := 0, len(sorted)/2; i < half; i++ {
		small, short := transfer(sorted[i])
		large, long := transfer(sorted[i+len(sorted)-half])
		if bytes := float64(large - small); bytes > 0 {
			all = append(all, transferSlope{float64(long-short) / bytes, bytes})
		}
	}
	return all
}

// weightedMedianSlope returns the median of the slopes, weighted by size difference. It returns 0
// if a quarter of the weight is on non-positive slopes, because size then does not explain
// duration.
func weightedMedianSlope(all []transferSlope) float64 {
	slices.SortFunc(all, func(a, b transferSlope) int { return cmp.Compare(a.nanosPerByte, b.nanosPerByte) })
	total := 0.
	for _, s := range all {
		total += s.sizeDiffBytes
	}
	at := 0.
	for _, s := range all {
		if at += s.sizeDiffBytes; at >= total/4 && s.nanosPerByte <= 0 {
			return 0
		}
		if at >= total/2 {
			return s.nanosPerByte
		}
	}
	return 0
}
