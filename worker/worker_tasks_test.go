package worker

import (
	"testing"

	"weir/protocol"
)

// The initial model outlives an interrupted upload, and is recycled once the run has a version.
func TestTaskRunnerKeepsTheInitialModelUntilTheRunHasIt(t *testing.T) {
	models := &modelCache[float64]{vectors: &vectorPool[float64]{dim: 2}}
	r := taskRunner[float64]{cfg: &Config{}, leader: new(leaderView), models: models, downloader: new(downloader[float64])}
	describe := protocol.Task{Describe: true}
	r.current = describe
	r.beginTask(t.Context(), describe, nil, "p", nil)
	r.initialModel.x = make([]float64, 2)
	r.cancelUpload()
	r.endTask(taskResult[float64]{task: describe})
	if r.releaseInitialModel(); r.initialModel == nil || r.current != (protocol.Task{}) || r.running != (protocol.Task{}) {
		t.Fatalf("after the upload: model %v, current task %v, running task %v", r.initialModel, r.current, r.running)
	}
	models.newest = models.allocate()
	if r.releaseInitialModel(); r.initialModel != nil || len(models.vectors.free) != 1 {
		t.Error("the initial model is not recycled")
	}
	if r.beginTask(t.Context(), protocol.Task{Evaluate: 2}, nil, "p", nil); !r.isEvaluatingOtherVersion() {
		t.Error("version 1 counts as the newest, which is 0")
	}
}
