package web

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"testing"
)

func TestBrowse(t *testing.T) {
	nan := math.NaN()
	all := []ClientStatus{
		{ID: 0, Worker: "Paris-1", State: Idle, Updates: 5, LastLoss: nan},
		{ID: 1, Worker: "Paris-1", State: Working, Updates: 9, LastLoss: 0.5},
		{ID: 2, Worker: "rome-1", State: Working, Updates: 5, LastLoss: 0.25},
		{ID: 12, State: Absent, LastLoss: nan},
	}
	for _, c := range []struct {
		query, want string
	}{
		{"", "[0 1 2 12]"},
		{"find=2", "[2]"}, // a number is whole
		{"find=paris+work", "[1]"},
		{"find=paris+rome", "[]"},
		{"sort=updates", "[12 0 2 1]"},
		{"sort=-updates", "[1 0 2 12]"},
		{"sort=-loss", "[1 2 0 12]"}, // without one they come last
		{"sort=nonsense&page=x", "[0 1 2 12]"},
	} {
		q, err := url.ParseQuery(c.query)
		if err != nil {
			t.Fatal(err)
		}
		got := []uint32{}
		for _, found := range parseClientQuery(q).FilterAndSort(all) {
			got = append(got, found.ID)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", c.query, got, c.want)
		}
	}
	for page, want := range map[int]string{-3: "0-25", 0: "0-25", 1: "0-25", 2: "25-50", 3: "50-51", 4: "50-51"} {
		if first, end := (ClientQuery{Page: page}).PageRange(51); fmt.Sprintf("%d-%d", first, end) != want {
			t.Errorf("page %d: %d-%d, want %s", page, first, end, want)
		}
	}
	if first, end := (ClientQuery{Page: 2}).PageRange(0); first != 0 || end != 0 {
		t.Errorf("nobody found: %d-%d", first, end)
	}
}

// Clients of a game have no loss: the table has no column for it, nor a link that sorts by it.
func TestTableOfAGamesClients(t *testing.T) {
	s := &Status{Metrics: map[string]float64{"residual": 0}, Clients: []ClientStatus{{ID: 0, Worker: "worker-1"}}}
	table := clientTable(s, ClientQuery{})
	if n := len(table.Head); slices.Contains(table.Head, "last loss") || len(table.Rows[0]) != n || len(table.Pager.Sorts) != n ||
		table.Rows[0][n-1].Text != "worker-1" {
		t.Errorf("%+v", table)
	}
}
