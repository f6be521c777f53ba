package main

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// availability measures the throughput and downtime of the cluster under faults.
type availability struct {
	PerHour      float64   `json:"versions_an_hour"`
	Calm         float64   `json:"versions_an_hour_without_faults"`
	LongestPause float64   `json:"longest_pause_seconds"` // longest time without an acknowledged commit
	Restarts     []float64 `json:"restart_seconds"`       // from each start of a node until it was ready, sorted
}

func (a availability) String() string {
	text := fmt.Sprintf("%.0f versions per hour, %.0f%% of the fault-free rate; longest pause %.1f s",
		a.PerHour, 100*a.PerHour/a.Calm, a.LongestPause)
	if n := len(a.Restarts); n > 0 {
		text += fmt.Sprintf("\n%d node restarts: median time to ready %.1f s, maximum %.1f s (includes waiting for a majority)",
			n, a.Restarts[n/2], a.Restarts[n-1])
	}
	return text
}

// baselineDuration is the fault-free period at the start, which gives the baseline throughput.
const baselineDuration = 4 * time.Second

// measureAvailability computes the availability between began and ended from the workers' logs.
func (c *cluster) measureAvailability(began, ended time.Time) (a availability) {
	first := map[uint64]time.Time{} // by version
	for _, worker := range c.workers {
		c.scanWorkerLog(worker, func(e updateEvent) {
			if at, known := first[e.version]; e.outcome == "committed" && !e.at.IsZero() && (!known || e.at.Before(at)) {
				first[e.version] = e.at
			}
		})
	}
	times := []time.Time{began, ended}
	for _, at := range first {
		switch {
		case at.After(began) && at.Before(ended):
			times = append(times, at)
			a.PerHour += 1 / ended.Sub(began).Hours()
		case at.Before(began) && began.Sub(at) < baselineDuration:
			a.Calm += 1 / baselineDuration.Hours()
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	for i := range times[1:] {
		a.LongestPause = max(a.LongestPause, times[i+1].Sub(times[i]).Seconds())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	a.Restarts = slices.Sorted(slices.Values(c.restartSeconds))
	return a
}

// measureRestartTime records how long a restarted node takes to become ready, unless it exits
// first.
func (c *cluster) measureRestartTime(node string, p *process) {
	at, _ := c.topology.Node(node)
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{TLSClientConfig: c.tlsConfig}}
	defer client.CloseIdleConnections()
	for began := time.Now(); ; {
		select {
		case <-p.exited:
			return
		case <-time.After(100 * time.Millisecond):
		}
		if answer, err := client.Get("https://" + at.HTTPAddr() + "/readyz"); err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				c.mu.Lock()
				c.restartSeconds = append(c.restartSeconds, time.Since(began).Seconds())
				c.mu.Unlock()
				return
			}
		}
	}
}
