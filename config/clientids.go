package config

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// ClientIDs is a set of client ids, written as a list of ranges such as 0-12,20.
type ClientIDs struct {
	ranges []idRange // ascending, neither overlapping nor adjacent
}

// idRange is the inclusive range of ids from first to last.
type idRange struct{ first, last uint32 }

// NewClientIDs returns the set of the given ids.
func NewClientIDs(ids []uint32) ClientIDs {
	spans := make([]idRange, len(ids))
	for i, id := range ids {
		spans[i] = idRange{id, id}
	}
	return mergeRanges(spans)
}

// mergeRanges returns the union of the ranges.
func mergeRanges(spans []idRange) ClientIDs {
	slices.SortFunc(spans, func(a, b idRange) int { return int(int64(a.first) - int64(b.first)) })
	var out []idRange
	for _, s := range spans {
		if n := len(out); n > 0 && int64(s.first) <= int64(out[n-1].last)+1 {
			out[n-1].last = max(out[n-1].last, s.last)
		} else {
			out = append(out, s)
		}
	}
	return ClientIDs{out}
}

// All returns the ids in ascending order.
func (c ClientIDs) All() iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, s := range c.ranges {
			for id := s.first; ; id++ {
				if !yield(id) {
					return
				}
				if id == s.last {
					break
				}
			}
		}
	}
}

// Has reports whether the set contains a client.
func (c ClientIDs) Has(id uint32) bool {
	_, found := slices.BinarySearchFunc(c.ranges, id, func(s idRange, id uint32) int {
		switch {
		case s.last < id:
			return -1
		case s.first > id:
			return 1
		}
		return 0
	})
	return found
}

// Len returns the number of clients in the set.
func (c ClientIDs) Len() int {
	n := 0
	for _, s := range c.ranges {
		n += int(s.last-s.first) + 1
	}
	return n
}

// String formats the set in the form that UnmarshalText parses.
func (c ClientIDs) String() string {
	var parts []string
	for _, s := range c.ranges {
		part := strconv.FormatUint(uint64(s.first), 10)
		if s.last > s.first {
			part += "-" + strconv.FormatUint(uint64(s.last), 10)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ",")
}

// MarshalText formats the set in the form that UnmarshalText parses.
func (c ClientIDs) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads ids and ranges separated by commas, such as 0-12,20. Each id may occur once.
// Empty text is the empty set.
func (c *ClientIDs) UnmarshalText(text []byte) error {
	var spans []idRange
	size := 0
	if len(text) > 0 {
		for part := range strings.SplitSeq(string(text), ",") {
			s, err := parseIDRange(strings.TrimSpace(part))
			if err != nil {
				return err
			}
			spans = append(spans, s)
			size += int(s.last-s.first) + 1
		}
	}
	set := mergeRanges(spans)
	if set.Len() != size {
		return fmt.Errorf("must name each client once")
	}
	*c = set
	return nil
}

func parseIDRange(part string) (idRange, error) {
	low, high, isRange := strings.Cut(part, "-")
	if !isRange {
		high = low
	}
	first, err := strconv.ParseUint(low, 10, 32)
	if err != nil {
		return idRange{}, fmt.Errorf("must be client numbers and ranges such as 0-12,20: %q is neither", part)
	}
	last, err := strconv.ParseUint(high, 10, 32)
	if err != nil || last < first {
		return idRange{}, fmt.Errorf("must be client numbers and ranges such as 0-12,20: %q is neither", part)
	}
	if last >= maxClients {
		return idRange{}, fmt.Errorf("must be below %d, the maximum number of clients", maxClients)
	}
	return idRange{uint32(first), uint32(last)}, nil
}
