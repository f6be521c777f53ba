package member

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/proxy"
	"weir/internal/supervise"
	"weir/service"
	"weir/service/bundle"
)

// A request is tried on each server in turn until one accepts it, so every request must be
// idempotent. A server responds 503 if only the leader can serve it, and 404 if it lacks the data.
const (
	requestTimeout      = 15 * time.Second // a request fails if no server accepts it for this long
	minRetryDelay       = 50 * time.Millisecond
	attemptTimeout      = 3 * time.Second // per server; doubles with each retry round, for slow links
	tlsHandshakeTimeout = 10 * time.Second
	idleTimeout         = 30 * time.Second // a connection without traffic for this long counts as lost

	maxResponseBytes = 64 << 20 // limit for a JSON response
)

// StatusError is the error response of a server, with its HTTP status.
type StatusError struct {
	Status int
	Text   string
}

func (r *StatusError) Error() string { return r.Text }

// HasStatus reports whether err is a server's error response with the given HTTP status.
func HasStatus(err error, status int) bool {
	var r *StatusError
	return errors.As(err, &r) && r.Status == status
}

// Call sends a JSON request to any server, with retries. It posts in, or sends a GET if in is nil,
// and decodes the response into out unless out is nil.
func (l *Link) Call(ctx context.Context, path string, in, out any) error {
	return l.TryServers(ctx, func(server service.Member, round int) error {
		attemptCtx, cancel := context.WithTimeout(ctx, attemptTimeout<<min(round, 3))
		defer cancel()
		return l.CallServer(attemptCtx, server, path, in, out)
	})
}

// CallLongRunning is like Call without the per-attempt timeout, for long-running requests.
func (l *Link) CallLongRunning(ctx context.Context, path string, in, out any) error {
	return l.TryServers(ctx, func(server service.Member, _ int) error { return l.CallServer(ctx, server, path, in, out) })
}

// CallServer is like Call, but makes a single attempt on the given server.
func (l *Link) CallServer(ctx context.Context, server service.Member, path string, in, out any) error {
	method, body := http.MethodGet, []byte(nil)
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return err
		}
		method = http.MethodPost
	}
	answer, err := l.Send(ctx, server, method, path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer answer.Close()
	text, err := io.ReadAll(io.LimitReader(answer, maxResponseBytes))
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(text, out)
}

// Send sends a request to one server, and returns the response body.
func (l *Link) Send(ctx context.Context, server service.Member, method, path string, body io.Reader) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, method, URL(server)+path, body)
	if err != nil {
		return nil, err
	}
	answer, err := l.Transport.RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", URL(server), err)
	}
	if answer.StatusCode == http.StatusOK {
		return answer.Body, nil
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 4<<10)) //nolint:errcheck // the status alone is enough
	return nil, &StatusError{answer.StatusCode, cmp.Or(strings.TrimSpace(string(text)), answer.Status)}
}

// TryServers calls try on each server in turn, with backoff, until one succeeds or refuses permanently.
func (l *Link) TryServers(ctx context.Context, try func(server service.Member, round int) error) error {
	for round, began := 0, time.Now(); ; round++ {
		membership, first := l.Membership(), l.preferredServerIndex.Load()
		var errs []error
		var notFoundErr error
		for i := first; i < first+int64(len(membership.Servers)); i++ {
			var refusal *StatusError
			switch err := try(membership.Servers[i%int64(len(membership.Servers))], round); {
			case ctx.Err() != nil:
				return ctx.Err()
			case supervise.IsDiskFull(err): // no other server can help
				return fmt.Errorf("the disk of this machine is full; free some space: %w", err)
			case HasStatus(err, http.StatusNotFound), errors.Is(err, ErrDigestMismatch):
				notFoundErr = err
			case err == nil, errors.As(err, &refusal) && refusal.Status != http.StatusServiceUnavailable:
				l.preferredServerIndex.Store(i)
				return err
			default:
				errs = append(errs, err)
			}
		}
		if notFoundErr != nil && (len(errs) == 0 || round > 0) {
			return notFoundErr
		}
		if time.Since(began) > requestTimeout {
			if blocked := (*proxy.Error)(nil); errors.As(errors.Join(errs...), &blocked) {
				return blocked
			}
			return errors.Join(append([]error{fmt.Errorf("%s is not responding; check that a majority of its servers is up", membership.Service)},
				errs...)...)
		}
		sleep(ctx, minRetryDelay<<min(round/8, 4))
		// a restarted local service has a new port
		if reloaded, err := ReadMembership(l.dir); err == nil && membership.Service == service.LocalName {
			l.membership.Store(&reloaded)
		}
	}
}

// PreferServer makes the next request try the named server first.
func (l *Link) PreferServer(name string) {
	if i := slices.IndexFunc(l.Membership().Servers, func(m service.Member) bool { return m.Name == name }); i >= 0 {
		l.preferredServerIndex.Store(int64(i))
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// ErrDigestMismatch is returned for a bundle that was corrupted or modified in transit.
var ErrDigestMismatch = errors.New("the received bundle does not match its signed digest")

// DownloadBundle downloads a bundle to path from any server that has it. An interrupted download resumes.
func (l *Link) DownloadBundle(ctx context.Context, digest, path string) error {
	part := path + ".part"
	err := l.TryServers(ctx, func(server service.Member, _ int) error {
		f, err := os.OpenFile(part, os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer f.Close()
		offset, err := f.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		body, err := l.Send(ctx, server, http.MethodGet, fmt.Sprintf("/bundles/%s?from=%d", digest, offset), nil)
		if err != nil {
			return err
		}
		defer body.Close()
		if _, err := io.Copy(f, io.LimitReader(body, bundle.MaxArchiveBytes-offset)); err != nil {
			return err
		}
		if received, err := bundle.Digest(part); err != nil || received != digest {
			return errors.Join(cmp.Or(err, ErrDigestMismatch), os.Remove(part))
		}
		return nil
	})
	if err == nil {
		err = errors.Join(atomicfile.SyncDir(part), os.Rename(part, path)) // SyncDir also syncs regular files
	}
	return err
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: attemptTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return idleTimeoutConn{conn}, nil
}

// idleTimeoutConn fails after idleTimeout without traffic, but does not limit a transfer's
// duration.
type idleTimeoutConn struct{ net.Conn }

func (c idleTimeoutConn) Read(b []byte) (int, error) {
	c.SetDeadline(time.Now().Add(idleTimeout)) //nolint:errcheck // fails only if closed, which Read reports
	return c.Conn.Read(b)
}

func (c idleTimeoutConn) Write(b []byte) (int, error) {
	c.SetDeadline(time.Now().Add(idleTimeout)) //nolint:errcheck // fails only if closed, which Write reports
	return c.Conn.Write(b)
}
