package simulate

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"weir/config"
	"weir/problem"
	"weir/record"
	"weir/replica"
)

// newTestReplica returns the state of a run of two clients without data, before its start.
func newTestReplica(t *testing.T, sets ...string) (*config.Config, *replica.Run[float32], problem.Problem[float32]) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "run.yaml")
	if err := os.WriteFile(path, []byte("problem: {kind: none, dim: 100}\nclients: {count: 2}\nstop: {versions: 9}\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path, sets)
	if err != nil {
		t.Fatal(err)
	}
	p := opened(t, cfg)
	m, err := replica.NewRun(cfg, cfg.Ledger(), p.Describe(), make([]float32, 100), nil)
	if err != nil {
		t.Fatal(err)
	}
	return &cfg, m, p
}

// The final states are those with which the clients evaluated the newest version, not later ones.
func TestClientStoreKeepsTheEvaluatedStates(t *testing.T) {
	cfg, m, _ := newTestReplica(t)
	k := newClientStore(cfg, Options{}, m)
	defer k.close()
	if k.stateOf(1) != nil || k.storeClientState(2, []byte("unknown")) == nil {
		t.Error("a new client has a state, or an unknown client gets one")
	}
	k.setClientState(0, []byte("evaluated"))
	k.clientStatesAtEvaluation = record.States{}
	k.setClientState(0, []byte("later"))
	k.setClientState(0, []byte("latest"))
	k.setClientState(1, []byte("first"))
	if got := fmt.Sprintf("%s %s", k.stateOf(0), k.finalClientStates()); got != "latest [evaluated ]" {
		t.Errorf("the next and the final states are %s", got)
	}
}
