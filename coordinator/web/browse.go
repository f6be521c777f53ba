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

// ClientQuery selects the clients that a status shows, by filter, sort order and page.
type ClientQuery struct {
	Find string // search words; each must match a client's id, a prefix of its state, or part of its worker's name
	Sort string // a key of sortOrders; a leading - sorts in descending order
	Page int    // starts at 1
}

// clientsPerPage is the number of clients on a page.
const clientsPerPage = 25

// sortOrders maps each sortable column to its comparison function. Ties stay in id order, and NaN
// (a missing value) sorts first.
var sortOrders = map[string]func(a, b *ClientStatus) int{
	"client":    func(a, b *ClientStatus) int { return cmp.Compare(a.ID, b.ID) },
	"state":     func(a, b *ClientStatus) int { return cmp.Compare(a.State, b.State) },
	"worker":    func(a, b *ClientStatus) int { return cmp.Compare(a.Worker, b.Worker) },
	"staleness": func(a, b *ClientStatus) int { return cmp.Compare(a.Staleness, b.Staleness) },
	"updates":   func(a, b *ClientStatus) int { return cmp.Compare(a.Updates, b.Updates) },
	"loss":      func(a, b *ClientStatus) int { return cmp.Compare(a.LastLoss, b.LastLoss) },
	"blocked":   func(a, b *ClientStatus) int { return cmp.Compare(a.Blocked, b.Blocked) },
}

// Validate returns an error for an unknown column.
func (b ClientQuery) Validate() error {
	if b.Sort == "" || sortOrders[strings.TrimPrefix(b.Sort, "-")] != nil {
		return nil
	}
	return fmt.Errorf("%q: must be %s, with a leading - for descending order", b.Sort,
		strings.Join(slices.Sorted(maps.Keys(sortOrders)), ", "))
}

// FilterAndSort returns the matching clients, sorted.
func (b ClientQuery) FilterAndSort(all []ClientStatus) []ClientStatus {
	var found []ClientStatus
	words := strings.Fields(strings.ToLower(b.Find))
	for i := range all {
		if all[i].matches(words) {
			found = append(found, all[i])
		}
	}
	column, descending := strings.CutPrefix(b.Sort, "-")
	if order := sortOrders[column]; order != nil {
		slices.SortStableFunc(found, func(x, y ClientStatus) int {
			if descending {
				return order(&y, &x)
			}
			return order(&x, &y)
		})
	}
	return found
}

func (c *ClientStatus) matches(words []string) bool {
	for _, w := range words {
		if w != strconv.Itoa(int(c.ID)) && !strings.HasPrefix(c.DescribeState(), w) && !strings.Contains(strings.ToLower(c.Worker), w) {
			return false
		}
	}
	return true
}

// parseClientQuery parses the client filter from a URL query, ignoring invalid parameters.
func parseClientQuery(q url.Values) ClientQuery {
	b := ClientQuery{Find: q.Get("find"), Sort: q.Get("sort")}
	b.Page, _ = strconv.Atoi(q.Get("page")) //nolint:errcheck // an invalid number selects the first page
	if b.Validate() != nil {
		b.Sort = ""
	}
	return b
}

// PageRange returns the index range of the current page, given the number of matching clients.
func (b ClientQuery) PageRange(found int) (first, end int) {
	pages := max(1, (found+clientsPerPage-1)/clientsPerPage)
	first = (min(max(b.Page, 1), pages) - 1) * clientsPerPage
	return first, min(first+clientsPerPage, found)
}

// relativeURL returns the relative URL that selects b.
func (b ClientQuery) relativeURL() string {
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

// toggleSort returns the selection after a click on a column header. Numeric columns sort
// descending first, the others ascending first, and a second click reverses the order.
func (b ClientQuery) toggleSort(column string) ClientQuery {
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
