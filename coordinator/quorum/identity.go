package quorum

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"weir/coordinator/raftlog"
	"weir/internal/atomicfile"
	"weir/internal/build"
	"weir/internal/json"
)

// identity says which raft server a node's folder is. Votes and acknowledgements of a server lie in
// its folder. So a folder that replaces a lost one is another server, and the other nodes decide
// whether it gets a vote.
type identity struct {
	Node     string            `json:"node"`
	Build    string            `json:"build,omitempty"`    // the weir that wrote this last
	Folder   string            `json:"folder"`             // random, drawn for an empty folder
	Server   string            `json:"server"`             // raft's id for it
	Run      string            `json:"run,omitempty"`      // the id of the run in its log; empty before that has begun
	Format   uint32            `json:"format,omitempty"`   // of the run's log; absent means firstFormat
	Founders map[string]string `json:"founders,omitempty"` // by node, the folders that began the run together
	Members  members           `json:"members"`
	// Reached is the newest entry that the other nodes knew to be committed when this node last
	// started. This node's log is shorter if it was damaged or restored.
	Reached position `json:"reached"`
}

// members is a committed configuration of raft.
type members struct {
	Index   uint64        `json:"index"` // of its entry
	Servers []raft.Server `json:"servers"`
}

// has reports whether a server is a member.
func (m *members) has(server string) bool {
	return slices.ContainsFunc(m.Servers, func(s raft.Server) bool { return string(s.ID) == server })
}

// voter reports whether a server has a vote.
func (m *members) voter(server string) bool {
	return slices.ContainsFunc(m.Servers, func(s raft.Server) bool { return string(s.ID) == server && s.Suffrage == raft.Voter })
}

// of is a node's server; empty for none.
func (m *members) of(node string) string {
	for _, s := range m.Servers {
		if nodeOf(s.ID) == node {
			return string(s.ID)
		}
	}
	return ""
}

// position is the place of an entry in raft's log. Of two logs the one with the later last position
// is newer.
type position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (p position) before(q position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

func later(p, q position) position {
	if p.before(q) {
		return q
	}
	return p
}

// identityFile is the name of the file in a node's folder.
const identityFile = "node.json"

// serverMark separates a node's name from its folder's id in the id of a server that is not a
// founder. No name contains it.
const serverMark = "~"

// nodeOf is the name of a server's node.
func nodeOf(id raft.ServerID) string {
	name, _, _ := strings.Cut(string(id), serverMark)
	return name
}

// A server's address in raft's log is ID@HOST:PORT, with the host and port at which it accepted
// connections when it became a member. If the cluster file names the node, its address there is
// used instead.

func addressOf(server, at string) raft.ServerAddress { return raft.ServerAddress(server + "@" + at) }

func splitAddress(a raft.ServerAddress) (server, at string) {
	server, at, _ = strings.Cut(string(a), "@")
	return server, at
}

// newIdentity is the identity of an empty folder.
func newIdentity(node string, format uint32) identity {
	id := make([]byte, 4)
	rand.Read(id) //nolint:errcheck // never fails
	return identity{Node: node, Folder: hex.EncodeToString(id), Format: format}
}

// FolderError reports a folder that is not this node's, or not this run's. Retrying is useless.
type FolderError struct{ Err error }

func (e *FolderError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *FolderError) Unwrap() error { return e.Err }

// readIdentity reads the identity of a folder with a log.
func readIdentity(dir, node string) (identity, error) {
	path := filepath.Join(dir, identityFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return identity{}, fmt.Errorf("%s holds a log without %s, which says whose it is: %s", dir, identityFile, copyAgain)
	}
	if err != nil {
		return identity{}, err
	}
	var i identity
	if err := json.Unmarshal(text, &i); err != nil {
		return i, fmt.Errorf("%s: %w", path, err)
	}
	i.Format = max(i.Format, firstFormat)
	if i.Node != node {
		return i, &FolderError{fmt.Errorf("%s is the folder of %s, this is %s: give each node its own --dir", dir, i.Node, node)}
	}
	return i, nil
}

// writtenBy adds to the error of a log or snapshot in another format which weir can read it.
func (c *Config) writtenBy(err error) error {
	if !errors.Is(err, raftlog.ErrFormat) && (c.ErrSnapshotFormat == nil || !errors.Is(err, c.ErrSnapshotFormat)) {
		return err
	}
	if i, unread := readIdentity(c.Dir, c.Node); unread == nil && i.Build != "" {
		return fmt.Errorf("%w; %s wrote it: finish the run with that build", err, i.Build)
	}
	return err
}

// write writes the identity into the node's folder, if there is one.
func (i *identity) write(dir string) error {
	if dir == "" {
		return nil
	}
	i.Build = build.Version()
	text, err := json.Indent(i)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, identityFile), text)
}
