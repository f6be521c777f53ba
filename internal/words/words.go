// Package words formats numbers and lists for people.
package words

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
)

// Count formats a number with a noun, such as "1 node" or "3 nodes". The plural must end in s.
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// ShortList lists the first three names, and summarises the rest as "and N more".
func ShortList(names []string) string { return listFirst(names, 3) }

// ListMachines is ShortList for the machines that a user has typed, who expects to see all of a few.
func ListMachines(names []string) string { return listFirst(names, 8) }

func listFirst(names []string, shown int) string {
	if more := len(names) - shown; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), more)
	}
	return strings.Join(names, ", ")
}

// Bytes formats a size with three digits, in decimal units: 512 B, 1.2 MB.
func Bytes(n uint64) string {
	rounded, _ := strconv.ParseFloat(fmt.Sprintf("%.3g", float64(n)), 64) //nolint:errcheck // the text is a number
	return humanize.SI(rounded, "B")
}
