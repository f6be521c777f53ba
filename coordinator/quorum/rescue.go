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

// Rescued describes the state after a rescue.
type Rescued struct {
	Node string
	Last uint64 // the newest entry of the node's log
	Lost uint64 // later entries that others are known to have committed: at least so many are lost
}

// Rescue makes the stopped node with the folder dir the only one with a vote. Use it when the
// folders of a majority are lost for good. The other nodes stay members, and vote again once they
// have a copy of the log. The log then goes on with the given command to the machine.
func Rescue(dir, node string, formats raftlog.Formats, command []byte) (r Rescued, err error) {
	if err := holdsNode(dir, node); err != nil { // nothing is created in another folder
		return r, err
	}
	folder, err := dirlock.Take(dir)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	self, err := readIdentity(dir, node)
	if err != nil {
		return r, err
	}
	s, err := openStorage(dir, formats, logSegment, nil, func(error) {}, zap.NewNop())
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
	last := m.at(index)
	if last.Index == 0 || !self.Members.has(self.Server) {
		return r, fmt.Errorf("%s has no log of a member: the run cannot continue from it", dir)
	}
	r = Rescued{Node: node, Last: last.Index, Lost: max(last.Index, self.Reached.Index) - last.Index}
	return r, m.alone(last, command)
}

// holdsNode returns an error if dir is no node's folder.
func holdsNode(dir, node string) error {
	is := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, identityFile))
		return err == nil
	}
	if is(dir) {
		return nil
	}
	hint := "name the --dir of the node"
	if inside := filepath.Join(dir, node); is(inside) {
		hint = "did you mean " + inside + "?"
	}
	return &FolderError{fmt.Errorf("%s is no node's folder, since it has no %s: %s", dir, identityFile, hint)}
}

// alone appends the configuration in which only this node votes, and a command.
func (m *membership) alone(last position, command []byte) error {
	var now raft.Configuration
	for _, s := range m.self.Members.Servers {
		s.Suffrage = raft.Nonvoter
		if string(s.ID) == m.self.Server {
			s.Suffrage = raft.Voter
		}
		now.Servers = append(now.Servers, s)
	}
	if err := m.votesFrom(0, true); err != nil {
		return err
	}
	term, err := m.storage.stable.GetUint64(keyTerm)
	if err != nil {
		return err
	}
	entry := &raft.Log{Index: last.Index + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(now)}
	if err := m.storage.log.StoreLog(entry); err != nil {
		return err
	}
	if err := m.storage.log.StoreLog(&raft.Log{Index: entry.Index + 1, Term: term, Type: raft.LogCommand, Data: command}); err != nil {
		return err
	}
	m.self.Reached, m.self.Members = position{}, members{entry.Index, now.Servers}
	return m.self.write(m.cfg.Dir)
}
