package replay

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"

	"weir/coordinator/raftlog"
	"weir/replica"
)

// Read calls do once for each entry of a recorded log, in order, merging the copies in folders. All
// copies of an entry must be identical. A corrupt entry is an error only if no other folder has it.
func Read(folders []string, do func(index uint64, entry []byte) error) error {
	files, err := listRecordedFiles(folders)
	if err != nil {
		return err
	}
	var seen []seenEntry
	corruption := map[uint64]error{} // keyed by the index of the first unreadable entry
	for len(files) > 0 && files[0].firstIndex <= uint64(len(seen))+1 {
		file := files[0]
		files = files[1:]
		tail, err := raftlog.Read(file.path, logFormats, func(r raftlog.Record) error {
			entry := seenEntry{crc32.ChecksumIEEE(r.Payload), filepath.Dir(file.path)}
			if r.Index > uint64(len(seen)) {
				seen = append(seen, entry)
				return do(r.Index, r.Payload)
			}
			if before := seen[r.Index-1]; before.checksum != entry.checksum {
				return fmt.Errorf("%w: entry %d differs between %s and %s: the logs are from different runs, or a node lost its folder; replay each folder separately", ErrInconsistentLog, r.Index, before.folder, entry.folder)
			}
			return nil
		})
		if errors.Is(err, raftlog.ErrDamaged) {
			corruption[tail.Last+1] = err
		} else if err != nil {
			return err
		}
	}
	for entry, why := range corruption {
		if entry > uint64(len(seen)) {
			err = errors.Join(err, why)
		}
	}
	switch {
	case len(files) > 0:
		return errors.Join(fmt.Errorf("entry %d is missing: a node that caught up from a snapshot has a gap in its log; pass the other nodes' folders too",
			len(seen)+1), err)
	case len(seen) == 0 && err == nil:
		return errors.New("there are no recorded entries: was the run recorded with --record frames?")
	}
	return err
}

// ReadUpdates calls do for every update in the nodes' recorded logs, in order, with the client, its
// round and the frames. The frames are valid only until do returns. The ledger's verdicts are not
// reported; they are in the run record.
func ReadUpdates(folders []string, do func(client uint32, round uint64, frames []byte)) error {
	var partial replica.Partial
	return Read(folders, func(_ uint64, entry []byte) error {
		k, b, err := replica.OpenEntry(entry)
		switch {
		case err != nil:
			return err
		case k == replica.FrameEntry:
			p, err := replica.DecodeFrame(b)
			partial.Add(p)
			return err
		case k == replica.AdmissionEntry:
			a, err := replica.DecodeAdmission(b)
			if err != nil {
				return err
			}
			if frames, whole := partial.Complete(&a); whole && len(frames[0]) > 0 {
				do(a.Command.Client, a.Command.Seq, bytes.Join(frames, nil))
			}
		}
		return nil
	})
}

// seenEntry holds the checksum and source folder of an entry already read, for comparison with its
// copies.
type seenEntry struct {
	checksum uint32
	folder   string
}

// recordedFile is a file of a recorded log.
type recordedFile struct {
	path       string
	firstIndex uint64 // index of the file's first entry
}

// listRecordedFiles lists the log files in folders, sorted by their first entry.
func listRecordedFiles(folders []string) ([]recordedFile, error) {
	var all []recordedFile
	for _, dir := range folders {
		paths, err := raftlog.ListFiles(dir)
		if err != nil {
			return nil, fmt.Errorf("reading the recorded log: %w", err)
		}
		for _, path := range paths {
			all = append(all, recordedFile{path, raftlog.FirstIndexOf(path)})
		}
	}
	slices.SortStableFunc(all, func(a, b recordedFile) int { return cmp.Compare(a.firstIndex, b.firstIndex) })
	return all, nil
}
