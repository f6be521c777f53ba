package worker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"weir/compress"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/vec"
)

// The rounds of a prepared script are too short for a write of the model's size. So its worker saves
// the residual and the pending update only when it exits. Before it sends an update, it replaces the state
// file with one that has neither. A crash therefore loses both, and can never restore a residual that a
// later update has included.

// minDeferredModelBytes is the size of a model from which writing it costs more than replacing a file.
const minDeferredModelBytes = 1 << 20

// defersVectors reports whether a run's workers save their vectors only when they exit. The server mirrors
// an estimate, and private updates are paid for, so such runs must not lose them.
func defersVectors[T vec.Float](run *config.Config, codec *compress.Codec[T]) bool {
	return run.Problem.IsPrepared() && codec.Dim()*vec.Size[T]() >= minDeferredModelBytes &&
		!codec.Ordered() && run.Local.Pipeline == 0 && !run.Privacy.Enabled() && !run.Aggregate.Secure
}

// saveWithoutVectors replaces a client's state file with one that lacks the residual and the pending updates.
func (s savedClient[T]) saveWithoutVectors(dir, configYAML string, client uint32) error {
	s.Pending, s.Memory = nil, s.Codec.NewMemory(0)
	return s.save(dir, configYAML, client)
}

// roundStart is the trainer's state at the start of the client's newest round. If a crash loses the update
// while the ledger waits for it, the round is repeated from that state. Its file holds, little-endian:
//
//	magic "weir round", format version (1 byte), seq (8), the state, CRC-32C of all before it (4)
type roundStart struct {
	seq   uint64 // 0 if there is none
	state []byte
}

const roundStartHeader = "weir round\x01"

func roundStartPath(dir string, client uint32) string {
	return filepath.Join(dir, fmt.Sprintf("client-%d.round", client))
}

func (r roundStart) save(dir string, client uint32) error {
	b := append(binary.LittleEndian.AppendUint64([]byte(roundStartHeader), r.seq), r.state...)
	return atomicfile.WriteBytesNoSync(roundStartPath(dir, client), binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)))
}

// loadRoundStart returns the zero value if there is no file.
func loadRoundStart(dir string, client uint32) (roundStart, error) {
	path := roundStartPath(dir, client)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return roundStart{}, nil
	} else if err != nil {
		return roundStart{}, err
	}
	r := stateReader{rest: b}
	header, seq, state := r.readBytes(len(roundStartHeader)), r.uint64(), r.readBytes(len(r.rest)-4)
	if string(header) != roundStartHeader || len(r.rest) != 4 || r.uint32() != crc32.Checksum(b[:len(b)-4], castagnoli) {
		return roundStart{}, fmt.Errorf("%s: %w, or has another format", path, errCorrupt)
	}
	return roundStart{seq, state}, nil
}

// restoreRoundStart gives a client the state for its first round in this process, if that repeats a round.
func (w *worker[T]) restoreRoundStart(c *hostedClient[T]) {
	if !w.pool.defersVectors || c.hasStartedRound {
		return
	}
	c.hasStartedRound = true
	start, err := loadRoundStart(w.Dir, c.id)
	if err == nil && start.seq == c.Working {
		w.Log.Info("repeating a round whose update was lost", zap.Uint32("client", c.id), zap.Uint64("round", start.seq))
		c.State, c.hasUnsavedState = start.state, true
		// The trainer may now remove the files that the later state names.
		err = savedClient[T]{c.Client, w.leader.newestKnownVersion}.saveWithoutVectors(w.Dir, w.identity.configYAML, c.id)
	}
	if err != nil {
		w.Log.Warn("cannot restore the state at the start of a round", zap.Uint32("client", c.id), zap.Error(err))
	}
}
