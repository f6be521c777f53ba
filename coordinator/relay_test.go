package coordinator

import (
	"fmt"
	"testing"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/suite"
	"weir/transport"
)

// With real NATS servers and top-k, the nodes send at most 1.15 times what the workers download.
func TestRoutesCarryNoTransfers_Long(t *testing.T) {
	suite.Long(t)
	const workers = 4
	cfg := loadConfig(t, fmt.Sprintf(`
problem: {kind: none, dim: 100000}
clients: {count: %d, concurrency: 0, speed: {kind: fixed, median: 1ms}}
aggregate: {kind: fedavg}
compress: {kind: topk, density: 0.03}
stop: {versions: 40}`, workers))
	l, cluster := newLab(t, cfg, 3), config.Cluster{Run: cfg.Name}
	for _, id := range l.ids {
		cluster.Nodes = append(cluster.Nodes,
			config.Node{ID: id, Host: "127.0.0.1", NATS: suite.ReservePort(t), Routes: suite.ReservePort(t)})
	}
	servers, conns, hosted := map[string]*transport.Server{}, map[string]transport.Conn{}, map[string][]uint32{}
	connect := func(name string) transport.Conn {
		conn, err := transport.Dial(t.Context(),
			transport.DialConfig{Cluster: cluster, Name: name, Server: servers[name], Log: zap.NewNop()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	for _, id := range l.ids {
		s, err := transport.StartServer(t.Context(), transport.ServerConfig{Cluster: cluster, Node: id, Log: zap.NewNop()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
		servers[id] = s
		conns[id] = connect(id)
	}
	for id := range uint32(workers) {
		hosted[fmt.Sprint("worker-", id)] = []uint32{id}
	}
	l.tune = func(c *Config) { c.RecordFrames, c.Conn = false, conns[c.Node] }
	l.wire = func(name string, _ transport.Conn) transport.Conn { return connect(name) }
	l.begin(hosted)
	l.end()
	var relayed int64
	for _, s := range servers {
		relayed += s.RelayedBytes()
	}
	if downloaded := int64(l.summary("node-1").Bytes.Down); relayed == 0 || 100*relayed > 15*downloaded {
		t.Errorf("the routes have carried %d bytes, and the workers have downloaded %d", relayed, downloaded)
	}
}
