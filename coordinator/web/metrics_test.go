package web

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"weir/staleness"
)

// The histogram's buckets count what the ledger counted up to their bounds, its last bin and all.
func TestStalenessBuckets(t *testing.T) {
	var age staleness.Histogram
	for _, s := range []uint64{0, 0, 1, 4, 5, 6, 233, 234, 1000} {
		age.Add(s)
	}
	x := exporter{func() MetricValues { return MetricValues{Staleness: age} }}
	err := testutil.CollectAndCompare(x, strings.NewReader(`
# HELP weir_update_staleness_versions Staleness of admitted updates, in versions.
# TYPE weir_update_staleness_versions histogram
weir_update_staleness_versions_bucket{le="0"} 2
weir_update_staleness_versions_bucket{le="1"} 3
weir_update_staleness_versions_bucket{le="2"} 3
weir_update_staleness_versions_bucket{le="3"} 3
weir_update_staleness_versions_bucket{le="5"} 5
weir_update_staleness_versions_bucket{le="8"} 6
weir_update_staleness_versions_bucket{le="13"} 6
weir_update_staleness_versions_bucket{le="21"} 6
weir_update_staleness_versions_bucket{le="34"} 6
weir_update_staleness_versions_bucket{le="55"} 6
weir_update_staleness_versions_bucket{le="89"} 6
weir_update_staleness_versions_bucket{le="144"} 6
weir_update_staleness_versions_bucket{le="233"} 7
weir_update_staleness_versions_bucket{le="+Inf"} 9
weir_update_staleness_versions_sum 1483
weir_update_staleness_versions_count 9
`), "weir_update_staleness_versions")
	if err != nil {
		t.Error(err)
	}
}

func TestHiddenSizesAreAbsent(t *testing.T) {
	for hidesSizes, want := range map[bool]int{false: 2, true: 0} {
		x := exporter{func() MetricValues { return MetricValues{HidesSizes: hidesSizes} }}
		if got := testutil.CollectAndCount(x, "weir_received_bytes_total", "weir_log_since_snapshot_bytes"); got != want {
			t.Errorf("HidesSizes is %v: %d metrics, want %d", hidesSizes, got, want)
		}
	}
}
