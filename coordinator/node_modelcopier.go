package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"
	"go.uber.org/zap"

	"weir/coordinator/quorum"
	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/protocol"
	"weir/record"
)

// modelCopier fetches from the other nodes the saved models that this node's record lacks: those from
// before a snapshot, and a best model that the node no longer had when its evaluation arrived. With
// them, every snapshot would be as large as all saved models together.
type modelCopier struct {
	dir      string // the record's folder
	log      *zap.Logger
	quorum   *quorum.Server // set before raft starts
	requests chan struct{}
	isBusy   atomic.Bool // the other nodes have not been asked for every missing model yet
	copyMu   sync.Mutex  // serialises copyMissing; acquired before mu

	mu      *sync.Mutex // node.mu, which guards the fields below
	missing map[record.SavedModel]bool
	// updateRecordLocked rewrites the summary of a finished run.
	updateRecordLocked func()
}

// modelRequest asks a node for a part of a saved model. The answer is shorter at the end of the file.
type modelRequest struct {
	Model        record.SavedModel
	Offset, Size int64
}

// A part must arrive within the timeout of a request, so a thin link gets small ones.
const (
	minModelPartBytes = 16 << 10
	maxModelPartBytes = 512 << 10
	maxCopyRetryDelay = time.Minute
)

// requireLocked notes that the record lacks a model.
func (c *modelCopier) requireLocked(m record.SavedModel) {
	c.missing[m] = true
	c.isBusy.Store(true)
	select {
	case c.requests <- struct{}{}:
	default:
	}
}

// forgetBestLocked gives up a missing best model, since there is a better one.
func (c *modelCopier) forgetBestLocked() {
	maps.DeleteFunc(c.missing, func(m record.SavedModel, _ bool) bool { return m.IsBest })
}

func (c *modelCopier) listMissingLocked() []record.SavedModel {
	return slices.SortedFunc(maps.Keys(c.missing), func(a, b record.SavedModel) int { return cmp.Compare(b.Version, a.Version) })
}

// checkMissingLocked names the missing models, for the summary.
func (c *modelCopier) checkMissingLocked() (none finding.Finding) {
	var files []string
	for _, m := range c.listMissingLocked() {
		files = append(files, m.Path(""))
	}
	if files == nil {
		return none
	}
	return finding.New(finding.MissingModels, finding.Evidence{"files": words.ShortList(files)})
}

// runLoop copies models whenever some are missing, until ctx is done.
func (c *modelCopier) runLoop(ctx context.Context) {
	var retry <-chan time.Time
	delays := backoff.ExponentialBackOff{InitialInterval: time.Second, Multiplier: 2, MaxInterval: maxCopyRetryDelay}
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.requests:
			delays.Reset()
		case <-retry:
		}
		if retry = nil; !c.copyMissing(ctx) {
			retry = time.After(delays.NextBackOff())
		}
	}
}

// copyMissing asks every other node once for each missing model, and reports whether none is left.
func (c *modelCopier) copyMissing(ctx context.Context) bool {
	c.copyMu.Lock()
	defer c.copyMu.Unlock()
	c.mu.Lock()
	wanted, hasCopied := c.listMissingLocked(), false
	c.mu.Unlock()
	for _, node := range c.quorum.ListPeers() {
		var err error
		wanted = slices.DeleteFunc(wanted, func(m record.SavedModel) bool {
			if err == nil || errors.Is(err, quorum.ErrNoAnswer) { // after any other error the next node has its turn
				err = c.copyModel(ctx, node, m)
			}
			hasCopied = hasCopied || err == nil
			return err == nil
		})
		if err != nil {
			c.log.Debug("cannot copy a saved model", zap.String("from", node.ID), zap.Error(err))
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if hasCopied {
		c.updateRecordLocked()
	}
	c.isBusy.Store(len(c.requests) > 0)
	return len(c.missing) == 0
}

func (c *modelCopier) copyModel(ctx context.Context, from quorum.Member, m record.SavedModel) error {
	copied := filepath.Join(filepath.Dir(c.dir), "copied-model") // outside the record until it is known to be still wanted
	if err := atomicfile.Write(copied, func(w io.Writer) error { return c.download(ctx, from, m, w) }); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.missing[m] {
		return os.Remove(copied)
	}
	err := os.MkdirAll(filepath.Dir(m.Path(c.dir)), 0o777)
	if err = cmp.Or(err, os.Rename(copied, m.Path(c.dir))); err == nil {
		delete(c.missing, m)
	}
	return err
}

func (c *modelCopier) download(ctx context.Context, from quorum.Member, m record.SavedModel, to io.Writer) error {
	for q := (modelRequest{Model: m, Size: minModelPartBytes}); ; {
		began := time.Now()
		part, err := c.quorum.Ask(ctx, from, protocol.Encode(q))
		if err == nil {
			_, err = to.Write(part)
		}
		if err != nil || int64(len(part)) < q.Size {
			return err
		}
		q.Offset += q.Size
		if time.Since(began) < time.Second {
			q.Size = min(2*q.Size, maxModelPartBytes)
		}
	}
}

// answerRequest serves another node's modelRequest.
func (c *modelCopier) answerRequest(request []byte) ([]byte, error) {
	var q modelRequest
	if err := protocol.Decode(request, &q); err != nil || q.Offset < 0 || q.Size < 0 || q.Size > maxModelPartBytes {
		return nil, fmt.Errorf("%w: invalid request for a saved model", protocol.ErrMessage)
	}
	f, err := q.Model.Open(c.dir)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	return io.ReadAll(io.NewSectionReader(f, q.Offset, q.Size))
}
