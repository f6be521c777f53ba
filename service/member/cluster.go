package member

import (
	"fmt"

	"weir/config"
	"weir/internal/json"
	"weir/keys"
	"weir/service"
)

// The files that a machine writes into the folder of a run.
const (
	ClusterFile  = "cluster.yaml"
	KeysFolder   = "keys"
	BundleFolder = "submitted" // the unpacked bundle
	StateFolder  = "state"     // the data folder of the run's node or worker
)

// NodeInSlot returns the addresses of a server's node in a run slot. Slot 0 is the service's own raft.
func NodeInSlot(server service.Member, slot int) config.Node {
	first := server.Ports + slot*service.PortsPerNode
	return config.Node{ID: server.Name, Host: server.Host, Raft: first, NATS: first + 1, Routes: first + 2, HTTP: first + 3}
}

// BuildClusterFile returns a run's cluster file for a server or a site. A site reaches the nodes through the
// servers' HTTPS tunnels, and learns nothing about the other sites.
func BuildClusterFile(v *service.View, r *service.Run, tunnelled bool) []byte {
	var nodes, workers []map[string]any
	for _, server := range serversOfRun(v, r) {
		n := NodeInSlot(server, r.Slot)
		node := map[string]any{"id": n.ID, "host": n.Host, "raft": n.Raft, "nats": n.NATS, "routes": n.Routes, "http": n.HTTP}
		if tunnelled {
			node["gate"] = fmt.Sprintf("%s/runs/%d/gate", URL(server), r.Number)
		}
		nodes = append(nodes, node)
	}
	hosted := map[uint32]bool{}
	add := func(name string, ids []uint32) {
		if len(ids) > 0 {
			workers = append(workers, map[string]any{"id": name, "clients": config.NewClientIDs(ids).String()})
		}
		for _, id := range ids {
			hosted[id] = true
		}
	}
	for _, s := range r.Seats {
		add(s.Site, s.ClientIDs())
	}
	var rest []uint32
	for id := range uint32(r.Clients) {
		if !hosted[id] {
			rest = append(rest, id)
		}
	}
	add(service.OtherSitesName, rest)
	// always encodes; JSON is valid YAML
	text, _ := json.MarshalIndent(map[string]any{"nodes": nodes, "workers": workers}) //nolint:errcheck
	return text
}

func serversOfRun(v *service.View, r *service.Run) (servers []service.Member) {
	for _, name := range r.Servers {
		if server, still := v.Server(name); still {
			servers = append(servers, server)
		}
	}
	return servers
}

// DeriveRunKeys derives the member's credentials for a role in a run. It adds the key files to files,
// under folder, and returns the matching user.
func (l *Link) DeriveRunKeys(v *service.View, r *service.Run, role keys.Role, folder string, files map[string][]byte) keys.User {
	var nodes [][]byte
	for _, server := range serversOfRun(v, r) {
		nodes = append(nodes, server.Cert)
	}
	user, own := l.Key.DeriveRunKeys(fmt.Sprint(v.ID, " ", r.Number), role, nodes)
	for name, content := range own {
		files[folder+"/"+name] = content
	}
	return user
}
