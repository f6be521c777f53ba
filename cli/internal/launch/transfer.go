package launch

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"strings"
)

// Results and clients travel as a tar archive, followed by one line in which the sender lists what it has
// sent. Releases up to 0.6.0 neither write nor read that line, so their archives prove only that they
// have their end.
const (
	listingFormat = "weir has sent %d entries with SHA-256 %x\n"
	// maxTrailerBytes allows for the zeros with which tar fills its last record.
	maxTrailerBytes = 1 << 20
)

// ErrIncomplete is the error of a transfer of which other bytes have arrived than were sent.
var ErrIncomplete = errors.New("the transfer is incomplete")

// ErrNotStored is the error of a transfer that this machine could not write to its own disk.
var ErrNotStored = errors.New("this machine cannot store the files")

// sender writes one transfer.
type sender struct {
	out     io.Writer
	digest  hash.Hash
	archive *tar.Writer
	entries int
}

func newSender(w io.Writer) *sender {
	digest := sha256.New()
	return &sender{out: w, digest: digest, archive: tar.NewWriter(io.MultiWriter(w, digest))}
}

func (s *sender) addBytes(name string, content []byte) error {
	s.entries++
	err := s.archive.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))})
	if err == nil {
		_, err = s.archive.Write(content)
	}
	return err
}

// finish adds files, which maps each name to its path, and ends the transfer. With mayVanish it skips a file
// that a running process has removed meanwhile.
func (s *sender) finish(files map[string]string, mayVanish bool) error {
	for _, name := range ListSortedKeys(files) {
		isOfTrainer := strings.HasPrefix(name, savedFilesFolder+"/") || strings.HasPrefix(name, trainersFolder+"/")
		if err := addFile(s.archive, name, files[name], isOfTrainer); err == nil {
			s.entries++
		} else if !mayVanish || !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := s.archive.Close(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(s.out, listingFormat, s.entries, s.digest.Sum(nil))
	return err
}

// endlessReader fails where its source ends. Package tar takes a stream that ends between two files for a whole archive.
type endlessReader struct{ source io.Reader }

func (r endlessReader) Read(p []byte) (int, error) {
	switch n, err := r.source.Read(p); {
	case !errors.Is(err, io.EOF):
		return n, err
	case n > 0:
		return n, nil
	}
	return 0, fmt.Errorf("%w: the archive lacks its end", ErrIncomplete)
}

// readArchive calls visit for each entry, and reads r to its end. It fails unless the archive is what its sender has listed.
func readArchive(r io.Reader, visit func(*tar.Header, io.Reader) error) error {
	digest, entries := sha256.New(), 0
	for archive := tar.NewReader(endlessReader{io.TeeReader(r, digest)}); ; entries++ {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if errors.Is(err, tar.ErrHeader) {
			return fmt.Errorf("%w: %w", ErrIncomplete, err)
		} else if err == nil {
			err = visit(h, archive)
		}
		if err != nil {
			return err
		}
	}
	trailer, err := io.ReadAll(io.LimitReader(r, maxTrailerBytes))
	listing := bytes.Trim(trailer, "\x00")
	if err == nil && len(listing) > 0 && !bytes.Equal(listing, fmt.Appendf(nil, listingFormat, entries, digest.Sum(nil))) {
		return fmt.Errorf("%w: the %d entries that have arrived are not those that the sender has listed", ErrIncomplete, entries)
	}
	return err
}

// ExtractArchive extracts the folders and regular files of a transfer into dir. No file changes unless all have arrived.
func ExtractArchive(r io.Reader, dir string) error {
	source := &watchedReader{source: r}
	err := extractThroughStaging(source, dir)
	if !source.hasFailed && (errors.As(err, new(*fs.PathError)) || errors.As(err, new(*os.LinkError))) {
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	}
	return err
}

// watchedReader tells the errors of a sender from those of its receiver.
type watchedReader struct {
	source    io.Reader
	hasFailed bool
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	r.hasFailed = r.hasFailed || err != nil && !errors.Is(err, io.EOF)
	return n, err
}

func extractThroughStaging(r io.Reader, dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(dir, ".transfer-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(staging) //nolint:errcheck // the sender still has these files
	if err := extractEntries(r, staging, false); err != nil {
		return err
	}
	return moveEntries(staging, dir)
}

// FetchArchive extracts into dir the transfer that send writes.
func FetchArchive(send func(io.Writer) error, dir string) error {
	return PipeData(send, func(r io.Reader) error { return ExtractArchive(r, dir) })
}

// VerifyInTransit returns a sender that fails if the archive of send is incomplete. Its receiver may be
// tar, or the weir of a release that verifies nothing.
func VerifyInTransit(send func(io.Writer) error) func(io.Writer) error {
	return func(w io.Writer) error {
		return PipeData(send, func(r io.Reader) error {
			return readArchive(io.TeeReader(r, w), func(*tar.Header, io.Reader) error { return nil })
		})
	}
}
