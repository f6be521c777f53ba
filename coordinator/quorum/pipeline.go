package quorum

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/internal/wire"
)

// New log entries are sent as raw bytes on dedicated connections. All other RPCs use raft's own
// transport, which encodes them as MessagePack. For entries, that encoding would take a third of a
// follower's CPU time.
//
// A request is a header followed by the payloads of its entries. All numbers are little-endian. The
// header is
//
//	length          uint32  of the rest of the header
//	version         uint8   of raft's protocol
//	id, address     of the leader, each after its length in a uint16
//	term            uint64
//	previous        uint64  index of the entry before the first one
//	previous term   uint64
//	committed       uint64
//	for each entry
//	    term        uint64
//	    appended    int64   nanoseconds since 1970, on the leader's clock
//	    type        uint8
//	    extensions  uint32  length in bytes
//	    data        uint32  length in bytes
//
// The response is the term and the last index, uint64 each, and one byte of flags.

const (
	maxHeaderBytes      = 4 << 10
	maxPayloadBytes     = 16 << 20 // for all entries of a request: raft sends up to 8, each below 1 MiB
	responseBytes       = 8 + 8 + 1
	maxInFlightRequests = 4 // unanswered requests in one pipeline
	flagSuccess         = 1
	flagNoRetryBackoff  = 2 // the leader may retry without backoff
)

var errMalformedRequest = errors.New("malformed AppendEntries request")

// appendRequestHeader appends the encoded header of a request to dst.
func appendRequestHeader(dst []byte, r *raft.AppendEntriesRequest) []byte {
	le, at := binary.LittleEndian, len(dst)
	dst = append(dst, 0, 0, 0, 0, byte(r.ProtocolVersion))
	dst = append(le.AppendUint16(dst, uint16(len(r.ID))), r.ID...)
	dst = append(le.AppendUint16(dst, uint16(len(r.Addr))), r.Addr...)
	for _, v := range [...]uint64{r.Term, r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex} {
		dst = le.AppendUint64(dst, v)
	}
	for _, e := range r.Entries {
		dst = le.AppendUint64(dst, e.Term)
		dst = le.AppendUint64(dst, uint64(e.AppendedAt.UnixNano()))
		dst = append(dst, byte(e.Type))
		dst = le.AppendUint32(dst, uint32(len(e.Extensions)))
		dst = le.AppendUint32(dst, uint32(len(e.Data)))
	}
	le.PutUint32(dst[at:], uint32(len(dst)-at-4))
	return dst
}

// readRequest reads a request. Its ID and Addr share the memory of header.
func readRequest(from io.Reader, header *[maxHeaderBytes]byte) (*raft.AppendEntriesRequest, error) {
	if _, err := io.ReadFull(from, header[:4]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint32(header[:4])
	if n > maxHeaderBytes {
		return nil, fmt.Errorf("%w: the header of %d bytes is too large", errMalformedRequest, n)
	}
	if _, err := io.ReadFull(from, header[:n]); err != nil {
		return nil, err
	}
	h := wire.Reader{Rest: header[:n]}
	r := &raft.AppendEntriesRequest{}
	r.ProtocolVersion = raft.ProtocolVersion(h.Byte())
	r.ID = h.Take(int(h.Uint16()))
	r.Addr = h.Take(int(h.Uint16()))
	r.Term, r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex = h.Uint64(), h.Uint64(), h.Uint64(), h.Uint64()
	for payload := uint64(0); len(h.Rest) > 0; {
		e := &raft.Log{
			Index: r.PrevLogEntry + uint64(len(r.Entries)) + 1, Term: h.Uint64(),
			AppendedAt: time.Unix(0, int64(h.Uint64())), Type: raft.LogType(h.Byte()),
		}
		extensions, data := h.Uint32(), h.Uint32()
		payload += uint64(extensions) + uint64(data)
		if h.Failed || payload > maxPayloadBytes || e.Type > raft.LogConfiguration {
			return nil, fmt.Errorf("%w: invalid entry %d (type %d, %d bytes of extensions, %d of data)",
				errMalformedRequest, e.Index, e.Type, extensions, data)
		}
		e.Extensions, e.Data = allocBytes(extensions), allocBytes(data)
		r.Entries = append(r.Entries, e)
	}
	if h.Failed {
		return nil, fmt.Errorf("%w: the header of %d bytes is truncated", errMalformedRequest, n)
	}
	for _, e := range r.Entries {
		for _, payload := range [...][]byte{e.Extensions, e.Data} {
			if _, err := io.ReadFull(from, payload); err != nil {
				return nil, err
			}
		}
	}
	return r, nil
}

// allocBytes allocates n bytes, or returns nil if n is 0.
func allocBytes(n uint32) []byte {
	if n == 0 {
		return nil
	}
	return make([]byte, n)
}

// servePipeline passes a leader's requests to raft in order, until conn or the stream is closed.
func (s *streamLayer) servePipeline(conn net.Conn) {
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-s.closed:
		case <-ended:
		}
		conn.Close()
	}()
	in := bufio.NewReader(conn) // large payloads bypass the reader's small buffer
	answers := make(chan raft.RPCResponse, 1)
	var head [maxHeaderBytes]byte
	var answer [responseBytes]byte
	for {
		request, err := readRequest(in, &head)
		if errors.Is(err, errMalformedRequest) {
			s.logRefusal(err.Error())
		}
		if err != nil {
			return
		}
		select {
		case s.rpcs <- raft.RPC{Command: request, RespChan: answers}:
		case <-s.closed:
			return
		}
		select {
		case a := <-answers:
			r, ok := a.Response.(*raft.AppendEntriesResponse)
			if !ok {
				return
			}
			encodeResponse(&answer, r)
		case <-s.closed:
			return
		}
		if _, err := conn.Write(answer[:]); err != nil {
			return
		}
	}
}

func encodeResponse(b *[responseBytes]byte, r *raft.AppendEntriesResponse) {
	binary.LittleEndian.PutUint64(b[:], r.Term)
	binary.LittleEndian.PutUint64(b[8:], r.LastLog)
	b[16] = 0
	if r.Success {
		b[16] |= flagSuccess
	}
	if r.NoRetryBackoff {
		b[16] |= flagNoRetryBackoff
	}
}

func decodeResponse(b *[responseBytes]byte, r *raft.AppendEntriesResponse) {
	r.Term, r.LastLog = binary.LittleEndian.Uint64(b[:]), binary.LittleEndian.Uint64(b[8:])
	r.Success, r.NoRetryBackoff = b[16]&flagSuccess != 0, b[16]&flagNoRetryBackoff != 0
}

// readResponse reads the answer to the oldest unanswered request.
func readResponse(conn net.Conn, request *raft.AppendEntriesRequest, into *raft.AppendEntriesResponse) error {
	if err := conn.SetReadDeadline(time.Now().Add(findRequestTimeout(request))); err != nil {
		return err
	}
	var answer [responseBytes]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return err
	}
	decodeResponse(&answer, into)
	return nil
}

// requestWriter writes requests. It copies only small payloads, which would each cost a TLS record and a packet.
type requestWriter struct {
	conn      net.Conn
	headerBuf []byte
	buffered  *bufio.Writer
}

func (w *requestWriter) writeRequest(request *raft.AppendEntriesRequest) error {
	if w.buffered == nil {
		w.buffered = bufio.NewWriterSize(w.conn, 16<<10)
	}
	w.headerBuf = appendRequestHeader(w.headerBuf[:0], request)
	w.buffered.Write(w.headerBuf) //nolint:errcheck // Flush returns the error
	for _, e := range request.Entries {
		w.buffered.Write(e.Extensions) //nolint:errcheck // likewise
		w.buffered.Write(e.Data)       //nolint:errcheck // likewise
	}
	return w.buffered.Flush()
}

// pipeline sends entries to a follower without waiting for the responses. It implements
// raft.AppendPipeline.
type pipeline struct {
	requestWriter
	log         raft.LogStore
	pendingTime atomic.Int64 // sum of the timeouts of the unanswered requests
	inFlight    chan *appendFuture
	completed   chan raft.AppendFuture
	closed      chan struct{}
	closeOnce   sync.Once // guards the closing of closed
}

// appendFuture is a request in flight. The pipeline returns it to raft once it is answered.
type appendFuture struct {
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	start    time.Time
}

func (a *appendFuture) Error() error                          { return nil }
func (a *appendFuture) Start() time.Time                      { return a.start }
func (a *appendFuture) Request() *raft.AppendEntriesRequest   { return a.request }
func (a *appendFuture) Response() *raft.AppendEntriesResponse { return a.response }

func newPipeline(conn net.Conn, log raft.LogStore) *pipeline {
	// The sending and the receiving goroutine each hold one more request, hence the - 2.
	p := &pipeline{
		requestWriter: requestWriter{conn: conn},
		log:           log,
		inFlight:      make(chan *appendFuture, maxInFlightRequests-2),
		completed:     make(chan raft.AppendFuture, maxInFlightRequests-2),
		closed:        make(chan struct{}),
	}
	go p.readResponses() // until the pipeline is closed or the connection fails
	return p
}

// AppendEntries sends a request. After an error raft closes the pipeline and opens a new one.
func (p *pipeline) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	a := &appendFuture{request, response, time.Now()}
	fillRequest(request, p.log)
	// The write may wait behind the requests in flight, whose own timeouts close the connection.
	timeout := findRequestTimeout(request)
	if err := p.conn.SetWriteDeadline(a.start.Add(time.Duration(p.pendingTime.Add(int64(timeout))))); err != nil {
		return nil, err
	}
	if err := p.writeRequest(request); err != nil {
		return nil, err
	}
	select {
	case p.inFlight <- a:
		return a, nil
	case <-p.closed:
		return nil, raft.ErrPipelineShutdown
	}
}

// readResponses reads the responses in order. A connection error makes the next request fail.
func (p *pipeline) readResponses() {
	defer p.Close()
	for {
		select {
		case a := <-p.inFlight:
			if readResponse(p.conn, a.request, a.response) != nil {
				return
			}
			p.pendingTime.Add(-int64(findRequestTimeout(a.request)))
			select {
			case p.completed <- a:
			case <-p.closed:
				return
			}
		case <-p.closed:
			return
		}
	}
}

// Consumer returns the answered requests.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.completed }

// Close closes the pipeline. It may be called twice.
func (p *pipeline) Close() (err error) {
	p.closeOnce.Do(func() {
		close(p.closed)
		err = p.conn.Close()
	})
	return err
}
