package web

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Browse selects the clients that a status shows: by filter, order and page.
type Browse struct {
	Find string // words that must all match a client: its number, the start of its state, or a part of its worker's name
	Sort string // one of the keys of orders; after a -, from the largest
	Page int    // from 1
}

// pageRows is the number of clients on a page.
const pageRows = 25

// orders has the columns by which clients can be sorted. Ties keep the order of their numbers; NaN,
// a missing value, sorts below all others.
var orders = map[string]func(a, b *ClientStatus) int{
	"client":    func(a, b *ClientStatus) int { return cmp.Compare(a.ID, b.ID) },
	"state":     func(a, b *ClientStatus) int { return cmp.Compare(a.State, b.State) },
	"worker":    func(a, b *ClientStatus) int { return cmp.Compare(a.Worker, b.Worker) },
	"staleness": func(a, b *ClientStatus) int { return cmp.Compare(a.Staleness, b.Staleness) },
	"updates":   func(a, b *ClientStatus) int { return cmp.Compare(a.Updates, b.Updates) },
	"loss":      func(a, b *ClientStatus) int { return cmp.Compare(a.LastLoss, b.LastLoss) },
	"blocked":   func(a, b *ClientStatus) int { return cmp.Compare(a.Blocked, b.Blocked) },
}

// Validate returns an error for an unknown column.
func (b Browse) Validate() error {
	if b.Sort == "" || orders[strings.TrimPrefix(b.Sort, "-")] != nil {
		return nil
	}
	return fmt.Errorf("%q: must be %s, or one of them after a - for the largest first", b.Sort,
		strings.Join(slices.Sorted(maps.Keys(orders)), ", "))
}

// Of returns the matching clients, sorted.
func (b Browse) Of(all []ClientStatus) []ClientStatus {
	var found []ClientStatus
	words := strings.Fields(strings.ToLower(b.Find))
	for i := range all {
		if all[i].matches(words) {
			found = append(found, all[i])
		}
	}
	column, largest := strings.CutPrefix(b.Sort, "-")
	if order := orders[column]; order != nil {
		slices.SortStableFunc(found, func(x, y ClientStatus) int {
			if largest {
				return order(&y, &x)
			}
			return order(&x, &y)
		})
	}
	return found
}

func (c *ClientStatus) matches(words []string) bool {
	for _, w := range words {
		if w != strconv.Itoa(int(c.ID)) && !strings.HasPrefix(c.State, w) && !strings.Contains(strings.ToLower(c.Worker), w) {
			return false
		}
	}
	return true
}

// browsing reads a Browse from the address of a page, and ignores invalid parts.
func browsing(q url.Values) Browse {
	b := Browse{Find: q.Get("find"), Sort: q.Get("sort")}
	b.Page, _ = strconv.Atoi(q.Get("page")) //nolint:errcheck // then it is the first
	if b.Validate() != nil {
		b.Sort = ""
	}
	return b
}

// Part returns the range of the rows on the page, out of the given number.
func (b Browse) Part(found int) (first, end int) {
	pages := max(1, (found+pageRows-1)/pageRows)
	first = (min(max(b.Page, 1), pages) - 1) * pageRows
	return first, min(first+pageRows, found)
}

// link is the address of a Browse.
func (b Browse) link() string {
	q := url.Values{}
	for name, value := range map[string]string{"find": b.Find, "sort": b.Sort} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if b.Page > 1 {
		q.Set("page", strconv.Itoa(b.Page))
	}
	return "?" + q.Encode() + "#clients"
}

// sorted is the Browse after a click on a column: numbers in descending order, words in ascending
// order, and reversed by the next click.
func (b Browse) sorted(column string) Browse {
	b.Page = 0
	first, second := "-"+column, column
	if column == "client" || column == "state" || column == "worker" {
		first, second = second, first
	}
	if b.Sort == first {
		first = second
	}
	b.Sort = first
	return b
}
