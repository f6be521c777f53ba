package coordinator

import (
	"crypto/hmac"
	"crypto/rand"
	"encoding/hex"
	"fmt"

	"weir/coordinator/quorum"
	"weir/protocol"
	"weir/replica"
)

// drawn returns g with a random id and secret.
func drawn(g replica.Genesis) replica.Genesis {
	id := make([]byte, 8)
	rand.Read(id) //nolint:errcheck // never fails
	g.Run, g.Secret = hex.EncodeToString(id), newSecret()
	return g
}

// newSecret returns a random secret, with which nodes prove versions. Without it a worker could
// stop the nodes with an invented number.
func newSecret() []byte {
	secret := make([]byte, 16)
	rand.Read(secret) //nolint:errcheck // never fails
	return secret
}

// proven is the version that a node has proved last, since it names it in most messages.
type proven struct {
	protocol.Newest
	by *replica.Genesis
}

// newest is the newest version with its proof. The caller holds the lock.
func (n *node[T]) newest() protocol.Newest {
	v, genesis := n.state.Ledger.Version(), n.state.Genesis
	if genesis == nil {
		return protocol.Newest{Version: v}
	}
	if n.proven.by != genesis || n.proven.Version != v {
		n.proven = proven{protocol.Newest{Version: v, Proof: genesis.Prove(v)}, genesis}
	}
	return n.proven.Newest
}

// lacks reports whether a worker knows a committed version that this leader does not have. Only a
// leader can commit the barrier. Raft's VerifyLeader would also count answers that were under way
// when this process was paused, and another node may lead since.
func (n *node[T]) lacks(v protocol.Newest) bool {
	behind := func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return v.Version > n.state.Ledger.Version() && hmac.Equal([]byte(v.Proof), []byte(n.state.Genesis.Prove(v.Version)))
	}
	return behind() && n.quorum.Barrier() == nil && behind()
}

// setBack stops a leader after a worker has proved newer versions.
func (n *node[T]) setBack(worker string, version uint64) {
	own := n.shown.Load().run.Version
	n.fail(fmt.Errorf("node %s: versions %d to %d are lost: worker %s has a proof that they were committed, and no node that takes part has them: "+
		"start the nodes that are away, with their folders as they were. Should these be gone for good, the run can go on from version %d: weir nodes rescue --help",
		n.cfg.Node, own+1, version, worker, own))
}

// Rescue makes the stopped node with the folder dir the only one with a vote (quorum.Rescue). With
// a new secret, workers' proofs of lost versions count no more.
func Rescue(dir, node string) (quorum.Rescued, error) {
	var p proposals
	p.put(replica.Rescue{Secret: newSecret()})
	return quorum.Rescue(dir, node, logFormats, p.batch)
}
