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

// What people see of a run, and how workers reach it.

// ownNode is this server's node of a run, with the address at which this machine reaches it.
func (s *server) ownNode(r *service.Run) (config.Node, error) {
	n := member.NodeOf(s.me, r.Slot)
	if !config.IsLoopback(n.Host) {
		n.Host = "127.0.0.1"
	}
	if !r.State.Works() || !slices.Contains(r.Servers, s.me.Name) {
		return n, lacks("%s has no node of this run now", s.me.Name)
	}
	return n, nil
}

// nodeURL is the address of a run's live page on this machine.
func (s *server) nodeURL(r *service.Run) (*url.URL, error) {
	n, err := s.ownNode(r)
	if err != nil || !s.local {
		return &url.URL{Scheme: "https", Host: n.HTTPAddr()}, err
	}
	var up struct {
		HTTP []string `json:"http"`
	}
	text, _ := os.ReadFile(filepath.Join(keeper.Folder(s.Dir, r.Number), "cluster.json")) //nolint:errcheck // then it has no address
	if json.Unmarshal(text, &up) != nil || len(up.HTTP) == 0 {
		return nil, lacks("no cluster of this run is up: it is starting, or a simulation")
	}
	return url.Parse(up.HTTP[0])
}

// toNodes reaches this server's nodes, which take its key for a node's.
func (s *server) toNodes() http.RoundTripper {
	return &http.Transport{TLSClientConfig: s.Link.TLS(), DisableKeepAlives: true}
}

func (s *server) live(c *call) (any, error) {
	r, err := c.own()
	if err != nil {
		return nil, err
	}
	at, err := s.nodeURL(&r)
	if err != nil {
		return nil, err
	}
	at.Path, at.RawQuery = "/"+c.PathValue("path"), c.URL.RawQuery
	proxy := httputil.ReverseProxy{
		Transport: s.toNodes(), Rewrite: func(p *httputil.ProxyRequest) { p.Out.URL, p.Out.Host = at, "" },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			http.Error(w, "the run's node on "+s.me.Name+" does not answer", http.StatusBadGateway)
		},
	}
	proxy.ServeHTTP(c.w, c.Request)
	return answered{}, nil
}

// A browser has no member's key. It gets a pass for one run, which is a part of the page's address:
// NAME.UNTIL.SECRET. The page's own addresses are relative, and it sends no referrer.
const passLife = 12 * time.Hour

func (s *server) pass(run string, m service.Member, until int64) string {
	return fmt.Sprintf("%s.%d.%.32s", m.Name, until, s.Link.Key.Secret(fmt.Sprintln("page", run, m.Key, until)))
}

func (s *server) pageAddress(c *call) (any, error) {
	r, err := c.own()
	if err != nil {
		return nil, err
	}
	at, err := s.nodeURL(&r)
	if err != nil || s.local { // whose page needs no pass
		return fmt.Sprint(at), err
	}
	run := c.PathValue("run")
	return fmt.Sprintf("%s/runs/%s/page/%s/", member.URL(s.me), run, s.pass(run, c.from, time.Now().Add(passLife).Unix())), nil
}

// checkPass returns the member for whom a pass was made, and whether it opens a run's page now.
func (s *server) checkPass(list *service.List, run, shown string, now time.Time) (m service.Member, valid bool) {
	name, rest, _ := strings.Cut(shown, ".")
	ends, _, _ := strings.Cut(rest, ".")
	until, _ := strconv.ParseInt(ends, 10, 64) //nolint:errcheck // then it has ended
	m, _ = list.Member(name)
	return m, until >= now.Unix() && subtle.ConstantTimeCompare([]byte(shown), []byte(s.pass(run, m, until))) == 1
}

func (s *server) page(c *call) (any, error) {
	var valid bool
	if c.from, valid = s.checkPass(c.list, c.PathValue("run"), c.PathValue("pass"), time.Now()); !valid {
		return nil, refusal{http.StatusForbidden, errors.New("this address is not valid any more: weir status prints a new one")}
	}
	return s.live(c)
}

// mostGates limits the connections that a server passes on. A worker has two.
const mostGates = 8192

// gate passes a connection on to the NATS server of a run's node. It asks for no key: that server
// does, as it would on its own port, and ends connections that are silent.
func (s *server) gate(c *call) (any, error) {
	r, err := c.named()
	if err != nil {
		return nil, err
	}
	n, err := s.ownNode(&r)
	if err != nil || s.local || c.Header.Get("Upgrade") != transport.GateProtocol {
		return nil, lacks("%s has no gate to this run", s.me.Name)
	}
	select {
	case s.gates <- struct{}{}:
		defer func() { <-s.gates }()
	default:
		return nil, refusal{http.StatusServiceUnavailable, errors.New("too many connections")}
	}
	inner, err := new(net.Dialer).DialContext(c.Context(), "tcp", net.JoinHostPort(n.Host, strconv.Itoa(n.NATS)))
	if err != nil {
		return nil, refusal{http.StatusServiceUnavailable, errors.New("the node is starting")}
	}
	defer inner.Close()
	c.allow(0)
	outer, buffered, err := http.NewResponseController(c.w).Hijack()
	if err != nil {
		return nil, err
	}
	defer outer.Close()
	fmt.Fprintf(outer, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", transport.GateProtocol)
	ended := make(chan error, 2) // either ends the other
	go func() { _, err := io.Copy(inner, buffered.Reader); ended <- err }()
	go func() { _, err := io.Copy(outer, inner); ended <- err }()
	<-ended //nolint:errcheck // either side has ended
	return answered{}, nil
}

// siteLogs is the most that a server keeps of one site's log in one run, in bytes.
const siteLogs = 16 << 20

// logs answers with what each log of a run has after the bytes that the caller has of it.
func (s *server) logs(c *call) (any, error) {
	r, err := c.own()
	var has map[string]int64
	if err = errors.Join(err, c.read(&has)); err != nil {
		return nil, err
	}
	dir := filepath.Join(keeper.Folder(s.Dir, r.Number), keeper.Logs)
	entries, _ := os.ReadDir(dir) //nolint:errcheck // there are none yet
	news, room := map[string][]byte{}, int64(service.LogsAtOnce)
	for _, e := range entries {
		if f, err := os.Open(filepath.Join(dir, e.Name())); err == nil {
			news[e.Name()], _ = io.ReadAll(io.NewSectionReader(f, has[e.Name()], room)) //nolint:errcheck // what there is
			room -= int64(len(news[e.Name()]))
			f.Close()
		}
	}
	return news, nil
}

// siteLog adds what a site lets the submitter read to the logs of a run.
func (s *server) siteLog(c *call) (any, error) {
	r, err := c.named()
	if _, asked := r.Seat(c.from.Name); err != nil || !asked {
		return nil, lacks("%s takes part in no such run", c.from.Name)
	}
	var text []byte
	path := filepath.Join(keeper.Folder(s.Dir, r.Number), keeper.Logs, c.from.Name+".log")
	if err := errors.Join(c.read(&text), os.MkdirAll(filepath.Dir(path), 0o700)); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil || size >= siteLogs {
		return nil, err
	}
	if size+int64(len(text)) >= siteLogs {
		text = append(text, "\nthe service keeps no more of this log: the site has all of it\n"...)
	}
	_, err = f.Write(text)
	return nil, err
}

// record sends the record of a run that is over, as a tar. With ?whole it must have the run's end.
func (s *server) record(c *call) (any, error) {
	r, err := c.own()
	if err != nil {
		return nil, err
	}
	dir := keeper.Folder(s.Dir, r.Number)
	from := dir
	if !s.local {
		from = filepath.Join(dir, recordFolder)
	}
	_, whole, _ := record.ReadSummary(from) //nolint:errcheck // then another server may have a better one
	if _, err := os.Stat(from); err != nil || !r.State.Over() || !whole && c.URL.Query().Has("whole") {
		return nil, lacks("no server has a record of this run")
	}
	c.allow(longestTransfer)
	return c.stream(func(w io.Writer) error {
		out := tar.NewWriter(w)
		err := add(out, os.DirFS(from), ".")
		if !s.local {
			err = errors.Join(err, add(out, os.DirFS(dir), member.ClusterFile))
		}
		return errors.Join(err, out.Close())
	})
}

// add adds files to a tar, without those of the run's process and its bundle. A log may still grow.
func add(out *tar.Writer, files fs.FS, root string) error {
	return fs.WalkDir(files, root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == member.Submitted:
			return fs.SkipDir
		case !d.Type().IsRegular() || path.Base(name)[0] == '.':
			return nil
		}
		f, err := files.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err == nil {
			err = out.WriteHeader(&tar.Header{Name: name, Mode: 0o666, Size: info.Size()})
		}
		if err == nil {
			_, err = io.CopyN(out, f, info.Size())
		}
		return err
	})
}
