package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"weir/internal/atomicfile"
	"weir/internal/json"
)

// Votes is raft's stable store, which holds the term and the vote. The file has two copies of the
// data, each a record whose index counts the writes. A write updates and syncs one copy, and then
// updates the other. So an interrupted write leaves the previous value, and corruption of one copy
// loses nothing.
//
// Raft writes a vote in three steps: the term, the term of the vote, and the candidate. Only the
// last step syncs, and it includes the other two. A node has promised nothing in a term in which it
// has neither voted nor stored an entry, so a crash may safely lose that term. After a restart the
// term is at least the term of the newest vote and of the newest entry.
type Votes struct {
	file *os.File

	writeMu    sync.Mutex // serialises disk writes, including syncs
	writeCount uint64

	mu              sync.Mutex
	persistedValues map[string][]byte // the values that are on disk
	unwrittenTerms  map[string][]byte // terms that the next Set will write
}

const (
	votesFile         = "votes"
	voteFileCopyBytes = 4096 // size of one copy: at least a sector, so that a crash can tear only one
)

// The keys that raft uses.
const (
	currentTermKey  = "CurrentTerm"
	lastVoteTermKey = "LastVoteTerm"
)

// ErrNoVotes is wrapped by errors for a log whose votes are missing or damaged.
var ErrNoVotes = errors.New("this node's stored raft term and vote are lost")

// OpenVotes opens the stable store in dir. fresh means that the node has no log yet, so a missing
// file is created. The current term is raised to at least term, the term of the newest entry.
func OpenVotes(dir string, fresh bool, term uint64) (*Votes, error) {
	path := filepath.Join(dir, votesFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if !fresh {
			return nil, fmt.Errorf("%w: %s is missing", ErrNoVotes, path)
		}
		if err := createVotesFile(path); err != nil {
			return nil, err
		}
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	v := &Votes{file: file, unwrittenTerms: map[string][]byte{}}
	for i := range int64(2) {
		r, err := readRecord(io.NewSectionReader(file, i*voteFileCopyBytes, voteFileCopyBytes), 0, voteFileCopyBytes, 0)
		if err != nil || r.Index <= v.writeCount {
			continue
		}
		var values map[string][]byte
		if json.Unmarshal(r.Payload, &values) == nil {
			v.writeCount, v.persistedValues = r.Index, values
		}
	}
	if v.writeCount == 0 {
		return nil, errors.Join(fmt.Errorf("%w: %s is damaged", ErrNoVotes, path), file.Close())
	}
	for _, key := range []string{currentTermKey, lastVoteTermKey} {
		if b := v.persistedValues[key]; len(b) == 8 {
			term = max(term, binary.BigEndian.Uint64(b))
		}
	}
	v.persistedValues[currentTermKey] = binary.BigEndian.AppendUint64(nil, term)
	return v, nil
}

// createVotesFile creates an empty stable store at path.
func createVotesFile(path string) error {
	b, err := encodeVotes(1, map[string][]byte{})
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(path, append(b, b...))
}

// encodeVotes encodes one of the file's two copies.
func encodeVotes(writes uint64, values map[string][]byte) ([]byte, error) {
	text, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	if len(text) > voteFileCopyBytes-recordHeaderBytes {
		return nil, fmt.Errorf("raftlog: the stable store's values take %d bytes, but the limit is %d",
			len(text), voteFileCopyBytes-recordHeaderBytes)
	}
	b := make([]byte, voteFileCopyBytes)
	binary.LittleEndian.PutUint32(b, uint32(len(text)))
	binary.LittleEndian.PutUint64(b[8:], writes)
	copy(b[recordHeaderBytes:], text)
	binary.LittleEndian.PutUint32(b[4:], checksum(0, b[:recordHeaderBytes], text))
	return b, nil
}

// Set stores a value. When it returns, the value is on disk, with the terms given to SetUint64.
func (v *Votes) Set(key, value []byte) error {
	v.writeMu.Lock()
	defer v.writeMu.Unlock()
	v.mu.Lock()
	values := maps.Clone(v.persistedValues)
	maps.Copy(values, v.unwrittenTerms)
	v.mu.Unlock()
	values[string(key)] = value
	b, err := encodeVotes(v.writeCount+1, values)
	if err != nil {
		return err
	}
	at := int64(v.writeCount%2) * voteFileCopyBytes
	if _, err := v.file.WriteAt(b, at); err != nil {
		return err
	}
	if err := datasync(v.file); err != nil {
		return err
	}
	v.writeCount++
	v.mu.Lock()
	v.persistedValues = values
	v.mu.Unlock()
	_, err = v.file.WriteAt(b, voteFileCopyBytes-at)
	return err
}

// Get returns a stored value, or nil if the key is missing.
func (v *Votes) Get(key []byte) ([]byte, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.persistedValues[string(key)], nil
}

// SetUint64 stores a number. Raft's terms are buffered until the next Set.
func (v *Votes) SetUint64(key []byte, value uint64) error {
	b := binary.BigEndian.AppendUint64(nil, value)
	if k := string(key); k != currentTermKey && k != lastVoteTermKey {
		return v.Set(key, b)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.unwrittenTerms[string(key)] = b
	return nil
}

// GetUint64 returns a stored number, or 0 if the key is missing.
func (v *Votes) GetUint64(key []byte) (uint64, error) {
	if b, _ := v.Get(key); len(b) == 8 {
		return binary.BigEndian.Uint64(b), nil
	}
	return 0, nil
}

// Close closes the file.
func (v *Votes) Close() error { return v.file.Close() }
