package report

import (
	"fmt"
	"strings"

	"weir/record"
)

// maxClippedClientsNamed is how many of the most clipped clients DescribeClipping names.
const maxClippedClientsNamed = 5

// DescribeClipping says in one line how much of a run's updates was clipped, and whose the most.
func DescribeClipping(c *record.Clipping) string {
	if c.Updates == 0 {
		return fmt.Sprintf("all %d updates, to weight 0", c.Ignored)
	}
	var lowest []string
	for _, k := range c.Clients[:min(len(c.Clients), maxClippedClientsNamed)] {
		lowest = append(lowest, fmt.Sprintf("%d (%.2g)", k.Client, k.LowerFactor()))
	}
	return fmt.Sprintf("%d of %d updates; mean factor %.2g, lowest for clients %s",
		c.Clipped, c.Updates, c.Factor, strings.Join(lowest, ", "))
}
