package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"go.uber.org/zap"

	"weir/internal/atomicfile"
	"weir/internal/words"
	"weir/service"
	"weir/service/bundle"
	"weir/service/member"
)

const (
	bundlesFolder         = "bundles"
	ticksPerBundleCleanup = 100       // maintenance ticks between two garbage collections of bundles
	orphanBundleTTL       = time.Hour // a bundle without a run is kept this long, since its submission may follow
)

func (s *server) bundlePath(digest string) string {
	return filepath.Join(s.Dir, bundlesFolder, digest)
}

var errInvalidBundleName = errors.New("invalid bundle name: must be the bundle's SHA-256 in hex")

// handleUploadBundle streams an uploaded bundle to disk, and verifies its digest.
func (s *server) handleUploadBundle(c *apiCall) (any, error) {
	digest := c.PathValue("digest")
	if !bundle.IsDigest(digest) {
		return nil, errInvalidBundleName
	}
	c.setTimeout(transferTimeout)
	body, sum := http.MaxBytesReader(c.w, c.Body, bundle.MaxArchiveBytes), sha256.New()
	err := cmp.Or(os.MkdirAll(filepath.Dir(s.bundlePath(digest)), 0o700), atomicfile.Write(s.bundlePath(digest), func(w io.Writer) error {
		if _, err := io.Copy(w, io.TeeReader(body, sum)); err != nil {
			return err
		}
		if hex.EncodeToString(sum.Sum(nil)) != digest {
			return member.ErrDigestMismatch
		}
		return nil
	}))
	if errors.Is(err, syscall.ENOSPC) {
		rest, _ := io.Copy(io.Discard, body) //nolint:errcheck // a lower bound is enough
		err = fmt.Errorf("the disk of %s is full; free at least %s in %s", s.self.Name, words.Bytes(uint64(max(rest, 1<<20))), s.Dir)
	}
	return nil, err
}

// handleDownloadBundle sends a bundle to a server, to its submitter, or to a site invited to its
// run.
func (s *server) handleDownloadBundle(c *apiCall) (any, error) {
	digest := c.PathValue("digest")
	r, _ := c.state.FindRunByBundle(digest)
	_, invited := r.AssignmentOf(c.caller.Name)
	missing := newNotFoundError("%s has no such bundle for %s", s.self.Name, c.caller.Name)
	if !bundle.IsDigest(digest) || r.Deleted || !r.IsAccessibleBy(c.caller) && (!invited || r.State.IsFinished()) {
		return nil, missing
	}
	f, err := os.Open(s.bundlePath(digest))
	if err != nil {
		return nil, missing
	}
	defer f.Close()
	from, _ := strconv.ParseInt(c.URL.Query().Get("from"), 10, 64) //nolint:errcheck // an invalid offset means 0
	if _, err := f.Seek(from, io.SeekStart); err != nil {
		return nil, err
	}
	c.setTimeout(transferTimeout)
	return c.stream(func(w io.Writer) error { _, err := io.Copy(w, f); return err })
}

// stream writes a response of any size. On error it aborts, so the client sees the truncation.
func (c *apiCall) stream(write func(io.Writer) error) (any, error) {
	if write(c.w) != nil {
		panic(http.ErrAbortHandler)
	}
	return responseWritten{}, nil
}

// handleReplicateBundle makes this server download a bundle from another server.
func (s *server) handleReplicateBundle(c *apiCall) (any, error) {
	c.setTimeout(transferTimeout)
	return s.ensureBundle(c.Context(), c.PathValue("digest"))
}

// ensureBundle downloads a bundle unless this server has it, and returns its size in bytes.
func (s *server) ensureBundle(ctx context.Context, digest string) (int64, error) {
	if !bundle.IsDigest(digest) {
		return 0, errInvalidBundleName
	}
	path := s.bundlePath(digest)
	if _, err := os.Stat(path); err != nil {
		_, err, _ = s.bundleDownloads.Do(digest, func() (any, error) {
			return nil, cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), s.Link.DownloadBundle(ctx, digest, path))
		})
		if err != nil {
			return 0, err
		}
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// replicateBundle returns when a majority of the servers has a bundle. The others keep downloading
// it in the background.
func (s *server) replicateBundle(ctx context.Context, digest string) error {
	var servers []service.Member
	for _, m := range s.currentState().MembersWithRole(service.RoleServer) {
		if m.Works || m.Name == s.self.Name {
			servers = append(servers, m)
		}
	}
	results := make(chan error, len(servers))
	for _, m := range servers {
		if m.Name == s.self.Name {
			results <- nil
			continue
		}
		go func() { // ends when the server responds or its connection times out
			results <- s.Link.CallServer(context.WithoutCancel(ctx), m, "/bundles/"+digest, true, nil)
		}()
	}
	var errs []error
	for copies := 0; 2*copies <= len(servers); {
		if err := <-results; err == nil {
			copies++
		} else if errs = append(errs, err); 2*len(errs) >= len(servers) {
			return httpError{http.StatusServiceUnavailable, fmt.Errorf("cannot store the run's bundle on a majority of the servers: %w",
				errors.Join(errs...))}
		}
	}
	return nil
}

// syncBundles downloads the missing bundles of unfinished runs. With sweep it also removes the
// bundles that belong to no run.
func (s *server) syncBundles(ctx context.Context, sweep bool) {
	state := s.currentState()
	for _, r := range state.Runs {
		if r.State.IsFinished() {
			continue
		}
		if _, err := s.ensureBundle(ctx, r.Bundle); err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot download a run's bundle from another server", zap.Uint64("run", r.Number), zap.Error(err))
			break
		}
	}
	if status := s.quorum.Status(); !sweep || status.Leader == "" || state.Revision < s.Link.Membership().Revision {
		return // this replica of the state may be stale
	}
	entries, _ := os.ReadDir(filepath.Join(s.Dir, bundlesFolder)) //nolint:errcheck // the folder may not exist yet
	for _, e := range entries {
		_, listed := state.FindRunByBundle(e.Name())
		if info, err := e.Info(); err == nil && !listed && time.Since(info.ModTime()) > orphanBundleTTL {
			os.RemoveAll(s.bundlePath(e.Name())) //nolint:errcheck // the next sweep tries again
		}
	}
}
