package record

import (
	"os"
	"path/filepath"
	"testing"
)

func TestACopyOfTheBestModelOutlivesTheNext(t *testing.T) {
	r, err := Create(filepath.Join(t.TempDir(), "run"), []byte("name: run\n"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for version := uint64(5); version <= 6; version++ {
		if err := r.Keep(Model{X32: []float32{float32(version)}}, Kept{Version: version, Metric: "loss"}); err != nil {
			t.Fatal(err)
		}
		if err := r.CopyBest(5); err != nil {
			t.Fatal(err)
		}
	}
	copied, err := SavedModel{Version: 5}.Open(r.Dir) // this checks the version in the file
	if err != nil {
		t.Fatal(err)
	}
	copied.Close()
	if err := r.CopyBest(4); err != nil {
		t.Fatal(err)
	}
	if files, _ := os.ReadDir(filepath.Join(r.Dir, modelsFolder)); len(files) != 2 || r.Best().Version != 6 {
		t.Errorf("the models are %v, and the best is %+v", files, r.Best())
	}
}
