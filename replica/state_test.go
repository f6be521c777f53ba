package replica

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"weir/aggregate"
	"weir/compress"
	"weir/config"
	"weir/ledger"
	"weir/problem"
	"weir/problem/none"
	"weir/protocol"
	"weir/record"
)

var same = cmp.Comparer(func(a, b float64) bool { return a == b || math.IsNaN(a) && math.IsNaN(b) })

// memoryRows keeps a record in memory.
type memoryRows struct {
	versions []record.VersionRow
	updates  []record.UpdateRow
}

func (t *memoryRows) Version(v record.VersionRow) error {
	t.versions = append(t.versions, v)
	return nil
}

func (t *memoryRows) Update(u record.UpdateRow) error { t.updates = append(t.updates, u); return nil }

func (t *memoryRows) Rewind(versions, updates int) error {
	t.versions, t.updates = t.versions[:versions], t.updates[:updates]
	return nil
}

func testConfig() config.Config {
	c := config.Default()
	c.Name, c.Clients.Count, c.Clients.Concurrency, c.Evaluate.Every.Versions = "test", 3, 3, 2
	c.Aggregate = aggregate.DefaultConfig()
	c.Aggregate.Policy = aggregate.FedBuff{Size: 2}
	c.Compress.Compressor = compress.TopK{Share: compress.Share{K: 2, Values: compress.FP32}}
	c.Compress.Feedback = compress.EF21{ServerMemory: compress.PerClient}
	return c
}

func newState(t *testing.T, rows Rows) *State[float32] {
	t.Helper()
	s, err := New[float32](testConfig(), rows)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// script is a log of a run: every client that is awaited sends an update, again and again, with an
// evaluation after every second version.
func script(t *testing.T, rounds int) (log [][]byte) {
	t.Helper()
	s := newState(t, nil)
	add := func(e Entry) Effect {
		log = append(log, e.Append(nil))
		effect, err := s.Apply(log[len(log)-1])
		if err != nil {
			t.Fatal(err)
		}
		return effect
	}
	add(s.Identity())
	opening, err := Opening(none.New(3, 5))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range opening {
		add(e)
	}
	for i := range uint32(3) {
		add(Command{Kind: ledger.Register, Client: i, Samples: uint64(i) + 1})
	}
	add(Command{Kind: ledger.Start})
	for now := int64(1e9); rounds > 0; rounds-- {
		for i := range uint32(3) {
			at := s.Ledger.Standing(i)
			if !at.Awaited {
				continue
			}
			id := compress.ID{Client: i, Seq: at.Seq, Base: s.Ledger.Version()}
			now += 1e9
			effect := add(&Admission{
				Command: ledger.Command{
					Kind: ledger.Admit, Time: now, Client: i, Seq: at.Seq, Base: id.Base, Samples: 4, Loss: 2,
					Cosine: math.NaN(),
				},
				Report: protocol.Report{Waited: 1e8, Computed: 5e8, Blocked: 1e8, Downloaded: 9, Contraction: 0.5},
				Frame:  update(t, s.Model, id),
			})
			if v := effect.Version; v != nil && v.Version%2 == 0 {
				add(Evaluation{Time: now, Version: v.Version, Metrics: problem.Metrics{{Name: "loss", Value: 1 / float64(v.Version)}}})
				add(Digest{Version: v.Version, Digest: s.Model.Digest()})
			}
		}
	}
	add(Command{Kind: ledger.Stop, Time: s.Time, Why: "enough"})
	add(Finish{})
	return log
}

// update has the frames of a random update.
func update(t *testing.T, m *ledger.Model[float32], id compress.ID) []byte {
	t.Helper()
	x := make([]float32, 5)
	none.Noise(x, id.Seq)
	frames, _, err := m.Codec().NewEncoder().Encode(nil, id, m.Codec().NewMemory(uint32(id.Seq)), x)
	if err != nil {
		t.Fatal(err)
	}
	return frames
}

// text is a summary as a run's folder has it.
func text(t *testing.T, s record.Summary) string {
	t.Helper()
	b, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A state that continues from a snapshot, taken after any entry, ends with the same model, summary
// and rows.
func TestSnapshotAnywhere(t *testing.T) {
	log := script(t, 4)
	follow := func(s *State[float32], entries [][]byte) {
		for _, e := range entries {
			if _, err := s.Apply(e); err != nil {
				t.Fatal(err)
			}
		}
	}
	whole := &memoryRows{}
	want := newState(t, whole)
	follow(want, log)
	if len(whole.versions) < 4 || want.Ledger.Stopped() != "enough" || !want.Finished {
		t.Fatalf("%d versions, stopped by %q", len(whole.versions), want.Ledger.Stopped())
	}
	for at := range log {
		rows := &memoryRows{}
		first := newState(t, rows)
		follow(first, log[:at])
		scalars, err := first.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		b, err := scalars.Encode()
		if err != nil {
			t.Fatal(err)
		}
		model := first.Model.AppendSnapshot(nil)
		follow(first, log[at:min(at+2, len(log))]) // rows that the snapshot does not have
		read, err := DecodeSnapshot(b)
		if err != nil {
			t.Fatal(err)
		}
		second := newState(t, nil)
		if err := second.Restore(&read, bytes.NewReader(model)); err != nil {
			t.Fatal(err)
		}
		if err := second.Journal.Record(rows); err != nil {
			t.Fatal(err)
		}
		follow(second, log[at:])
		if diff := cmp.Diff(text(t, want.Summary()), text(t, second.Summary())); diff != "" {
			t.Errorf("after entry %d: -whole +restored:\n%s", at, diff)
		}
		if diff := cmp.Diff(whole, rows, cmp.AllowUnexported(memoryRows{}), same); diff != "" {
			t.Errorf("after entry %d: rows: -whole +restored:\n%s", at, diff)
		}
	}
}

// The commands of a log lead a Run to the same model and the same decisions, without the log.
func TestRunNeedsNoLog(t *testing.T) {
	c, p := testConfig(), none.New(3, 5)
	rules := c.Ledger()
	rules.Dropouts = true // as in a State
	run, err := NewRun(c, rules, p.Describe(), make([]float32, 5), nil)
	if err != nil {
		t.Fatal(err)
	}
	s := newState(t, nil)
	for i, entry := range script(t, 4) {
		k, b, err := OpenEntry(entry)
		if err != nil {
			t.Fatal(err)
		}
		effect, err := s.Apply(entry)
		if err != nil {
			t.Fatal(err)
		}
		var got *ledger.Decision
		switch k {
		case CommandEntry:
			got = run.Decide(effect.Command, nil)
		case AdmissionEntry:
			a, err := DecodeAdmission(b)
			if err != nil {
				t.Fatal(err)
			}
			got = run.Decide(a.Command, a.Frame)
		default:
			continue
		}
		if diff := cmp.Diff(effect.Decision, got, same); diff != "" {
			t.Errorf("entry %d: -state +run:\n%s", i, diff)
		}
	}
	if s.Model.Digest() != run.Model.Digest() {
		t.Errorf("the state has the model %.12s, the run %.12s", s.Model.Digest(), run.Model.Digest())
	}
}

// An update counts if all its frames are there, in order and back to back.
func TestPartial(t *testing.T) {
	codec, err := compress.NewCodec[float32](compress.DefaultConfig(), 200000, 0) // four fragments
	if err != nil {
		t.Fatal(err)
	}
	all, _, err := codec.NewEncoder().Encode(nil, compress.ID{Client: 1, Seq: 1}, nil, make([]float32, 200000))
	if err != nil {
		t.Fatal(err)
	}
	var frames [][]byte
	for rest := all; len(rest) > 0; rest = rest[compress.SizeOf(rest):] {
		frames = append(frames, rest[:compress.SizeOf(rest)])
	}
	last := len(frames) - 1
	if last < 3 {
		t.Fatalf("%d frames", len(frames))
	}
	for name, c := range map[string]struct {
		client []uint32 // of each frame before the last
		frame  []int
		whole  bool
	}{
		"whole":                  {[]uint32{1, 1, 1}, []int{0, 1, 2}, true},
		"a frame is missing":     {[]uint32{1, 1}, []int{0, 2}, false},
		"begun before":           {[]uint32{1, 1, 1, 1, 1}, []int{0, 1, 0, 1, 2}, true},
		"another client between": {[]uint32{1, 1, 2, 1}, []int{0, 1, 0, 2}, false},
		"another client before":  {[]uint32{2, 1, 1, 1}, []int{0, 0, 1, 2}, true},
	} {
		var p Partial
		for i, f := range c.frame {
			p.Add(Frame{Client: c.client[i], Seq: 1, Bytes: frames[f]})
		}
		update, whole := p.Complete(&Admission{Command: ledger.Command{Client: 1, Seq: 1}, Before: uint32(last), Frame: frames[last]})
		if whole != c.whole || whole && !slices.Equal(slices.Concat(update...), all) {
			t.Errorf("%s: %v, %d bytes of %d", name, whole, len(update), len(all))
		}
	}
}

// A client's time is at most what has passed, whatever its worker reports.
func TestSpendsAtMostWhatHasPassed(t *testing.T) {
	var k Client
	for _, c := range []struct{ now, computed, blocked, wantComputed, wantBlocked int64 }{
		{10, 4, 3, 4, 3},
		{10, 9, 9, 3, 0},
		{20, 2, 100, 2, 8},
	} {
		computed, blocked := k.addReportedTimes(&ledger.Command{Time: c.now}, &protocol.Report{Computed: c.computed, Blocked: c.blocked})
		if computed != c.wantComputed || blocked != c.wantBlocked {
			t.Errorf("at %d: %d and %d, want %d and %d", c.now, computed, blocked, c.wantComputed, c.wantBlocked)
		}
	}
}

// A window ends at its own time, also if the leader says so later. What arrived after its end
// counts for the next.
func TestWindowsEndInTime(t *testing.T) {
	c := testConfig()
	c.Aggregate.Policy, c.Compress = aggregate.FedFix{Window: aggregate.Window(time.Second)}, compress.DefaultConfig()
	rows := &memoryRows{}
	s, err := New[float32](c, rows)
	if err != nil {
		t.Fatal(err)
	}
	opening, err := Opening(none.New(3, 5))
	if err != nil {
		t.Fatal(err)
	}
	var versions []float64
	add := func(e Entry) {
		err := s.ApplyLogged(Logged{Bytes: e.Append(nil)}, func(e *Effect) error {
			if e.Version != nil {
				versions = append(versions, e.Version.Time)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, e := range append([]Entry{s.Identity()}, opening...) {
		add(e)
	}
	for i := range uint32(3) {
		add(Command{Kind: ledger.Register, Client: i, Samples: 1})
	}
	add(Command{Kind: ledger.Start})
	for i, arrives := range []int64{5e8, 1e9, 35e8} {
		add(&Admission{
			Command: ledger.Command{Kind: ledger.Admit, Time: arrives, Client: uint32(i), Seq: 1, Samples: 1, Cosine: math.NaN()},
			Frame:   update(t, s.Model, compress.ID{Client: uint32(i), Seq: 1}),
		})
	}
	add(Command{Kind: ledger.Tick, Time: 42e8})
	if want := []float64{1, 4}; !slices.Equal(versions, want) || s.Time != 42e8 {
		t.Errorf("versions after %v s, want %v; the time is %d", versions, want, s.Time)
	}
	if len(rows.updates) != 3 || rows.updates[1].Version != 1 || rows.updates[2].Version != 2 {
		t.Errorf("the updates are in other versions: %+v", rows.updates)
	}
}
