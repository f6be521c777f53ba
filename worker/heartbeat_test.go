package worker

import (
	"testing"

	"weir/config"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
)

// Hellos that follow each other name every client once, each as many as an answer has room for.
func TestHeartbeatsNameEveryClient(t *testing.T) {
	cfg := testConfig(t, func(c *config.Config) { c.Clients.Count = 2*protocol.MaxClients + 1 })
	own := Config{Name: "w", Dir: t.TempDir(), Run: cfg, Subjects: transport.NewSubjects(cfg.Name), Cores: 1, Log: logger(t)}
	for i := range cfg.Clients.Count {
		own.Clients = append(own.Clients, uint32(cfg.Clients.Count-1-i))
	}
	w, err := newWorker(own, problem.Problem[float64](&toyProblem{clients: cfg.Clients.Count, dim: 2}))
	if err != nil {
		t.Fatal(err)
	}
	next, hellos := uint32(0), 0
	for done := false; !done; hellos++ {
		h := w.buildHeartbeat(false)
		for _, m := range h.Clients {
			if m.Client != next || !h.Covers(next) {
				t.Fatalf("client %d is named after %d, in a hello from %d until %d", m.Client, next, h.From, h.Until)
			}
			next++
		}
		w.heartbeats.nextClientID, done = h.Until, h.Until == 0
	}
	if hellos != 3 || next != uint32(cfg.Clients.Count) {
		t.Errorf("%d hellos name %d clients", hellos, next)
	}
}
