package server

import (
	"archive/tar"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/config"
	"weir/internal/json"
	"weir/record"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
	"weir/transport"
)

// This file serves a run's live page, logs and record to users, and its NATS tunnel to workers.

// localNode returns this server's node of a run, with an address that is reachable locally.
func (s *server) localNode(r *service.Run) (config.Node, error) {
	n := member.NodeInSlot(s.self, r.Slot)
	if !config.IsLoopback(n.Host) {
		n.Host = "127.0.0.1"
	}
	if !r.State.IsActive() || !slices.Contains(r.Servers, s.self.Name) {
		return n, newNotFoundError("%s is not running a node of this run", s.self.Name)
	}
	return n, nil
}

// nodeURL returns the address of a run's live page on this machine.
func (s *server) nodeURL(r *service.Run) (*url.URL, error) {
	n, err := s.localNode(r)
	if err != nil || !s.isLocal {
		return &url.URL{Scheme: "https", Host: n.HTTPAddr()}, err
	}
	var up struct {
		HTTP []string `json:"http"`
	}
	text, _ := os.ReadFile(filepath.Join(keeper.RunFolder(s.Dir, r.Number), "cluster.json")) //nolint:errcheck // Unmarshal fails then
	if json.Unmarshal(text, &up) != nil || len(up.HTTP) == 0 {
		return nil, newNotFoundError("this run has no live cluster: it is still starting, or it is a simulation")
	}
	return url.Parse(up.HTTP[0])
}

// nodeTransport returns a transport to this server's nodes, which accept its key as a node key.
func (s *server) nodeTransport() http.RoundTripper {
	return &http.Transport{TLSClientConfig: s.Link.TLSConfig(), DisableKeepAlives: true}
}

func (s *server) handleLiveProxy(c *apiCall) (any, error) {
	r, err := c.findAccessibleRun()
	if err != nil {
		return nil, err
	}
	at, err := s.nodeURL(&r)
	if err != nil {
		return nil, err
	}
	at.Path, at.RawQuery = at.Path+"/"+c.PathValue("path"), c.URL.RawQuery
	proxy := httputil.ReverseProxy{
		Transport: s.nodeTransport(), Rewrite: func(p *httputil.ProxyRequest) { p.Out.URL, p.Out.Host = at, "" },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			http.Error(w, "the run's node on "+s.self.Name+" is not responding", http.StatusBadGateway)
		},
	}
	proxy.ServeHTTP(c.w, c.Request)
	return responseWritten{}, nil
}

// accessTokenLifetime is how long a browser's access token is valid. A browser has no member key,
// so the URL of a run's page contains a token for that run: NAME.EXPIRY.SECRET. The page uses only
// relative links and sends no referrer, so the token does not leak.
const accessTokenLifetime = 12 * time.Hour

func (s *server) makeAccessToken(run string, m service.Member, until int64) string {
	return fmt.Sprintf("%s.%d.%.32s", m.Name, until, s.Link.Key.Secret(fmt.Sprintln("page", run, m.Key, until)))
}

func (s *server) handlePageURL(c *apiCall) (any, error) {
	r, err := c.findAccessibleRun()
	if err != nil {
		return nil, err
	}
	at, err := s.nodeURL(&r)
	if err != nil || s.isLocal { // the page of a local run needs no token
		return fmt.Sprint(at), err
	}
	run := c.PathValue("run")
	token := s.makeAccessToken(run, c.caller, time.Now().Add(accessTokenLifetime).Unix())
	return fmt.Sprintf("%s/runs/%s/page/%s/", member.URL(s.self), run, token), nil
}

// checkAccessToken returns the member that a token was issued to, and whether it is valid for a
// run.
func (s *server) checkAccessToken(state *service.State, run, token string, now time.Time) (m service.Member, valid bool) {
	name, _, _ := strings.Cut(token, ".")
	until := parseTokenExpiry(token)
	m, _ = state.Member(name)
	return m, until >= now.Unix() && subtle.ConstantTimeCompare([]byte(token), []byte(s.makeAccessToken(run, m, until))) == 1
}

// parseTokenExpiry returns the Unix time until which an access token claims to be valid.
func parseTokenExpiry(token string) int64 {
	_, rest, _ := strings.Cut(token, ".")
	expiry, _, _ := strings.Cut(rest, ".")
	until, _ := strconv.ParseInt(expiry, 10, 64) //nolint:errcheck // an invalid time counts as expired
	return until
}

func (s *server) handlePage(c *apiCall) (any, error) {
	var valid bool
	if c.caller, valid = s.checkAccessToken(c.state, c.PathValue("run"), c.PathValue("pass"), time.Now()); !valid {
		return nil, httpError{http.StatusForbidden, errors.New("this URL is invalid or has expired; weir status prints a new one")}
	}
	return s.handleLiveProxy(c)
}

// maxTunnels limits the open tunnels of a server. A worker uses two.
const maxTunnels = 8192

// handleTunnel tunnels a connection to the NATS server of a run's node. It requires no key: the
// NATS server authenticates the client as on its own port, and closes idle connections.
func (s *server) handleTunnel(c *apiCall) (any, error) {
	r, err := c.findRun()
	if err != nil {
		return nil, err
	}
	n, err := s.localNode(&r)
	if err != nil || s.isLocal || c.Header.Get("Upgrade") != transport.TunnelProtocol {
		return nil, newNotFoundError("%s has no tunnel to this run", s.self.Name)
	}
	select {
	case s.tunnelSlots <- struct{}{}:
		defer func() { <-s.tunnelSlots }()
	default:
		return nil, httpError{http.StatusServiceUnavailable, errors.New("too many connections")}
	}
	inner, err := new(net.Dialer).DialContext(c.Context(), "tcp", net.JoinHostPort(n.Host, strconv.Itoa(n.NATS)))
	if err != nil {
		return nil, httpError{http.StatusServiceUnavailable, errors.New("the run's node is not accepting connections yet")}
	}
	defer inner.Close()
	c.setTimeout(0)
	outer, buffered, err := http.NewResponseController(c.w).Hijack()
	if err != nil {
		return nil, err
	}
	defer outer.Close()
	fmt.Fprintf(outer, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", transport.TunnelProtocol)
	ended := make(chan error, 2) // the first direction to end closes both
	go func() { _, err := io.Copy(inner, buffered.Reader); ended <- err }()
	go func() { _, err := io.Copy(outer, inner); ended <- err }()
	<-ended //nolint:errcheck // either side has ended
	return responseWritten{}, nil
}

// maxSiteLogBytes limits what a server stores of one site's log for one run.
const maxSiteLogBytes = 16 << 20

// handleReadLogs returns the new bytes of each log of a run, from the offsets that the caller
// sends.
func (s *server) handleReadLogs(c *apiCall) (any, error) {
	r, err := c.findAccessibleRun()
	var offsets map[string]int64
	if err = errors.Join(err, c.readJSON(&offsets)); err != nil {
		return nil, err
	}
	dir := filepath.Join(keeper.RunFolder(s.Dir, r.Number), keeper.LogsFolder)
	entries, _ := os.ReadDir(dir) //nolint:errcheck // the folder may not exist yet
	chunks, remaining := map[string][]byte{}, int64(service.MaxLogResponseBytes)
	for _, e := range entries {
		if f, err := os.Open(filepath.Join(dir, e.Name())); err == nil {
			unread := io.NewSectionReader(f, offsets[e.Name()], remaining)
			chunks[e.Name()], _ = io.ReadAll(unread) //nolint:errcheck // a partial read is fine
			remaining -= int64(len(chunks[e.Name()]))
			f.Close()
		}
	}
	return chunks, nil
}

// handleAppendSiteLog appends the log lines that a site uploads to the logs of a run.
func (s *server) handleAppendSiteLog(c *apiCall) (any, error) {
	r, err := c.findRun()
	if _, invited := r.AssignmentOf(c.caller.Name); err != nil || !invited {
		return nil, newNotFoundError("site %s is not part of this run, or the run does not exist", c.caller.Name)
	}
	var text []byte
	path := filepath.Join(keeper.RunFolder(s.Dir, r.Number), keeper.LogsFolder, c.caller.Name+".log")
	if err := errors.Join(c.readJSON(&text), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil || size >= maxSiteLogBytes {
		return nil, err
	}
	if size+int64(len(text)) >= maxSiteLogBytes {
		text = append(text, "\nlog truncated at the service's size limit; the site has the complete log\n"...)
	}
	_, err = f.Write(text)
	return nil, err
}

// handleDownloadRecord sends the record of a run as a tar archive, with the newest saved model. With
// ?whole it fails unless this server's record is complete.
func (s *server) handleDownloadRecord(c *apiCall) (any, error) {
	r, err := c.findAccessibleRun()
	if err != nil {
		return nil, err
	}
	from := s.recordFolderOf(r.Number)
	_, whole, _ := record.ReadSummary(from) //nolint:errcheck // counts as incomplete; another server may have it all
	if _, err := os.Stat(from); err != nil || !whole && c.URL.Query().Has("whole") {
		return nil, newNotFoundError("no server has a record of this run")
	}
	c.setTimeout(transferTimeout)
	return c.stream(func(w io.Writer) error {
		out := tar.NewWriter(w)
		err := errors.Join(s.addResultToTar(out, r.Number), addFilesToTar(out, os.DirFS(from), ".", hasSecretState(from)))
		if !s.isLocal {
			err = errors.Join(err, addFilesToTar(out, os.DirFS(keeper.RunFolder(s.Dir, r.Number)), member.ClusterFile, false))
		}
		return errors.Join(err, out.Close())
	})
}

// hasSecretState reports whether the processes of the run in dir hold state that must not leave this
// machine: with client-level privacy, the updates without noise and the noise keys.
func hasSecretState(dir string) bool {
	resolved, err := config.ReadFile(filepath.Join(dir, record.ConfigFile))
	return err != nil || config.HasClientPrivacy(resolved)
}

// isProcessState reports whether a path in the folder of a local run is the state of a worker or of
// a node. A node's record is not.
func isProcessState(name string) bool {
	parts := strings.Split(name, "/")
	return parts[0] == "workers" || parts[0] == "nodes" && len(parts) > 2 && parts[2] != "run"
}

// addFilesToTar archives the files under root, except hidden files, the unpacked bundle, the result
// (see addResultToTar) and, on request, the processes' state. It skips files that an active run
// removes meanwhile.
func addFilesToTar(out *tar.Writer, files fs.FS, root string, withholdsState bool) error {
	return fs.WalkDir(files, root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
		case name == member.BundleFolder:
			return fs.SkipDir
		case withholdsState && isProcessState(name):
		case d.Type().IsRegular() && path.Base(name)[0] != '.' && !slices.Contains(record.ResultFiles[:], name):
			var f fs.File
			if f, err = files.Open(name); err == nil {
				defer f.Close()
				err = addFileToTar(out, name, f)
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// addFileToTar archives a file up to its current size, since a log may still be growing.
func addFileToTar(out *tar.Writer, name string, f fs.File) error {
	info, err := f.Stat()
	if err == nil {
		err = out.WriteHeader(&tar.Header{Name: name, Mode: 0o666, Size: info.Size()})
	}
	if err == nil {
		_, err = io.CopyN(out, f, info.Size())
	}
	return err
}
