package quorum

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/json"
)

// Both ends of a connection between nodes first identify themselves: the run, the node, and its
// raft server. Raft gets the connection only after that. So an address that leads to a node of
// another run, or to another node of this run, is detected before two logs can mix. A starting node
// also uses a greeting to ask the others for the state of the run.

// greetingFormat is the version of the greetings between the nodes of a run whose log has the
// format firstFormat. Those of later formats are larger by as much. So builds that cannot
// follow the log refuse each other, also before the run begins.
const greetingFormat = 2

// firstFormat is the log format of the first release, whose identity files name no format.
const firstFormat = 6

// who identifies one end of a connection.
type who struct {
	Format int    `json:"format"`
	Name   string `json:"name"`             // of the run, in the config
	Run    string `json:"run,omitempty"`    // its id; empty where it is not known to have begun
	Node   string `json:"node"`             // the node's name
	Server string `json:"server,omitempty"` // raft's id; empty until the node knows which server it is
	Folder string `json:"folder"`
	HTTP   string `json:"http,omitempty"`  // address of its HTTP server
	Build  string `json:"build,omitempty"` // of weir
}

// call is the caller's greeting.
type call struct {
	who
	To    string `json:"to"`              // the node that is asked, or the server that raft wants to reach
	At    string `json:"at,omitempty"`    // the caller's address, by its own cluster file
	Ask   bool   `json:"ask,omitzero"`    // the caller asks for the state of the run, not for a raft connection
	Enter string `json:"enter,omitempty"` // address of a server that asks to join; else empty
	// Entries tells that log entries follow (pipeline.go), not calls of raft's own transport.
	Entries bool `json:"entries,omitzero"`
}

// reply is the answer to a call.
type reply struct {
	who
	Refused string   `json:"refused,omitempty"` // why the caller is refused
	Soon    bool     `json:"soon,omitzero"`     // the caller may retry at once: nothing is wrong
	Stands  standing `json:"stands"`            // the state of the run, if the caller asked for it

	took  time.Duration // from call to reply
	heard time.Time     // when the reply came
}

// standing is the state of the run as far as a node knows it.
type standing struct {
	Begun     bool              `json:"begun"` // as far as the node knows
	Founders  map[string]string `json:"founders,omitempty"`
	Term      uint64            `json:"term"`
	Votes     bool              `json:"votes,omitzero"` // the node counts for the majority
	Leads     bool              `json:"leads,omitzero"`
	Committed position          `json:"committed"` // newest entry known to be committed
	Last      position          `json:"last"`      // newest entry of the node's log
	Members   members           `json:"members"`
	Denied    string            `json:"denied,omitempty"`          // why the caller may not join, if it asked to
	Sync      time.Duration     `json:"sync,omitzero,format:nano"` // the 99th percentile of a sync of its disk
	Trip      time.Duration     `json:"trip,omitzero,format:nano"` // the longest round trip to another node
	Clock     int64             `json:"clock,omitzero"`            // what the machine's clock shows, in nanoseconds since 1970
}

// strange returns why this node must not talk to another one, or is empty.
func (w *who) strange(other *who, founders map[string]string) string {
	switch folder, founder := founders[other.Node]; {
	case other.Format != w.Format:
		return fmt.Sprintf("%s is another version of weir (its nodes say format %d to each other, these %d): run one version on all nodes",
			other.Node, other.Format, w.Format)
	case other.Name != w.Name:
		return fmt.Sprintf("%s belongs to the run %q, %s to %q: give their configs the same name: (by default the file's), or correct the address in the cluster file", other.Node, other.Name, w.Node, w.Name)
	case other.Run != "" && w.Run != "" && other.Run != w.Run:
		return fmt.Sprintf("%s belongs to another run of the name %q (%s; that of %s is %s): is its address right in the cluster file?",
			other.Node, w.Name, other.Run, w.Node, w.Run)
	case other.Server == other.Node && founder && folder != other.Folder:
		return fmt.Sprintf("%s has another folder than the %s that began this run", other.Node, other.Node)
	}
	return ""
}

// misdialled returns why this node is not the one that the caller wants, or is empty.
func (w *who) misdialled(c *call) string {
	wanted := nodeOf(raft.ServerID(c.To))
	switch {
	case wanted != w.Node:
		return fmt.Sprintf("the caller expected %s at the address of %s: are their addresses right in the cluster file?", wanted, w.Node)
	case c.Ask || c.To == w.Server:
		return ""
	case w.Server == "":
		return w.Node + " is still starting"
	}
	return fmt.Sprintf("%s has another folder now: it is the server %s, not %s", w.Node, w.Server, c.To)
}

// A greeting is its length in four bytes, little-endian, and JSON.

const longestGreeting = 1 << 20 // bytes

func writeGreeting(to io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = to.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(text))), text...))
	return err
}

func readGreeting(from io.Reader, v any) error {
	var length [4]byte
	if _, err := io.ReadFull(from, length[:]); err != nil {
		return err
	}
	n := binary.LittleEndian.Uint32(length[:])
	if n > longestGreeting {
		return fmt.Errorf("a greeting of %d bytes: no node of this version of weir", n)
	}
	text := make([]byte, n)
	if _, err := io.ReadFull(from, text); err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
