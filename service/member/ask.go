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
	"strings"
	"time"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/proxy"
	"weir/service"
	"weir/service/bundle"
)

// A request goes to one server after the other, until one takes it. So every request may be
// repeated. A server answers 503 to what only the leader can, and 404 for what it does not have.
const (
	patience  = 15 * time.Second // until a request fails that no server takes
	askAgain  = 50 * time.Millisecond
	firstTry  = 3 * time.Second // for one server; it grows with each round, for thin links
	handshake = 10 * time.Second
	stalls    = 30 * time.Second // a connection on which nothing moves for so long is lost

	longestAnswer = 64 << 20 // bytes of JSON
)

// Refusal is a server's answer to a request that it does not carry out.
type Refusal struct {
	Status int
	Text   string
}

func (r *Refusal) Error() string { return r.Text }

// Refused reports whether an error is a refusal with an HTTP status.
func Refused(err error, status int) bool {
	var r *Refusal
	return errors.As(err, &r) && r.Status == status
}

// Ask sends in as JSON, or nothing if it is nil, and reads the answer into out unless that is nil.
func (l *Link) Ask(ctx context.Context, path string, in, out any) error {
	return l.Any(ctx, func(server service.Member, round int) error {
		within, cancel := context.WithTimeout(ctx, firstTry<<min(round, 3))
		defer cancel()
		return l.AskAt(within, server, path, in, out)
	})
}

// Await is Ask for a request that takes its time.
func (l *Link) Await(ctx context.Context, path string, in, out any) error {
	return l.Any(ctx, func(server service.Member, _ int) error { return l.AskAt(ctx, server, path, in, out) })
}

// AskAt asks one server, once.
func (l *Link) AskAt(ctx context.Context, server service.Member, path string, in, out any) error {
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
	text, err := io.ReadAll(io.LimitReader(answer, longestAnswer))
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(text, out)
}

// Send sends a request to one server, and returns the body of its answer.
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
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 4<<10)) //nolint:errcheck // the status says enough
	return nil, &Refusal{answer.StatusCode, cmp.Or(strings.TrimSpace(string(text)), answer.Status)}
}

// Any tries the servers in turn, until one carries out a request or refuses it for good.
func (l *Link) Any(ctx context.Context, try func(server service.Member, round int) error) error {
	for round, began := 0, time.Now(); ; round++ {
		card, first := l.Card(), l.last.Load()
		var faults []error
		var lacks error
		for i := first; i < first+int64(len(card.Servers)); i++ {
			var refusal *Refusal
			switch err := try(card.Servers[i%int64(len(card.Servers))], round); {
			case ctx.Err() != nil:
				return ctx.Err()
			case Refused(err, http.StatusNotFound), errors.Is(err, ErrDigest):
				lacks = err
			case err == nil, errors.As(err, &refusal) && refusal.Status != http.StatusServiceUnavailable:
				l.last.Store(i)
				return err
			default:
				faults = append(faults, err)
			}
		}
		if lacks != nil && (len(faults) == 0 || round > 0) {
			return lacks
		}
		if time.Since(began) > patience {
			if blocked := (*proxy.Error)(nil); errors.As(errors.Join(faults...), &blocked) {
				return blocked
			}
			return errors.Join(append([]error{fmt.Errorf("%s does not answer: is a majority of its servers up?", card.Service)},
				faults...)...)
		}
		pause(ctx, askAgain<<min(round/8, 4))
		if moved, err := ReadCard(l.dir); err == nil && card.Service == service.Local { // it takes any free port
			l.card.Store(&moved)
		}
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// ErrDigest is the error for a bundle that has changed on its way.
var ErrDigest = errors.New("the files that came are not those that were signed")

// Fetch brings a bundle into a file, from any server that has it. A download that broke continues.
func (l *Link) Fetch(ctx context.Context, digest, path string) error {
	part := path + ".part"
	err := l.Any(ctx, func(server service.Member, _ int) error {
		f, err := os.OpenFile(part, os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		defer f.Close()
		has, err := f.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		body, err := l.Send(ctx, server, http.MethodGet, fmt.Sprintf("/bundles/%s?from=%d", digest, has), nil)
		if err != nil {
			return err
		}
		defer body.Close()
		if _, err := io.Copy(f, io.LimitReader(body, bundle.Largest-has)); err != nil {
			return err
		}
		if came, err := bundle.Digest(part); err != nil || came != digest {
			return errors.Join(cmp.Or(err, ErrDigest), os.Remove(part))
		}
		return nil
	})
	if err == nil {
		err = errors.Join(atomicfile.SyncDir(part), os.Rename(part, path)) // SyncDir does the same for files
	}
	return err
}

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: firstTry}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return moving{conn}, nil
}

// moving is a connection that fails when nothing moves on it, however long all of a transfer takes.
type moving struct{ net.Conn }

func (c moving) Read(b []byte) (int, error) {
	c.SetDeadline(time.Now().Add(stalls)) //nolint:errcheck // then it is closed, and the read says so
	return c.Conn.Read(b)
}

func (c moving) Write(b []byte) (int, error) {
	c.SetDeadline(time.Now().Add(stalls)) //nolint:errcheck // as above
	return c.Conn.Write(b)
}
