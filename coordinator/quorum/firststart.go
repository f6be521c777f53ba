package quorum

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"weir/internal/atomicfile"
)

// A first start can go wrong in two ways that must not block the next one. It can be interrupted after
// another node has recorded this folder as a founder. And it can create a run with a wrong config, which
// no client ever joins.

// folderIDFile holds the ID of a folder from before its first handshake until it has a log. It marks a
// folder that has never voted, or an old copy of one that has.
const folderIDFile = "folder.id"

// adoptFolderID takes the ID of an interrupted first start, or stores the new one.
func (m *membership) adoptFolderID() error {
	if m.cfg.Dir == "" || m.runStarted {
		return nil
	}
	path := filepath.Join(m.cfg.Dir, folderIDFile)
	if id, err := os.ReadFile(path); err == nil && len(id) == len(m.self.Folder) {
		m.self.Folder, m.hasEarlierID = string(id), true
		return nil
	}
	return atomicfile.WriteBytes(path, []byte(m.self.Folder))
}

func (m *membership) removeFolderID() error {
	if m.cfg.Dir == "" {
		return nil
	}
	return os.RemoveAll(filepath.Join(m.cfg.Dir, folderIDFile))
}

// confirmFounding decides whether a folder with an earlier ID may take its place among the founders. If it
// is an old copy, its votes and acknowledgements are lost. That is harmless only if no leader was ever
// elected, which takes the word of every founder.
func (m *membership) confirmFounding(founders map[string]string, answers map[string]handshakeReply) (mayFound, isKnown bool) {
	for _, r := range answers {
		if r.Stands.Leads || r.Stands.Last.Index > 1 { // the first entry lists the founders
			return false, true
		}
	}
	for node, folder := range founders {
		if node != m.self.Node && answers[node].Folder != folder {
			return false, false
		}
	}
	return true, true
}

func (s *Server) canHaveObsoleteLog() bool {
	isOnDiskAndNetwork := s.cfg.Dir != "" && s.cfg.Network != nil
	return s.cfg.IsObsolete != nil && isOnDiskAndNetwork && s.membership.hasLog
}

// hasObsoleteLog reports whether Config.IsObsolete holds for the whole log.
func (s *Server) hasObsoleteLog() bool {
	if !s.canHaveObsoleteLog() {
		return false
	}
	snapshots, err := s.storage.snapshots.List()
	if err != nil || len(snapshots) > 0 {
		return false
	}
	last, err := s.storage.log.LastIndex()
	isObsolete := s.cfg.IsObsolete(func(yield func(*raft.Log) bool) {
		for index := uint64(1); index <= last && err == nil; index++ {
			var entry raft.Log
			if err = s.storage.log.GetLog(index, &entry); err == nil && entry.Type == raft.LogCommand && !yield(&entry) {
				return
			}
		}
	})
	return isObsolete && err == nil
}

// discardLog empties the folder, unless another node still serves its run: then it is this node's config that
// is wrong. The membership is closed meanwhile, so nodes that discard their logs together do not answer.
func (s *Server) discardLog() (err error) {
	m, dir := s.membership, s.cfg.Dir
	answers := m.pollNodes(context.Background(), m.otherNodes(), "")
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = false
	for _, r := range answers {
		if r.Run != "" {
			return nil
		}
	}
	m.log.Warn("the run of this folder never began, and had another config; replacing it")
	err = errors.Join(s.storage.Close(), os.RemoveAll(filepath.Join(dir, "raft")), os.Remove(filepath.Join(dir, identityFile)))
	if s.storage = (storage{}); err == nil {
		err = s.openStorage()
	}
	m.closed = err != nil
	if m.closed {
		return err
	}
	m.storage, m.self, m.hasLog, m.runStarted = s.storage, newIdentity(s.cfg.Node, s.cfg.Formats.Newest), false, false
	s.hasDiscardedLog = true
	return m.adoptFolderID()
}

// HasDiscardedLog reports whether Open has replaced an obsolete log with an empty one.
func (s *Server) HasDiscardedLog() bool { return s.hasDiscardedLog }
