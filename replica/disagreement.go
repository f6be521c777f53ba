package replica

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"weir/internal/finding"
	"weir/problem"
)

// All prepared scripts validate one model on the same data, so their metrics should be equal. They are not quite
// equal if the validation draws random numbers, as it does for augmentation, masks or noise.
const (
	// maxRandomSpread is the relative difference that such a validation may cause.
	maxRandomSpread = 0.2
	// maxRoundingSpread is the relative difference up to which two losses show the same data, and no randomness.
	maxRoundingSpread = 1e-5
)

// scriptValue is a metric of one client.
type scriptValue struct {
	client int
	value  float64
}

func measureSpread(a, b scriptValue) float64 {
	if a.value == b.value {
		return 0
	}
	return math.Abs(a.value-b.value) / max(math.Abs(a.value), math.Abs(b.value))
}

// checkAgreement finds a script whose metrics of a version differ from the others'. best is checkpoint.best.
func checkAgreement(version uint64, all []problem.Own, best string) (found finding.Finding) {
	i := slices.IndexFunc(all, func(own problem.Own) bool { return len(own.Metrics) > 0 })
	if i < 0 {
		return found
	}
	for _, m := range all[i].Metrics {
		name := strings.ToLower(m.Name)
		isLoss := strings.Contains(name, "loss")
		isQuality := isLoss || m.Name == best || strings.Contains(name, "acc") || strings.Contains(name, "error")
		values := listScriptValues(all, m.Name)
		if !isQuality || strings.Contains(name, "train") || len(values) < 2 {
			continue
		}
		outlier, others := splitOutlier(values)
		reference, limit := others[len(others)/2], maxRandomSpread
		if isLoss && len(others) > 1 && measureSpread(others[0], others[len(others)-1]) <= maxRoundingSpread {
			limit = 2 * maxSharedTestSetSpread
		}
		switch spread := measureSpread(outlier, reference); {
		case isLoss && spread <= maxRoundingSpread && outlier.value != 0:
			return finding.Finding{} // a metric that differs is then of each machine's own training
		case spread > limit && found.Kind == "":
			found = finding.New(finding.MetricsDiffer, finding.Evidence{
				"version": version, "value": outlier.value, "reference": reference.client, "reference_value": reference.value,
			}).About(m.Name).Of(uint32(outlier.client))
		}
	}
	return found
}

// listScriptValues returns the finite values of a metric, in ascending order.
func listScriptValues(all []problem.Own, metric string) (values []scriptValue) {
	for _, own := range all {
		if value, isMeasured := own.Metrics.Get(metric); isMeasured && !math.IsNaN(value) && !math.IsInf(value, 0) {
			values = append(values, scriptValue{own.Client, value})
		}
	}
	slices.SortFunc(values, func(a, b scriptValue) int { return cmp.Or(cmp.Compare(a.value, b.value), a.client-b.client) })
	return values
}

// splitOutlier separates the end of at least two sorted values that is further from their median.
func splitOutlier(values []scriptValue) (outlier scriptValue, others []scriptValue) {
	last := len(values) - 1
	if median := values[last/2].value; median-values[0].value > values[last].value-median {
		return values[0], values[1:]
	}
	return values[last], values[:last]
}
