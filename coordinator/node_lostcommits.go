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

// withRandomIdentity returns g with a random run id and secret.
func withRandomIdentity(g replica.Genesis) replica.Genesis {
	id := make([]byte, 8)
	rand.Read(id) //nolint:errcheck // never fails
	g.Run, g.Secret = hex.EncodeToString(id), newSecret()
	return g
}

// newSecret returns a random HMAC key with which nodes sign version numbers. Without signatures, a
// worker could stop the nodes by claiming to have seen a newer version.
func newSecret() []byte {
	secret := make([]byte, 16)
	rand.Read(secret) //nolint:errcheck // never fails
	return secret
}

// versionProof caches the most recently signed version, because most messages contain it.
type versionProof struct {
	protocol.Newest
	genesis *replica.Genesis
}

// signedVersionLocked returns the newest version number with its HMAC proof.
func (n *node[T]) signedVersionLocked() protocol.Newest {
	v, genesis := n.state.Ledger.Version(), n.state.Genesis
	if genesis == nil {
		return protocol.Newest{Version: v}
	}
	if n.signedVersionCache.genesis != genesis || n.signedVersionCache.Version != v {
		n.signedVersionCache = versionProof{protocol.Newest{Version: v, Proof: genesis.Prove(v)}, genesis}
	}
	return n.signedVersionCache.Newest
}

// hasLostCommits reports whether a worker has proof of a committed version that this leader does
// not have. It confirms leadership with a barrier, which only a leader can commit. Raft's
// VerifyLeader is not enough: it also counts replies that were in flight while this process was
// paused, when another node may have taken over.
func (n *node[T]) hasLostCommits(v protocol.Newest) bool {
	behind := func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return v.Version > n.state.Ledger.Version() && hmac.Equal([]byte(v.Proof), []byte(n.state.Genesis.Prove(v.Version)))
	}
	return v.Version > n.statusView.Load().run.Version && behind() && n.quorum.Barrier() == nil && behind()
}

// failOnLostCommits stops the leader because a worker has proved that committed versions are lost.
func (n *node[T]) failOnLostCommits(worker string, version uint64) {
	own := n.statusView.Load().run.Version
	n.cancelWithError(fmt.Errorf("node %s: versions %d to %d are lost: worker %s has proof that they were committed, but no running node has them: "+
		"start the nodes that are down, with their original folders. If those folders are permanently lost, the run can resume from version %d: see weir nodes rescue --help",
		n.cfg.Node, own+1, version, worker, own))
}

// Rescue makes the stopped node in dir the only voter of its cluster (quorum.Rescue). It also
// rotates the secret, which invalidates workers' proofs of lost versions.
func Rescue(dir, node string) (quorum.RescueResult, error) {
	var p batchProposer
	p.appendEntry(replica.Rescue{Secret: newSecret()})
	return quorum.Rescue(dir, node, logFormats, p.batch)
}
