package coordinator

import (
	"errors"

	"go.uber.org/zap"

	"weir/record"
)

// saveInterim saves the newest model of an unfinished run. It needs neither a quorum nor a worker,
// and training continues while the model is written.
func (n *node[T]) saveInterim() error {
	if n.cfg.Dir == "" {
		return nil
	}
	n.interimResultMu.Lock()
	defer n.interimResultMu.Unlock()
	_, saved := record.FindInterim(n.cfg.Dir)
	n.mu.Lock()
	s := n.state
	if n.fatalErr != nil || s.Finished || s.Ledger.Version() <= saved { // a restarted node passes through old versions
		n.mu.Unlock()
		return nil
	}
	newest := s.Model.Hold(s.Model.Newest())
	n.vectorReaders.count++
	interim, err := record.NewInterim(s.Summary(), s.Saved(newest.X))
	flushErr := n.runRecord.Flush()
	n.mu.Unlock()
	if err == nil {
		err = interim.Save(n.cfg.Dir)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.vectorReaders.count--
	s.Model.Release(newest)
	return errors.Join(err, flushErr)
}

// saveOrRemoveInterimResult runs when the node shuts down. It saves the newest model of an
// unfinished run, and removes the interim result of a run whose final result is on disk.
func (n *node[T]) saveOrRemoveInterimResult() {
	n.mu.Lock()
	isFinal := n.cfg.Dir != "" && n.state.Finished && n.fatalErr == nil
	n.mu.Unlock()
	var err error
	if isFinal {
		err = record.RemoveInterim(n.cfg.Dir)
	} else {
		err = n.saveInterim()
	}
	if err != nil {
		n.log.Warn("cannot update the interim model; the log still has every version", zap.Error(err))
	}
}
