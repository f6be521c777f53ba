package launch

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/coordinator/web"
)

// hangingBackend has lost worker-1, and ssh takes 40 s to notice.
type hangingBackend struct {
	Backend
	version uint64
}

func (*hangingBackend) Observe(context.Context) (State, error) {
	time.Sleep(40 * time.Second)
	return State{}, nil
}

func (b *hangingBackend) ReadStatus(context.Context) *web.Status {
	b.version++
	s := &web.Status{Leader: "node-0", Workers: []web.WorkerStatus{{ID: "worker-1", Process: "7", Gone: b.version > 1}}}
	s.Version, s.Steps = b.version, 10*b.version
	return s
}

func TestProgressContinuesWhileAMachineIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		p := statusPrinter{out: &out, name: "a", format: func(s web.Status) string { return fmt.Sprint("version ", s.Version) }}
		p.attendance.NameMachine = func(string) string { return "gpu2" }
		if _, err := p.observeLaunch(t.Context(), &hangingBackend{}); err != nil {
			t.Fatal(err)
		}
		said := out.String()
		if !strings.Contains(said, "a: version 34\n") || strings.Count(said, "gpu2 is absent at step 20") != 1 {
			t.Errorf("got %s", said)
		}
	})
}
