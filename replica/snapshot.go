package replica

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"weir/ledger"
	"weir/problem"
)

// Snapshot holds the scalar part of a State; Model.Freeze provides the vectors. Snapshots are
// encoded with gob, so the field names, including those of nested types, are part of the format.
type Snapshot struct {
	Format   int
	Genesis  *Genesis
	Entries  uint64
	Time     int64
	Finished bool
	Clients  []Client
	Partial  Partial
	Journal  []byte // the gob-encoded Journal
	Ledger   []byte
	Problem  *problem.Description // nil until the log has defined the problem
	Opening  *savedOpening
	Rows     bool // set by the caller: the snapshot includes the record's files
	Holders  map[string]string

	Combining Combining
	Selecting Selecting

	Interruption Interruption
	Tables       []string // set by the caller: the record's tables that follow the model; nil for the two of release 0.5.0
}

// baseSnapshotFormat is the snapshot format under ledger.FirstRules. Later semantics versions add
// their number to it, as they do for the log format.
const baseSnapshotFormat = 4

// Snapshot returns a copy of the scalar state. It fails while the state Waits.
func (s *State[T]) Snapshot() (Snapshot, error) {
	if s.Waits() {
		return Snapshot{}, errWaiting
	}
	var journal bytes.Buffer
	err := gob.NewEncoder(&journal).Encode(s.Journal)
	return Snapshot{
		Format: baseSnapshotFormat + int(s.Ledger.Rules()), Genesis: s.Genesis, Entries: s.Entries, Time: s.Time, Finished: s.Finished,
		Clients: slices.Clone(s.Clients), Partial: s.partialUpdate.save(), Journal: journal.Bytes(),
		Ledger: s.Ledger.AppendSnapshot(nil), Holders: maps.Clone(s.Holders), Problem: s.Problem, Opening: s.modelLoader.save(),
		Combining: s.Combining, Selecting: s.Selecting.clone(), Interruption: s.Interruption,
	}, err
}

// Encode returns the snapshot's encoding, which DecodeSnapshot reads.
func (s *Snapshot) Encode() ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(s)
	return b.Bytes(), err
}

// ErrFormat is wrapped in the error for a snapshot whose format this build does not support.
var ErrFormat = errors.New("the snapshot was written by another version of weir")

// DecodeSnapshot decodes a snapshot. It returns ErrFormat for an unsupported format.
func DecodeSnapshot(b []byte) (s Snapshot, err error) {
	if err := gob.NewDecoder(bytes.NewReader(b)).Decode(&s); err != nil {
		return s, err
	}
	if newest := baseSnapshotFormat + int(ledger.NewestRules); s.Format < baseSnapshotFormat || s.Format > newest {
		return s, fmt.Errorf("%w: it has format %d, but this build reads formats %d to %d", ErrFormat, s.Format, baseSnapshotFormat, newest)
	}
	return s, nil
}

// Dim returns the number of parameters, even while the initial model is still arriving. The result
// is 0 until the log has described the problem.
func (s *State[T]) Dim() int {
	if s.modelLoader != nil {
		return s.modelLoader.problem.Dim
	}
	return s.Model.Codec().Dim()
}

// Restore loads a snapshot and the corresponding model snapshot into a new State. Call
// Journal.Record afterwards to resume writing rows.
func (s *State[T]) Restore(from *Snapshot, model io.Reader) error {
	if from.Genesis != nil {
		if err := s.adoptGenesis(*from.Genesis); err != nil {
			return err
		}
	}
	if from.Problem != nil {
		if err := s.initRun(from.Problem, make([]T, from.Problem.Dim)); err != nil {
			return err
		}
	}
	var err error
	if s.modelLoader, err = restoreInitialModelLoader[T](from.Opening); err != nil {
		return err
	}
	s.Genesis, s.Entries, s.Time, s.Finished, s.Clients = from.Genesis, from.Entries, from.Time, from.Finished, from.Clients
	s.partialUpdate = from.Partial.restore()
	maps.Copy(s.Holders, from.Holders)
	s.Combining, s.Selecting, s.Interruption = from.Combining, from.Selecting, from.Interruption
	s.Journal = new(Journal)
	return errors.Join(
		s.Ledger.Restore(from.Ledger), s.Model.ReadSnapshot(model),
		gob.NewDecoder(bytes.NewReader(from.Journal)).Decode(s.Journal),
	)
}
