package keys

import (
	"fmt"
	"net/url"

	"weir/config"
)

// Open loads the key folder dir for a process of a cluster. If dir is empty, Open returns nil for a
// cluster on loopback or with insecure set, and otherwise an error. An external NATS server on
// another machine must have TLS and credentials.
func Open(dir string, insecure bool, c config.Cluster) (*Folder, error) {
	if !insecure {
		if err := checkClusterAuthenticated(dir != "", c); err != nil {
			return nil, err
		}
	}
	if dir == "" {
		return nil, nil
	}
	return Load(dir)
}

// checkClusterAuthenticated returns an error if a part of the cluster is reachable without
// authentication.
func checkClusterAuthenticated(hasKeys bool, c config.Cluster) error {
	for _, n := range c.Nodes {
		if !hasKeys && !config.IsLoopback(n.Host) {
			return fmt.Errorf("%s is on %s, which others can reach, and there are no keys: create them with `weir keys make` "+
				"and pass their folder with --keys, or use --insecure on a trusted network", n.ID, n.Host)
		}
	}
	if c.NATS.URL == "" {
		return nil
	}
	for _, natsURL := range c.NATSURLs() {
		u, err := url.Parse(natsURL)
		if err != nil {
			return err
		}
		if !config.IsLoopback(u.Hostname()) && (u.Scheme != "tls" || c.NATS.Credentials == "") {
			return fmt.Errorf("the NATS at %s is not on this machine: configure TLS (nats.url: tls://...) and "+
				"nats.credentials, or use --insecure on a trusted network", natsURL)
		}
	}
	return nil
}
