package quorum

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"weir/coordinator/raftlog"
	"weir/internal/dirlock"
)

// RescueResult describes the state after a rescue.
type RescueResult struct {
	Node string
	Last uint64 // index of the newest entry in the node's log
	Lost uint64 // lower bound on the committed entries that are lost
}

// Rescue makes the stopped node in dir the only voter. Use it when the folders of a majority are
// permanently lost. The other nodes stay members, and become voters again once they have copied the
// log. command is appended as the next entry for the state machine.
func Rescue(dir, node string, formats raftlog.Formats, command []byte) (r RescueResult, err error) {
	if err := checkNodeFolder(dir, node); err != nil { // checked first, so that no file is created in an unrelated folder
		return r, err
	}
	folder, err := dirlock.Lock(dir)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	self, err := readIdentity(dir, node)
	if err != nil {
		return r, err
	}
	s, err := openStorage(dir, formats, logSegmentBytes, nil, func(error) {}, zap.NewNop())
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	s.disk.SetFormat(self.Format)
	m := &membership{cfg: &Config{Node: node, Dir: dir}, storage: s, self: self}
	index, err := s.log.LastIndex()
	if err != nil {
		return r, err
	}
	last := m.logPositionAt(index)
	if last.Index == 0 || !self.Members.hasServer(self.Server) {
		return r, fmt.Errorf("%s does not hold the log of a cluster member, so the run cannot resume from it", dir)
	}
	r = RescueResult{Node: node, Last: last.Index, Lost: max(last.Index, self.Reached.Index) - last.Index}
	return r, m.becomeSoleVoter(last, command)
}

// checkNodeFolder returns an error if dir is not a node's folder.
func checkNodeFolder(dir, node string) error {
	hasIdentity := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, identityFile))
		return err == nil
	}
	if hasIdentity(dir) {
		return nil
	}
	hint := "pass the node's --dir"
	if inside := filepath.Join(dir, node); hasIdentity(inside) {
		hint = "did you mean " + inside + "?"
	}
	return &FolderError{fmt.Errorf("%s is no node's folder, since it has no %s: %s", dir, identityFile, hint)}
}

// becomeSoleVoter appends a configuration in which only this node votes, and then command.
func (m *membership) becomeSoleVoter(last logPosition, command []byte) error {
	var config raft.Configuration
	for _, s := range m.self.Members.Servers {
		s.Suffrage = raft.Nonvoter
		if string(s.ID) == m.self.Server {
			s.Suffrage = raft.Voter
		}
		config.Servers = append(config.Servers, s)
	}
	if err := m.blockVotesThrough(0, true); err != nil {
		return err
	}
	term, err := m.storage.stable.GetUint64(currentTermKey)
	if err != nil {
		return err
	}
	entry := &raft.Log{Index: last.Index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(config)}
	if err := m.storage.log.StoreLog(entry); err != nil {
		return err
	}
	if err := m.storage.log.StoreLog(&raft.Log{Index: entry.Index + 1, Term: term, Type: raft.LogCommand, Data: command}); err != nil {
		return err
	}
	m.self.Reached, m.self.Members = logPosition{}, committedConfig{entry.Index, config.Servers}
	return m.self.write(m.cfg.Dir)
}
