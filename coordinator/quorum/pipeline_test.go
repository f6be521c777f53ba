package quorum

import (
	"bytes"
	"errors"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// request has entries with and without data and extensions.
func request(previous uint64) *raft.AppendEntriesRequest {
	at := time.Unix(0, 1234567890)
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("node-1"), Addr: []byte("node-1@127.0.0.1:9000")},
		Term:      7, PrevLogEntry: previous, PrevLogTerm: 6, LeaderCommitIndex: previous,
		Entries: []*raft.Log{
			{Index: previous + 1, Term: 7, Type: raft.LogCommand, Data: bytes.Repeat([]byte{1, 2, 3}, 100_000), AppendedAt: at},
			{Index: previous + 2, Term: 7, Type: raft.LogBarrier, AppendedAt: at},
			{Index: previous + 3, Term: 7, Type: raft.LogCommand, Data: []byte("data"), Extensions: []byte("extensions"), AppendedAt: at},
		},
	}
}

// message is a request as it is sent.
func message(r *raft.AppendEntriesRequest) []byte {
	b := appendRequestHeader(nil, r)
	for _, e := range r.Entries {
		b = append(append(b, e.Extensions...), e.Data...)
	}
	return b
}

// A follower gets a leader's entries as they are, in order, and the leader its answers.
func TestPipeline(t *testing.T) {
	leader, follower := net.Pipe()
	s := &streamLayer{rpcs: make(chan raft.RPC), closed: make(chan struct{}), loggedRefusals: map[string]bool{}, log: zap.NewNop()}
	ended := make(chan struct{})
	go func() { s.servePipeline(follower); close(ended) }()
	p := newPipeline(leader, raft.NewInmemStore())
	defer p.Close()
	for i := range uint64(5) {
		sent := request(3 * i)
		go func() {
			if _, err := p.AppendEntries(sent, new(raft.AppendEntriesResponse)); err != nil {
				t.Error(err)
			}
		}()
		rpc := <-s.rpcs
		if got := rpc.Command; !reflect.DeepEqual(got, sent) {
			t.Fatalf("got %+v, want %+v", got, sent)
		}
		want := raft.AppendEntriesResponse{Term: 7, LastLog: 3 * i, Success: i%2 == 0, NoRetryBackoff: i%2 == 1}
		rpc.Respond(&want, nil)
		a := <-p.Consumer()
		if got := a.Response(); a.Request() != sent || !reflect.DeepEqual(*got, want) {
			t.Errorf("answer %+v, want %+v", got, want)
		}
	}
	close(s.closed)
	<-ended
	if _, err := p.AppendEntries(request(0), new(raft.AppendEntriesResponse)); err == nil {
		t.Error("a request was sent to nobody")
	}
}

// What is no request is refused, whatever sizes it states, and what is one has the same bytes when
// it is sent again.
func FuzzRequest(f *testing.F) {
	whole := message(request(5))
	f.Add(whole[:len(whole)-1])
	f.Add(whole)
	f.Add([]byte{255, 255, 0, 0})
	f.Add(append([]byte{62, 0, 0, 0, 3, 0, 0, 0, 0}, bytes.Repeat([]byte{255}, 57)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		in := bytes.NewReader(b)
		r, err := readRequest(in, new([maxHeaderBytes]byte))
		if err != nil {
			return
		}
		if again := message(r); !bytes.Equal(again, b[:len(b)-in.Len()]) {
			t.Errorf("%d bytes became %d others", len(b)-in.Len(), len(again))
		}
	})
}

// A request with more than a follower takes is refused before it has memory.
func TestLargeRequest(t *testing.T) {
	r := request(0)
	r.Entries = r.Entries[:1]
	r.Entries[0].Data = make([]byte, maxPayloadBytes+1)
	if _, err := readRequest(bytes.NewReader(message(r)), new([maxHeaderBytes]byte)); !errors.Is(err, errMalformedRequest) {
		t.Errorf("read %v", err)
	}
}
