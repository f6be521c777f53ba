package config

import (
	"strings"
	"testing"

	"weir/problem"
)

// A worker of joined scripts knows the sizes of its own clients only.
func TestFitsAcceptsUnknownSizesOfOtherWorkers(t *testing.T) {
	c, err := New("clients.count=4", "clients.concurrency=4")
	if err != nil {
		t.Fatal(err)
	}
	d := &problem.Description{Samples: []int{0, 64, 0, 160}, Private: true}
	if err := c.Fits(d); err != nil {
		t.Errorf("private sizes: %v", err)
	}
	d.Private = false
	if err := c.Fits(d); err == nil || !strings.Contains(err.Error(), "client 0 of 4 holds no data") {
		t.Errorf("public sizes: got %v, want an error for client 0", err)
	}
}
