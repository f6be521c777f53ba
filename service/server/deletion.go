package server

import (
	"errors"
	"os"

	"go.uber.org/zap"

	"weir/service"
	"weir/service/keeper"
)

func (s *server) handleDeleteRun(c *apiCall) (any, error) {
	if r, _ := c.state.FindRun(c.runNumber()); r.Deleted {
		return nil, nil // a retry after a lost response
	}
	r, err := c.findAccessibleRun()
	if err != nil {
		return nil, err
	}
	return nil, s.propose(service.Command{Kind: service.CmdDelete, Run: service.Run{Number: r.Number}})
}

// removeDeletedRuns removes the folders and bundles of deleted runs, and notes them in removed. A
// tombstone is final, so even a stale replica of the state never names a run that is still wanted.
func (s *server) removeDeletedRuns(removed map[uint64]bool) {
	for _, r := range s.currentState().Runs {
		if !r.Deleted || removed[r.Number] || keeper.MayBeAlive(s.Dir, r.Number) {
			continue
		}
		if err := errors.Join(os.RemoveAll(keeper.RunFolder(s.Dir, r.Number)), os.RemoveAll(s.bundlePath(r.Bundle))); err != nil {
			s.Log.Error("cannot remove the files of a deleted run; remove them by hand", zap.Uint64("run", r.Number), zap.Error(err))
		}
		removed[r.Number] = true
	}
}
