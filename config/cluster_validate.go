package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"
)

// clusterValidator collects the validation errors of a cluster file.
type clusterValidator struct {
	Cluster
	errs []error
}

func (c *clusterValidator) require(ok bool, key, format string, args ...any) {
	if !ok {
		c.errs = append(c.errs, c.newError(key, format, args...))
	}
}

// minHeartbeatTimeout is the shortest heartbeat timeout that a busy machine can meet.
const minHeartbeatTimeout = 20 * time.Millisecond

// Validate returns all errors in c joined, each an *Error, or nil. It does not check the workers'
// clients against a config; Cluster.For does.
func (c Cluster) Validate() error {
	check := &clusterValidator{Cluster: c}
	check.require(len(c.Run) <= maxNameBytes, "run", "must have at most %d bytes", maxNameBytes)
	check.require(len(c.Nodes) > 0, "nodes", "must list the coordinator nodes, such as [{id: node-1, host: 10.0.0.1}]")
	check.require(len(c.Nodes) <= maxNodes, "nodes", "must list at most %d nodes: every node takes part in every raft commit", maxNodes)
	names := map[string]string{"operator": "", "authority": ""} // the key that first used each id; "" for reserved ids
	addresses := make(map[string]string)
	for i, n := range c.Nodes {
		key := fmt.Sprintf("nodes[%d]", i)
		check.checkID(names, key+".id", n.ID)
		check.checkHost(key+".host", n.Host)
		check.require(n.Gate == "" || strings.HasPrefix(n.Gate, "https://"), key+".gate", "must be an address that begins with https://")
		for _, port := range []struct {
			key  string
			port int
		}{{"raft", n.Raft}, {"nats", n.NATS}, {"routes", n.Routes}, {"http", n.HTTP}} {
			check.checkPort(addresses, key+"."+port.key, n.Host, port.port)
		}
	}
	for i, w := range c.Workers {
		key := fmt.Sprintf("workers[%d]", i)
		check.checkID(names, key+".id", w.ID)
		check.require(w.Clients.Len() > 0, key+".clients", "must name the clients that the worker hosts, such as 0-12,20")
	}
	check.checkSharedClients()
	heartbeat, election := time.Duration(c.Timeouts.Heartbeat), time.Duration(c.Timeouts.Election)
	check.require(heartbeat == 0 || heartbeat >= minHeartbeatTimeout, "timeouts.heartbeat", "must be at least %v", minHeartbeatTimeout)
	check.require(
		election == 0 || election >= heartbeat,
		"timeouts.election",
		"must be at least timeouts.heartbeat, because a vote also waits for a disk write",
	)
	check.checkExternalNATS()
	return joinErrors(check.errs)
}

// checkSharedClients refuses a client that two workers host. It sorts their ranges, since there may be too many to compare in pairs.
func (c *clusterValidator) checkSharedClients() {
	type hostedRange struct {
		idRange
		worker int
	}
	var all []hostedRange
	for i, w := range c.Workers {
		for _, r := range w.Clients.ranges {
			all = append(all, hostedRange{r, i})
		}
	}
	slices.SortStableFunc(all, func(a, b hostedRange) int { return cmp.Compare(a.first, b.first) })
	isReported := map[int]bool{}
	var furthest hostedRange
	for i, r := range all {
		earlier, later := min(furthest.worker, r.worker), max(furthest.worker, r.worker)
		if i > 0 && r.first <= furthest.last && !isReported[later] {
			isReported[later] = true
			key := fmt.Sprintf("workers[%d].clients", later)
			c.require(false, key, "client %d is on workers[%d], %s, already", r.first, earlier, c.Workers[earlier].ID)
		}
		if i == 0 || r.last > furthest.last {
			furthest = r
		}
	}
}

// checkID checks that an id is unique, and valid as a folder name and in a NATS subject.
func (c *clusterValidator) checkID(names map[string]string, key, id string) {
	if id == "" || len(id) > maxNameBytes || !containsOnly(id, idCharacters) {
		c.require(false, key, "must be a name of letters, digits, - and _, at most %d bytes", maxNameBytes)
		return
	}
	first, taken := names[id]
	c.require(!taken || first != "", key, "is reserved for a folder of credentials: choose another id")
	c.require(!taken || first == "", key, "duplicates %s", first)
	names[id] = key
}

const idCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

func (c *clusterValidator) checkHost(key, host string) {
	isName := host != "" && containsOnly(host, idCharacters+".") && !strings.HasPrefix(host, "-")
	c.require(isName || net.ParseIP(host) != nil, key,
		"must be a host name or IP address that the other machines can reach, without a port")
	ip := net.ParseIP(host)
	c.require(ip == nil || !ip.IsUnspecified(), key, "must be the address that others connect to, not a wildcard listen address")
}

func (c *clusterValidator) checkPort(addresses map[string]string, key, host string, port int) {
	if port < 1 || port > 65535 {
		c.require(false, key, "must be a port between 1 and 65535")
		return
	}
	at := hostPort(host, port)
	first, taken := addresses[at]
	c.require(!taken, key, "address %s is already used by %s", at, first)
	if !taken {
		addresses[at] = key
	}
}

func (c *clusterValidator) checkExternalNATS() {
	if c.NATS.URL == "" {
		c.require(c.NATS.Credentials == "", "nats.credentials", "has no effect without nats.url: the embedded server has its own keys")
		c.require(c.NATS.CA == "", "nats.ca", "has no effect without nats.url: the embedded server uses the run's certificate authority")
		return
	}
	for _, each := range c.NATSURLs() {
		u, err := url.Parse(each)
		ok := err == nil && (u.Scheme == "nats" || u.Scheme == "tls") && u.Hostname() != "" && u.User == nil
		c.require(ok, "nats.url", "must be nats://host:4222 or tls://host:4222, or a comma-separated list; "+
			"put credentials in nats.credentials")
	}
}

// containsOnly reports whether every character of text is in letters.
func containsOnly(text, letters string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return !strings.ContainsRune(letters, r) })
}
