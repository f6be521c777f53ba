package learn

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"weir/internal/words"
	"weir/kind"
	"weir/problem"
	"weir/problem/learn/dataset"
	"weir/problem/learn/partition"
)

// maxSentNameBytes limits the clients' names on a cluster, where a description must fit into one message.
const maxSentNameBytes = 128 << 10

// announcePartition adds the partition to the description, with the owners that became clients. If the
// partition ignores the owners of set, which is the whole data set, it says so.
func (p *Problem) announcePartition(c Config, set *dataset.Set, r *problem.Run) {
	text := c.Partition.describe()
	var names []string
	natural, isNatural := c.Partition.Rule.(partition.Natural)
	switch owners := describeOwners(set); {
	case isNatural:
		names = make([]string, r.Clients)
		for i, owner := range natural.ChooseOwners(set, r.Clients) {
			names[i] = owner.Name
		}
		if len(names) < len(set.Owners) {
			owners = fmt.Sprintf("%d largest of the %s", len(names), owners)
		}
		text += ": the clients are the " + owners
		if n := countRowsWithoutOwner(set); n > 0 {
			p.Warnings = append(p.Warnings, "left out "+words.Count(n, "row")+" whose client is empty, or a word for a missing "+
				"value such as NA: if that is a site, give it another name")
		}
	case len(set.Owners) > 1:
		text += ", which ignores the " + owners
		if c.Owners != "" || !r.StatesPartition {
			p.Warnings = append(p.Warnings, fmt.Sprintf("the partition %s ignores the %s: to make each a client, "+
				"set problem.partition.kind=natural and clients.count=%d",
				partition.Rules.NameOf(c.Partition.Rule), owners, len(set.Owners)))
		}
	}
	if c.Owners != "" && set.Column == "" {
		p.Warnings = append(p.Warnings, "problem.clients has no effect, since "+set.Name+" is no table: remove the key")
	}
	if r.Cluster && len(strings.Join(names, `","`)) > maxSentNameBytes {
		names, text = nil, text+"; only a simulation records that many names"
	}
	p.Partition, p.ClientNames = text, names
}

func countRowsWithoutOwner(set *dataset.Set) int {
	if !slices.ContainsFunc(set.Columns, func(c dataset.Column) bool { return c.Use == dataset.ClientUse }) {
		return 0
	}
	rows := set.Train.Len()
	for _, owner := range set.Owners {
		rows -= len(owner.Samples)
	}
	return rows
}

// describe names the partition with its numbers, such as "dirichlet (alpha 0.5)".
func (p Partition) describe() string {
	text := partition.Rules.NameOf(p.Rule)
	kind.Walk(reflect.ValueOf(&p).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) {
		if v.CanInt() || v.CanFloat() {
			text += " (" + key + " " + kind.Text(v) + ")"
		}
	})
	return text
}

// describeOwners counts the owners of a data set, such as "3 values of column region".
func describeOwners(set *dataset.Set) string {
	switch i := slices.IndexFunc(set.Columns, func(c dataset.Column) bool { return c.Use == dataset.ClientUse }); {
	case i >= 0:
		return words.Count(len(set.Owners), "value") + " of column " + problem.Brief(set.Columns[i].Name)
	case set.Symbols > 0:
		return words.Count(len(set.Owners), "speaker")
	}
	return words.Count(len(set.Owners), "table")
}
