package quorum

import "go.uber.org/zap"

// A node announces its address in every handshake, and contacts its peers when it starts. The peers
// switch to an announced address only after the known address fails: a copy of the node's folder
// that runs elsewhere must not divert them from the real node.

// peerAddresses holds the addresses learned from a peer's handshakes. Both may be empty.
type peerAddresses struct {
	handshakeAddr    string // the address in the peer's last handshake
	dialOverrideAddr string // the address that is dialled instead of the one in the cluster file
}

// recordAddressLocked records the address that a member has announced. The caller holds m.mu.
func (m *membership) recordAddressLocked(c *handshakeRequest) {
	if c.At != "" && m.self.Members.serverIDOfNode(c.Node) != "" {
		m.addresses[c.Node] = peerAddresses{c.At, m.addresses[c.Node].dialOverrideAddr}
	}
}

// dialAddress returns the address at which to dial a node.
func (m *membership) dialAddress(to Member) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if at := m.addresses[to.ID].dialOverrideAddr; at != "" {
		return at
	}
	return to.Raft
}

// handleDialFailure switches to a node's announced address after a connection to addr has failed.
func (m *membership) handleDialFailure(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.addresses[node]; w.handshakeAddr != "" && w.handshakeAddr != addr && w.handshakeAddr != w.dialOverrideAddr {
		m.addresses[node] = peerAddresses{w.handshakeAddr, w.handshakeAddr}
		m.log.Info("switching to a node's new address",
			zap.String("moved", node), zap.String("from", addr), zap.String("to", w.handshakeAddr))
	}
}
