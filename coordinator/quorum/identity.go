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

// identity ties a node's folder to a raft server, and is stored in node.json. A server's votes and
// acknowledged entries are in its folder. So a folder that replaces a lost one is a new server, and
// the other nodes decide whether it becomes a voter.
type identity struct {
	Node     string            `json:"node"`
	Build    string            `json:"build,omitempty"`    // the build of weir that last wrote the file
	Folder   string            `json:"folder"`             // random folder ID, generated when the folder is empty
	Server   string            `json:"server"`             // raft server ID
	Run      string            `json:"run,omitempty"`      // run ID; empty until the run has started
	Format   uint32            `json:"format,omitempty"`   // format of the run's log; absent means firstLogFormat
	Founders map[string]string `json:"founders,omitempty"` // folder IDs of the servers that bootstrapped the run, by node
	Members  committedConfig   `json:"members"`
	// Reached is the newest entry that the other nodes knew to be committed when this node last
	// started. This node's log may end earlier if it was damaged or restored from a backup.
	Reached logPosition `json:"reached"`
}

// committedConfig is a committed raft configuration: the list of member servers.
type committedConfig struct {
	Index   uint64        `json:"index"` // log index of the configuration entry
	Servers []raft.Server `json:"servers"`
}

// hasServer reports whether a server is a member.
func (m *committedConfig) hasServer(server string) bool {
	return slices.ContainsFunc(m.Servers, func(s raft.Server) bool { return string(s.ID) == server })
}

// isVoter reports whether a server is a voting member.
func (m *committedConfig) isVoter(server string) bool {
	return slices.ContainsFunc(m.Servers, func(s raft.Server) bool { return string(s.ID) == server && s.Suffrage == raft.Voter })
}

// serverIDOfNode returns a node's server ID, or "" if the node is not a member.
func (m *committedConfig) serverIDOfNode(node string) string {
	for _, s := range m.Servers {
		if nodeNameFromServerID(s.ID) == node {
			return string(s.ID)
		}
	}
	return ""
}

// logPosition identifies an entry of raft's log by term and index. Of two logs, the one that ends
// at the later position is more up to date.
type logPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (p logPosition) isBefore(q logPosition) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

func maxPosition(p, q logPosition) logPosition {
	if p.isBefore(q) {
		return q
	}
	return p
}

// identityFile is the file in a node's folder that stores its identity.
const identityFile = "node.json"

// serverIDSeparator separates the node name from the folder ID in the ID of a server that is not a
// founder. Node names cannot contain it.
const serverIDSeparator = "~"

// nodeNameFromServerID returns the node name in a server ID.
func nodeNameFromServerID(id raft.ServerID) string {
	name, _, _ := strings.Cut(string(id), serverIDSeparator)
	return name
}

// serverAddress returns a server's address in raft's log: ID@HOST:PORT, with the host and port on
// which it listened when it joined. An address in the cluster file takes precedence when dialling.
func serverAddress(server, hostPort string) raft.ServerAddress {
	return raft.ServerAddress(server + "@" + hostPort)
}

func splitAddress(a raft.ServerAddress) (server, hostPort string) {
	server, hostPort, _ = strings.Cut(string(a), "@")
	return server, hostPort
}

// newIdentity returns the identity of an empty folder, with a random folder ID.
func newIdentity(node string, format uint32) identity {
	id := make([]byte, 4)
	rand.Read(id) //nolint:errcheck // never fails
	return identity{Node: node, Folder: hex.EncodeToString(id), Format: format}
}

// FolderError reports a folder that belongs to another node or run. Retrying does not help.
type FolderError struct{ Err error }

func (e *FolderError) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *FolderError) Unwrap() error { return e.Err }

// readIdentity reads the identity of a folder with a log.
func readIdentity(dir, node string) (identity, error) {
	path := filepath.Join(dir, identityFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return identity{}, fmt.Errorf("%s holds a log, but its identity file %s is missing: %s", dir, identityFile, resyncHint)
	}
	if err != nil {
		return identity{}, err
	}
	var i identity
	if err := json.Unmarshal(text, &i); err != nil {
		return i, fmt.Errorf("%s: %w", path, err)
	}
	i.Format = max(i.Format, firstLogFormat)
	if i.Node != node {
		return i, &FolderError{fmt.Errorf("%s is the folder of %s, this is %s: give each node its own --dir", dir, i.Node, node)}
	}
	return i, nil
}

// addBuildHint extends a log or snapshot format error with the build that wrote the folder.
func (c *Config) addBuildHint(err error) error {
	if !errors.Is(err, raftlog.ErrFormat) && (c.ErrSnapshotFormat == nil || !errors.Is(err, c.ErrSnapshotFormat)) {
		return err
	}
	if i, readErr := readIdentity(c.Dir, c.Node); readErr == nil && i.Build != "" {
		return fmt.Errorf("%w; %s wrote it: finish the run with that build", err, i.Build)
	}
	return err
}

// write saves the identity in dir. It does nothing if dir is empty, as for in-memory storage.
func (i *identity) write(dir string) error {
	if dir == "" {
		return nil
	}
	i.Build = build.Version()
	text, err := json.MarshalIndent(i)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, identityFile), text)
}
