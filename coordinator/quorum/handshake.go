package quorum

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/build"
	"weir/internal/json"
)

// Every connection between nodes starts with a handshake, in which both ends name their run, node
// and raft server. Raft gets the connection only afterwards. So an address that leads to a node of
// another run, or to the wrong node of this run, is detected before two logs can mix. A starting
// node also uses the handshake to poll the state of its peers.

// baseHandshakeFormat is the handshake version of a run whose log has firstLogFormat. The handshake
// version rises in step with the log format, so builds that cannot read each other's logs refuse to
// connect, even before the run starts.
const baseHandshakeFormat = 2

// firstLogFormat is the log format of the first release, whose identity files name no format.
const firstLogFormat = 6

// peerIdentity identifies one end of a connection.
type peerIdentity struct {
	Format int    `json:"format"`
	Name   string `json:"name"`             // the run's name in the config
	Run    string `json:"run,omitempty"`    // run ID; empty until the node knows that the run has started
	Node   string `json:"node"`             // the node's name
	Server string `json:"server,omitempty"` // raft server ID; empty until Prepare has determined it
	Folder string `json:"folder"`
	HTTP   string `json:"http,omitempty"`  // address of the node's HTTP server
	Build  string `json:"build,omitempty"` // the node's build of weir

	Release string `json:"release,omitempty"` // the node's build.Number, if its peers must have the same
}

// handshakeRequest is the first message from the node that opens a connection.
type handshakeRequest struct {
	peerIdentity
	To    string `json:"to"`              // the node that is polled, or the server ID that raft wants to reach
	At    string `json:"at,omitempty"`    // the caller's address, according to its own cluster file
	Ask   bool   `json:"ask,omitzero"`    // the caller only polls the node's state, and needs no raft connection
	Enter string `json:"enter,omitempty"` // the caller's address if it asks to join; otherwise empty
	// Entries is set if a pipeline of log entries follows (pipeline.go), not raft's own RPCs.
	Entries bool   `json:"entries,omitzero"`
	Request []byte `json:"request,omitempty"` // see Server.Ask
}

// handshakeReply is the response to a handshakeRequest.
type handshakeReply struct {
	peerIdentity
	Refused string    `json:"refused,omitempty"` // why the caller is refused
	Soon    bool      `json:"soon,omitzero"`     // a refusal is temporary, and the caller may retry immediately
	Stands  nodeState `json:"stands"`            // the node's state, if the caller polled it

	Answer    []byte `json:"answer,omitempty"` // to handshakeRequest.Request
	HasAnswer bool   `json:"has_answer,omitzero"`

	rtt         time.Duration // round-trip time, measured by the caller
	receiveTime time.Time     // when the reply arrived
}

// nodeState is the raft state that a node reports when it is polled.
type nodeState struct {
	Begun     bool              `json:"begun"` // the node knows that the run has started
	Founders  map[string]string `json:"founders,omitempty"`
	Term      uint64            `json:"term"`
	Votes     bool              `json:"votes,omitzero"` // the node is a voter
	Leads     bool              `json:"leads,omitzero"`
	Committed logPosition       `json:"committed"` // newest entry known to be committed
	Last      logPosition       `json:"last"`      // newest entry of the node's log
	Members   committedConfig   `json:"members"`
	Denied    string            `json:"denied,omitempty"` // why the caller may not join, if it asked to
	Sync      time.Duration     `json:"sync,omitzero"`    // 99th percentile of the node's disk sync latency
	Trip      time.Duration     `json:"trip,omitzero"`    // longest round-trip time from the node to any peer
	Clock     int64             `json:"clock,omitzero"`   // the node's clock, in nanoseconds since 1970
}

// mismatchReason returns why this node must not talk to the other node, or "" if it may.
func (w *peerIdentity) mismatchReason(other *peerIdentity, founders map[string]string) string {
	if err := build.CheckRelease(other.Node, other.Release); err != nil && w.Release != "" {
		return err.Error()
	}
	switch folder, founder := founders[other.Node]; {
	case other.Format != w.Format:
		return fmt.Sprintf("%s runs another version of weir with an incompatible handshake (format %d, expected %d): run one version on all nodes",
			other.Node, other.Format, w.Format)
	case other.Name != w.Name:
		return fmt.Sprintf("%s belongs to the run %q, but %s to %q: set the same name in both configs (the default is the file name), or correct the address in the cluster file", other.Node, other.Name, w.Node, w.Name)
	case other.Run != "" && w.Run != "" && other.Run != w.Run:
		return fmt.Sprintf("%s belongs to another run named %q (run ID %s, but %s has %s): check its address in the cluster file",
			other.Node, w.Name, other.Run, w.Node, w.Run)
	case other.Server == other.Node && founder && folder != other.Folder:
		return fmt.Sprintf("%s uses a different folder from the %s that started this run", other.Node, other.Node)
	}
	return ""
}

// wrongTargetReason returns why this node is not the caller's intended target, or "" if it is.
func (w *peerIdentity) wrongTargetReason(c *handshakeRequest) string {
	wanted := nodeNameFromServerID(raft.ServerID(c.To))
	switch {
	case wanted != w.Node:
		return fmt.Sprintf("the caller expected %s at the address of %s: check their addresses in the cluster file", wanted, w.Node)
	case c.Ask || c.To == w.Server:
		return ""
	case w.Server == "":
		return w.Node + " is still starting"
	}
	return fmt.Sprintf("%s has a new folder: its server ID is now %s, not %s", w.Node, w.Server, c.To)
}

// A handshake message is a little-endian uint32 length followed by that many bytes of JSON.

const maxHandshakeBytes = 1 << 20

func writeHandshake(to io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = to.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(text))), text...))
	return err
}

func readHandshake(from io.Reader, v any) error {
	var length [4]byte
	if _, err := io.ReadFull(from, length[:]); err != nil {
		return err
	}
	n := binary.LittleEndian.Uint32(length[:])
	if n > maxHandshakeBytes {
		return fmt.Errorf("a handshake of %d bytes is too large: the peer is not a node of this version of weir", n)
	}
	text := make([]byte, n)
	if _, err := io.ReadFull(from, text); err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
