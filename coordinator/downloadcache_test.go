package coordinator

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol"
)

// A download on a thin link ends, however many versions the others get meanwhile. What nobody
// downloads any more makes room.
func TestBegunDownloadsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 32 << 20
		var k downloadCache
		get := func(version uint64, worker string, bytes int) bool {
			p := protocol.Part{Version: version, Whole: true}
			s := k.findLocked(p)
			if s == nil && bytes > 0 {
				return false
			}
			if s == nil {
				s = k.addLocked(p, k.evictAndAllocateLocked(size, size)[:size])
				s.startDownload(worker, 0)
			}
			s.continueDownload(worker, bytes)
			return true
		}
		get(0, "thin", 0)
		for version := range uint64(100) {
			for _, fast := range []string{"alice", "bob"} { // bob's downloads break
				get(1+version, fast, 0)
			}
			if !get(1+version, "alice", size) {
				t.Fatalf("version %d went while it was downloaded", 1+version)
			}
			if !get(0, "thin", size/100) {
				t.Fatalf("the download on a thin link ends with version %d", 1+version)
			}
			held := 0
			for _, s := range k.entries {
				held += cap(s.frames)
			}
			if held > maxCachedModels*size {
				t.Fatalf("%d bytes are kept", held)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(protocol.Stalled + 1)
		if get(101, "alice", 0); len(k.entries) > maxIdleCacheEntries {
			t.Errorf("%d versions are kept for nobody", len(k.entries))
		}
	})
}
