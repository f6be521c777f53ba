package sweep

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"weir/cli/console"
)

// Shard is one of several processes that divide the runs of a sweep. A plain sweep has the zero value.
type Shard struct{ index, count int }

// ParseShard parses the value of --shard, which may be empty.
func ParseShard(text string) (Shard, error) {
	if text == "" {
		return Shard{}, nil
	}
	first, second, _ := strings.Cut(text, "/")
	index, indexErr := strconv.Atoi(first)
	count, countErr := strconv.Atoi(second)
	if indexErr != nil || countErr != nil || count < 1 {
		return Shard{}, console.Usagef("--shard %s: must be a shard's number and the number of shards, such as 0/4", text)
	}
	if index < 0 || index >= count {
		return Shard{}, console.Usagef("--shard %s: shards are numbered from 0/%d to %d/%d", text, count, count-1, count)
	}
	return Shard{index, count}, nil
}

// SelectRuns returns the indices of the shard's runs, among runs that are ordered by seed. The seeds
// of one config are dealt to consecutive shards, so that no shard gets all runs of a costly config.
func (s Shard) SelectRuns(runs, seeds int) (own []int) {
	order := make([]int, runs)
	for i := range order {
		order[i] = i
	}
	if s.count == 0 {
		return order
	}
	configs := max(1, runs/seeds)
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(a%configs, b%configs) })
	for position, i := range order {
		if position%s.count == s.index {
			own = append(own, i)
		}
	}
	slices.Sort(own)
	return own
}
