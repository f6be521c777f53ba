package coordinator

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/internal/build"
	"weir/problem"
	"weir/protocol"
	"weir/transport"
	"weir/worker"
)

// Whatever a worker or a stranger sends, it is refused by name and counted, and the run continues to
// its end, which is that of the log.
func TestBadInputIsRefusedByName(t *testing.T) {
	cfg := lossyConfig(t, "stop={time: 20s}")
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, cfg, 1)
		var counts *counters
		l.tune = func(c *Config) { c.counters = newCounters(); counts = c.counters }
		b := newUpdateAudit(l)
		l.begin(hosted)
		time.Sleep(5 * time.Second)

		conn := l.net.Connect("stranger")
		defer conn.Close()
		everybody := l.subjects(conn)
		subjects, update := everybody.WithSender("stranger"), l.impostor(conn, everybody)
		frame := func(client uint32, seq, base uint64, dim int, damage func([]byte)) []byte {
			codec, err := compress.NewCodec[float64](cfg.Compress, dim, cfg.Seed)
			if err != nil {
				t.Fatal(err)
			}
			bytes, _, err := codec.NewEncoder().Encode(nil, compress.ID{Client: client, Seq: seq, Base: base}, nil,
				slices.Repeat([]float64{1}, dim))
			if err != nil {
				t.Fatal(err)
			}
			if damage != nil {
				damage(bytes)
			}
			return protocol.AppendFrame(nil, protocol.Frame{Report: &protocol.Report{Report: problem.Report{Samples: 1}}, Bytes: bytes})
		}
		for _, bad := range []struct {
			reason, subject string
			data            []byte
		}{
			{"malformed message", update(0), []byte{1}},
			{"impossible report", update(1), protocol.AppendFrame(nil, protocol.Frame{Report: &protocol.Report{Waited: -1}})},
			{"impossible report", update(9), protocol.AppendFrame(nil, protocol.Frame{Report: &protocol.Report{Contraction: -1e300}})},
			{"impossible report", update(10), protocol.AppendFrame(nil, protocol.Frame{Report: &protocol.Report{Downloaded: math.MaxInt}})},
			{"corrupt checksum", update(2), frame(2, 1, 0, b.p.Describe().Dim, func(b []byte) { b[len(b)-1] ^= 1 })},
			{"not finite", update(8), frame(8, 1, 0, b.p.Describe().Dim, func(b []byte) {
				binary.LittleEndian.PutUint64(b[len(b)-8:], math.Float64bits(math.NaN()))
				compress.Readdress(b, 1, 0, 0) // with a checksum that is right
			})},
			{"wrong shape", update(3), frame(3, 1, 0, 1+b.p.Describe().Dim, nil)},
			{"another client's update", update(4), frame(5, 1, 0, b.p.Describe().Dim, nil)},
			{"not assigned", update(6), frame(6, 0, 0, b.p.Describe().Dim, nil)},             // replayed
			{"not assigned", update(7), frame(7, math.MaxInt64, 0, b.p.Describe().Dim, nil)}, // far ahead
			{"another process's client", subjects.Update(0, "p"), frame(0, 1, 0, b.p.Describe().Dim, nil)},
			{"unknown client", subjects.Update(4000, "p"), frame(4000, 1, 0, b.p.Describe().Dim, nil)},
			{"malformed hello", subjects.Hello(), []byte("?")},
			{
				"malformed hello", subjects.WithSender("somebody-else").Hello(),
				protocol.Encode(protocol.Hello{Release: build.Number, Worker: "stranger", Process: "p"}),
			},
			{"malformed want", subjects.Fetch(), []byte("?")},
			{"malformed want", subjects.FetchFrom("node-1"), []byte("?")},
			{"another process's client", subjects.Update(1, strings.Split(update(1), ".")[5]), frame(1, 1, 0, b.p.Describe().Dim, nil)},
		} {
			before := counts.rejectionCounts()[bad.reason]
			if err := conn.Publish(bad.subject, bad.data); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond)
			if counts.rejectionCounts()[bad.reason] == before {
				t.Errorf("%s on %s is not counted: %v", bad.reason, bad.subject, counts.rejectionCounts())
			}
		}
		if err := conn.Publish(update(0), make([]byte, protocol.MaxMessage+1)); err == nil {
			t.Error("a message that is too large goes out")
		}

		for reason, bad := range map[string]func(client uint32, seq uint64) []byte{
			"unknown base": func(client uint32, seq uint64) []byte { return frame(client, seq, 1<<40, b.p.Describe().Dim, nil) },
			"too large": func(client uint32, seq uint64) []byte {
				return frame(client, seq, 0, b.p.Describe().Dim, func(b []byte) {
					binary.LittleEndian.PutUint64(b[len(b)-8:], math.Float64bits(1e9))
					compress.Readdress(b, seq, 0, 0)
				})
			},
		} {
			before := counts.rejectionCounts()[reason]
			// Until one comes that is awaited. A minority sends them: what most clients send is
			// usual.
			for try := 0; try < 100 && counts.rejectionCounts()[reason] == before; try++ {
				for seq := range uint64(20) {
					for client := range uint32(5) {
						if err := conn.Publish(update(client), bad(client, 1+seq)); err != nil {
							t.Fatal(err)
						}
					}
				}
				time.Sleep(100 * time.Millisecond)
			}
			if counts.rejectionCounts()[reason] == before {
				t.Errorf("%s is not counted: %v", reason, counts.rejectionCounts())
			}
		}

		other := cfg
		other.Local.LR *= 2
		differs := l.net.Connect("other-config")
		defer differs.Close()
		var refused *worker.RefusedError
		err := worker.Run(context.Background(), worker.Config{
			Name: "other-config", Clients: []uint32{0}, Dir: t.TempDir(), Run: other, Subjects: transport.NewSubjects(cfg.Name),
			Conn: differs,
		})
		if !errors.As(err, &refused) || !strings.Contains(err.Error(), "local.lr") {
			t.Errorf("%v, want a refusal that names local.lr", err)
		}
		data := l.net.Connect("other-data")
		defer data.Close()
		answer, err := data.Request(context.Background(), subjects.WithSender("other-data").Hello(),
			protocol.Encode(protocol.Hello{
				Release: build.Number, Worker: "other-data", Process: "p", Clients: []protocol.Member{{Client: 0, Samples: 1 << 40}},
			}))
		var sync protocol.Sync
		if err != nil || protocol.Decode(answer, &sync) != nil || !strings.Contains(sync.Refused, "samples") {
			t.Errorf("%+v, %v: want a refusal that names the samples", sync, err)
		}

		l.end()
		s, all := b.replayed()
		b.checkConservation(all, hosted)
		if sum := b.checkRecordsEqual(s); sum.Updates.Refused == 0 || sum.Updates.Committed < 20 {
			t.Errorf("%+v", sum.Updates)
		}
	})
}

// impostor returns where clients send their updates, which nobody but their worker's process could
// know.
func (l *lab) impostor(conn transport.Conn, s transport.Subjects) func(client uint32) string {
	var mu sync.Mutex
	hosts := map[uint32]protocol.Hello{}
	heard, err := conn.Subscribe(s.Hello(), "", func(m transport.Message) {
		var h protocol.Hello
		if protocol.Decode(m.Data, &h) != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for _, client := range hosted[h.Worker] { // a heartbeat lists only those that have changed
			hosts[client] = h
		}
	})
	if err != nil {
		l.t.Fatal(err)
	}
	time.Sleep(2 * protocol.HelloEvery)
	heard.Close()
	return func(client uint32) string {
		return s.WithSender(hosts[client].Worker).Update(client, hosts[client].Process)
	}
}
