package worker

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/client"
	"weir/compress"
	"weir/config"
	"weir/protocol"
)

// Frames go only to a leader that has answered, and are sent again from the last acknowledged one.
func TestSenderResendsWhatIsNotAcknowledged(t *testing.T) {
	const dim = 150_000 // five frames
	run := testConfig(t, func(c *config.Config) {
		c.Compress.Compressor, c.Compress.Feedback = compress.Identity{}, compress.None{}
	})
	codec, err := compress.NewCodec[float64](run.Compress, dim, run.Seed)
	if err != nil {
		t.Fatal(err)
	}
	frames, _, err := codec.NewEncoder().Encode(nil, compress.ID{Seq: 1}, nil, slices.Repeat([]float64{1}, dim))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		s := &sender[float64]{
			cfg: &Config{Run: run, shouldCrash: func(crashPoint, uint32) bool { return false }}, codec: codec,
			folder: &folderInfo{Processes: []string{"p"}}, leader: &leaderView{heartbeat: protocol.Beat{Term: 1}},
			wakeups: newTestWakeupQueue(), outgoing: make(chan outgoingFrame), timer: new(phaseTimer),
		}
		c := &hostedClient[float64]{}
		c.Learn(protocol.Note{Seq: 1, Awaited: true})
		c.Made(&client.Update{Seq: 1, Frames: frames})
		wantFrames := func(when string, want int) {
			t.Helper()
			sent := 0
			for s.scheduleSend(c); ; sent++ {
				if _, out := s.nextFrame(); out == nil || s.recordFrameSent() != nil {
					break
				}
			}
			if sent != want {
				t.Errorf("%s: sent %d frames, want %d", when, sent, want)
			}
		}
		wantFrames("before the leader's answer", 0)
		s.leader.term = 1
		wantFrames("at first", codec.Fragments())
		s.applyAck(c, protocol.Note{AckSeq: 1, Received: 2}, time.Time{})
		wantFrames("before the timeout", 0)
		time.Sleep(s.resendTimeout(c))
		wantFrames("after the timeout", codec.Fragments()-2)
	})
}
