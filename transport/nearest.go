package transport

import (
	"context"
	"net/url"
	"slices"
	"time"
)

// latencyProbeTimeout is how long a server may take to accept a connection and count as reachable.
const latencyProbeTimeout = 500 * time.Millisecond

// sortByLatency sorts servers by the time that it takes to connect to them, fastest first.
// Unreachable servers come last.
func (d *dialer) sortByLatency(ctx context.Context, urls []string) []string {
	if len(urls) < 2 {
		return urls
	}
	ctx, stop := context.WithTimeout(ctx, latencyProbeTimeout)
	defer stop()
	answers := make(chan string, len(urls))
	for _, server := range urls {
		go func() {
			if !d.isReachable(ctx, server) {
				server = ""
			}
			answers <- server
		}()
	}
	var sorted []string
	for range urls {
		if server := <-answers; server != "" {
			sorted = append(sorted, server)
		}
	}
	for _, server := range urls {
		if !slices.Contains(sorted, server) {
			sorted = append(sorted, server)
		}
	}
	return sorted
}

// isReachable reports whether a server accepts a connection.
func (d *dialer) isReachable(ctx context.Context, server string) bool {
	u, err := url.Parse(server)
	if err != nil {
		return false
	}
	conn, err := d.dial(ctx, u.Host)
	if err != nil {
		return false
	}
	return conn.Close() == nil
}
