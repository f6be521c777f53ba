package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const sampleInterval = 5 * time.Second

// metricSeries holds samples of a node metric over time.
type metricSeries struct {
	mu     sync.Mutex
	values []float64
}

func (s *metricSeries) add(v float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = append(s.values, v)
}

// metricGrowth is the mean of a metric in the second and in the last third of the soak.
type metricGrowth struct {
	Second float64 `json:"second_third"`
	Last   float64 `json:"last_third"`
}

func (g metricGrowth) String() string { return fmt.Sprintf("%.0f, then %.0f", g.Second, g.Last) }

func (s *metricSeries) growth() metricGrowth {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := len(s.values) / 3
	if n == 0 {
		return metricGrowth{}
	}
	return metricGrowth{mean(s.values[n : 2*n]), mean(s.values[2*n:])}
}

func mean(of []float64) (m float64) {
	for _, v := range of {
		m += v / float64(len(of))
	}
	return m
}

// sampleResourceUsage measures the nodes until ctx is done.
func (c *cluster) sampleResourceUsage(ctx context.Context) {
	client := &http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{TLSClientConfig: c.tlsConfig}}
	defer client.CloseIdleConnections()
	for sleep(ctx, sampleInterval) {
		for _, n := range c.topology.Nodes {
			figures, err := c.metrics(ctx, client, "https://"+n.HTTPAddr()+"/metrics")
			if err != nil {
				continue // the node is down
			}
			c.memorySamples.add(figures["process_resident_memory_bytes"] / 1e6)
			c.goroutineSamples.add(figures["go_goroutines"])
		}
	}
}

// metrics returns the metrics of a node that have no labels.
func (c *cluster) metrics(ctx context.Context, client *http.Client, url string) (map[string]float64, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	answer, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	figures := map[string]float64{}
	lines := bufio.NewScanner(answer.Body)
	for lines.Scan() {
		if name, value, ok := strings.Cut(lines.Text(), " "); ok {
			if v, err := strconv.ParseFloat(value, 64); err == nil {
				figures[name] = v
			}
		}
	}
	return figures, lines.Err()
}

// checkForLeaks reports a leak if a metric grew by more than 50% plus a margin for noise.
func (c *cluster) checkForLeaks(memory, routines metricGrowth) {
	if memory.Last > 1.5*memory.Second+20 {
		c.reportFinding("the nodes' memory grows: %s MB", memory)
	}
	if routines.Last > 1.5*routines.Second+20 {
		c.reportFinding("the nodes' goroutines grow: %s", routines)
	}
}
