package simulate

import (
	"slices"
	"testing"

	"weir/fleet"
	"weir/replica"
)

// A client downloads the whole model first, and later the smaller of the model and what it has missed.
func TestLinksCountTheSmallerDownload(t *testing.T) {
	cfg, m, _ := newTestReplica(t)
	dense := m.Model.Dense()
	l := newLinks(cfg, m, new(timeline), &tally{Published: []uint64{0, 10, 30, 30 + 2*uint64(dense)}})
	got := []int{l.recordDownload(0, 0), l.recordDownload(0, 0), l.recordDownload(0, 2), l.recordDownload(0, 3), l.recordDownload(1, 1)}
	if want := []int{dense, 0, 30, dense, dense}; !slices.Equal(got, want) {
		t.Errorf("downloaded %v bytes, want %v", got, want)
	}
}

// One event stands for all transfers on shared links, and goes with the last of them.
func TestLinksScheduleOneEventForAllTransfers(t *testing.T) {
	cfg, clock := loadWithLinks(t, "nodes: {link: 8Mbit}"), new(timeline)
	p := opened(t, cfg)
	m, err := replica.NewRun(cfg, cfg.Ledger(), p.Describe(), make([]float32, p.Describe().Dim), nil)
	if err != nil {
		t.Fatal(err)
	}
	l := newLinks(&cfg, m, clock, new(tally))
	l.startTransfer(fleet.Flow{Client: 0, IsUpload: true, Bits: 1e6})
	alone := clock.events[0].Time
	if l.startTransfer(fleet.Flow{Client: 2, IsUpload: true, Bits: 1e6}); len(clock.events) != 1 || clock.events[0].Time <= alone {
		t.Errorf("events %v, after one at %d", clock.events, alone)
	}
	l.cancelTransfer(0)
	if l.cancelTransfer(2); len(clock.events) != 0 {
		t.Errorf("events %v are left", clock.events)
	}
}
