package worker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/protocol"
	"weir/transport"
	"weir/transport/transporttest"
)

// versions makes a reader and a few versions, whole and as changes, of a model of two fragments.
func versions(t *testing.T) (r *modelReader[float64], models [][]float64, changes [][]byte, whole func(version int) []byte) {
	t.Helper()
	cfg := testConfig(t, func(c *config.Config) {
		c.Compress.Down.Compressor = compress.TopK{Share: compress.Share{K: 3, Values: compress.FP32}}
	})
	const dim = 40_000 // of which a dense frame holds 32,760
	r, err := newModelReader[float64](cfg, dim)
	if err != nil {
		t.Fatal(err)
	}
	models = [][]float64{make([]float64, dim)}
	changes = [][]byte{nil}
	for v := 1; v <= 3; v++ {
		delta := make([]float64, dim)
		delta[v], delta[2*v], delta[dim-1] = 1, -.5, float64(v)
		frames, _, err := r.codec.Delta.NewEncoder().Encode(nil, compress.ID{Seq: uint64(v)}, nil, delta)
		if err != nil {
			t.Fatal(err)
		}
		x := slices.Clone(models[v-1])
		for i := range x {
			x[i] += delta[i]
		}
		models, changes = append(models, x), append(changes, frames)
	}
	return r, models, changes, func(v int) []byte {
		frames, _, err := r.codec.Whole.NewEncoder().Encode(nil, compress.ID{}, nil, models[v])
		if err != nil {
			t.Fatal(err)
		}
		return frames
	}
}

func versionOf(number uint64, x []float64) *modelVersion[float64] {
	return &modelVersion[float64]{Version: ledger.Version[float64]{Number: number, X: x}}
}

// decodeInPieces decodes a download whose pieces ignore the boundaries of its frames.
func decodeInPieces(r *modelReader[float64], x []float64, base *modelVersion[float64], o protocol.Offer, all []byte) ([]int, error) {
	d := r.newDecoder(x, base, o)
	for piece := range slices.Chunk(all, len(all)/7+1) {
		if err := d.write(piece); err != nil {
			return nil, err
		}
	}
	if !d.isComplete() {
		return nil, io.ErrUnexpectedEOF
	}
	return d.deltaSizes, nil
}

// byteSink collects a download of a known size.
type byteSink struct {
	bytes []byte
	size  int
}

func (s *byteSink) write(b []byte) error {
	s.bytes = append(s.bytes, b...)
	return nil
}

func (s *byteSink) isComplete() bool { return len(s.bytes) == s.size }

func TestReadVersions(t *testing.T) {
	r, models, changes, whole := versions(t)
	base := versionOf(0, models[0])
	x := make([]float64, len(models[0]))
	sizes, err := decodeInPieces(r, x, base, protocol.Offer{Version: 3}, slices.Concat(changes...))
	if err != nil || !slices.Equal(x, models[3]) {
		t.Errorf("three versions of changes lead elsewhere: %v", err)
	}
	if want := []int{len(changes[1]), len(changes[2]), len(changes[3])}; !slices.Equal(sizes, want) {
		t.Errorf("got sizes %v, want %v", sizes, want)
	}
	if sizes, err = decodeInPieces(r, x, nil, protocol.Offer{Version: 2, Whole: true}, whole(2)); err != nil || sizes != nil ||
		!slices.Equal(x, models[2]) {
		t.Errorf("the whole model is another: %v", err)
	}
	damaged := slices.Concat(changes...)
	damaged[len(damaged)-1] ^= 1
	for name, c := range map[string]struct {
		o protocol.Offer
		b []byte
	}{
		"damaged":        {protocol.Offer{Version: 3}, damaged},
		"out of order":   {protocol.Offer{Version: 3}, slices.Concat(changes[2], changes[1], changes[3])},
		"one is missing": {protocol.Offer{Version: 3}, slices.Concat(changes[1], changes[2])},
		"one too many":   {protocol.Offer{Version: 2}, slices.Concat(changes...)},
		"half a model":   {protocol.Offer{Version: 2, Whole: true}, whole(2)[:len(whole(2))/2]},
		"not a model":    {protocol.Offer{Version: 1, Whole: true}, changes[1]},
	} {
		if _, err := decodeInPieces(r, x, base, c.o, c.b); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// An offer is judged before memory is spent on it.
func TestOffersThatCannotBe(t *testing.T) {
	r, _, _, _ := versions(t)
	for _, c := range []struct {
		o    protocol.Offer
		have uint64
		ok   bool
	}{
		{protocol.Offer{Version: 1, Whole: true, Bytes: 320_128}, 0, true},
		{protocol.Offer{Version: 1, Whole: true, Bytes: 1 << 40}, 0, false},
		{protocol.Offer{Version: 1, Whole: true, Bytes: -1}, 0, false},
		{protocol.Offer{Version: 1, Bytes: 200}, 0, false},
		{protocol.Offer{Version: 1, Bytes: 200}, 1, true},
	} {
		if err := r.validateDownloadOffer(c.o, c.have); (err == nil) != c.ok || err != nil && !errors.Is(err, errInvalidOffer) {
			t.Errorf("%+v: %v", c.o, err)
		}
	}
}

// Pieces are asked for several at a time and put together in order. One that is lost is asked for
// again; whatever else is wrong ends the attempt.
func TestPieces(t *testing.T) {
	const size = 7*minWindowBytes + 100
	model := make([]byte, size)
	for i := range model {
		model[i] = byte(i * i >> 8)
	}
	for _, c := range []struct {
		name  string
		piece func(request int, b []byte) []byte // nil is no answer
		fault string
	}{
		{"all is well", func(_ int, b []byte) []byte { return b }, ""},
		{"an answer is lost", func(request int, b []byte) []byte {
			if request == 2 {
				return nil
			}
			return b
		}, ""},
		{"the version is gone", func(request int, b []byte) []byte {
			if request > 2 {
				return []byte{}
			}
			return b
		}, "dropped the version"},
		{"a piece is short", func(request int, b []byte) []byte { return b[request/3:] }, "bytes instead of"},
		{"the node goes away", func(request int, b []byte) []byte {
			if request > 2 {
				return nil
			}
			return b
		}, "deadline exceeded"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := transporttest.NewMemory(1, transporttest.Faults{Latency: time.Millisecond})
				node, conn := network.Connect("node"), network.Connect("w")
				defer node.Close()
				defer conn.Close()
				subjects, requests := transport.NewSubjects("test").WithRun("run"), 0
				_, err := node.Subscribe(subjects.FetchFrom("node"), "", func(m transport.Message) {
					var p protocol.Part
					if err := protocol.Decode(m.Data, &p); err != nil {
						t.Error(err)
					}
					requests++
					if b := c.piece(requests, model[p.From:min(p.From+p.Most, size)]); b != nil {
						node.Publish(m.Reply, b) //nolint:errcheck // the asker sees it
					}
				})
				if err != nil {
					t.Fatal(err)
				}
				from := downloadSource{
					conn: conn, subject: subjects.WithSender("w").FetchFrom("node"), part: protocol.Part{From: 10},
				}
				got := &byteSink{slices.Clone(model[:10]), size}
				err = new(downloadLink).downloadBytes(t.Context(), from, size, got)
				switch {
				case c.fault == "" && (err != nil || !bytes.Equal(got.bytes, model)):
					t.Errorf("not the model: %v", err)
				case c.fault != "" && (err == nil || !strings.Contains(err.Error(), c.fault)):
					t.Errorf("got %v; want %s", err, c.fault)
				}
			})
		})
	}
}

// A link of 64 kbit/s carries a model in pieces that take about a second each, and a fast one in
// large ones. Both are used nearly in full.
func TestPiecesFitTheLink(t *testing.T) {
	for rate, most := range map[int]time.Duration{
		8_000: slowPieceDownloadTime, 125_000: slowPieceDownloadTime, 100_000_000: fastPieceDownloadTime,
	} {
		synctest.Test(t, func(t *testing.T) {
			line := make(chan struct{}, 1) // a mutex would stop the test's clock
			longest, requests := time.Duration(0), 0
			conn := &slowLink{request: func(p protocol.Part) []byte {
				began := time.Now()
				time.Sleep(20 * time.Millisecond)
				line <- struct{}{}
				requests++
				time.Sleep(time.Duration(p.Most) * time.Second / time.Duration(rate))
				longest = max(longest, time.Since(began))
				<-line
				return make([]byte, p.Most)
			}}
			const size = 4 << 20
			began, l := time.Now(), new(downloadLink)
			err := l.downloadPieces(t.Context(), downloadSource{conn: conn}, size, &byteSink{size: size})
			took, ideal := time.Since(began), time.Duration(size)*time.Second/time.Duration(rate)
			if err != nil || longest > most || took > ideal*11/10+2*time.Second {
				t.Errorf("%d bytes/s: %d pieces, the slowest in %v, all in %v of %v: %v", rate, requests, longest, took, ideal, err)
			}
		})
	}
}

// A link with a long round trip gets a window of 4 MiB.
func TestPiecesFillALongLink(t *testing.T) {
	for _, roundTrip := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			piece := make([]byte, maxPieceBytes)
			conn := &slowLink{request: func(p protocol.Part) []byte {
				time.Sleep(roundTrip)
				return piece[:p.Most]
			}}
			const size, slowStartRoundTrips = 16 * maxWindowBytes, 22
			began := time.Now()
			err := new(downloadLink).downloadPieces(t.Context(), downloadSource{conn: conn}, size, &byteSink{make([]byte, 0, size), size})
			if trips := time.Since(began) / roundTrip; err != nil || trips > 16+slowStartRoundTrips {
				t.Errorf("%d round trips of %v for 16 windows: %v", trips, roundTrip, err)
			}
		})
	}
}

// slowLink answers requests for pieces.
type slowLink struct {
	transport.Conn
	request func(protocol.Part) []byte
}

func (s *slowLink) Request(_ context.Context, _ string, data []byte) ([]byte, error) {
	var p protocol.Part
	err := protocol.Decode(data, &p)
	return s.request(p), err
}
