package simulate

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"weir/fleet"
	"weir/problem"
)

// fileKeeper is a problem whose client states name files. It names them as keep does, and
// removes all that it was not told to retain.
type fileKeeper struct {
	problem.Problem[float32]
	t *testing.T

	mu       sync.Mutex
	files    map[string]int // the client of each file
	retained []string
	repeats  int // rounds that began from the state of an earlier round with the same number
}

type fileKeeperOperator struct {
	problem.Operator[float32]
	keeper *fileKeeper
}

func (k *fileKeeper) Operator() problem.Operator[float32] {
	return fileKeeperOperator{k.Problem.Operator(), k}
}

func (k *fileKeeper) RetainStates(list func(func(int, []byte))) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.retained = nil
	list(func(_ int, state []byte) { k.retained = append(k.retained, string(state)) })
}

func (k *fileKeeper) saveRound(r problem.Round) (state []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	current, name := string(r.State), fmt.Sprintf("%d/round-%d", r.Client, r.Number)
	if _, exists := k.files[current]; !exists && current != "" {
		k.t.Errorf("%s begins from %s, which was removed", name, current)
	}
	maps.DeleteFunc(k.files, func(file string, client int) bool {
		return client == r.Client && file != current && !slices.Contains(k.retained, file)
	})
	if name == current {
		name += ".1"
		k.repeats++
	}
	if slices.Contains(k.retained, name) {
		k.t.Errorf("%s is overwritten, although the checkpoint refers to it", name)
	}
	k.files[name] = r.Client
	return []byte(name)
}

func (o fileKeeperOperator) Work(ctx context.Context, r problem.Round, x, delta []float32) (problem.Report, error) {
	report, err := o.Operator.Work(ctx, r, x, delta)
	report.State = o.keeper.saveRound(r)
	return report, err
}

// A pipelined client repeats a round whose update was recalled, under the same number. The files
// of the checkpoint's states are neither overwritten nor removed meanwhile.
func TestPipelinedRoundsLeaveTheCheckpointsStates(t *testing.T) {
	cfg := load(t, "small.yaml", "local.pipeline=1", "clients.count=4", "clients.concurrency=0", "clients.dropout=0",
		"clients.link.latency=2s", "aggregate={kind: fedbuff, size: 2}", "compress={kind: topk, feedback: ef21}")
	k := &fileKeeper{Problem: opened(t, cfg), t: t, files: map[string]int{}}
	opt := Options{Checkpoint: filepath.Join(t.TempDir(), "checkpoint.bin"), eventsPerCheckpoint: 37}
	opt.tamperUpdate = func(client uint32, seq uint64, update []byte) []byte {
		if fleet.Round(0, client, seq)%3 == 0 {
			update[len(update)-1] ^= 1
		}
		return update
	}
	for _, opt.Resume = range []bool{false, true} {
		if _, err := runProblem(t.Context(), cfg, opt, problem.Problem[float32](k)); err != nil {
			t.Fatal(err)
		}
	}
	if k.repeats == 0 || len(k.retained) == 0 {
		t.Errorf("%d rounds were repeated, and %d states retained", k.repeats, len(k.retained))
	}
}
