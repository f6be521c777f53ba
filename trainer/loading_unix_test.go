//go:build unix

package trainer

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneScriptLoadsFirstInASharedFolder(t *testing.T) {
	for _, command := range [][]string{{"python", "train.py"}, {"python", "-m", "train"}} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "train.py"), nil, 0o666); err != nil {
				t.Fatal(err)
			}
			load := func(duration time.Duration) (waited time.Duration) {
				began := time.Now()
				p := &pool{config: Config{Command: command, Dir: dir}, run: RunInfo{Kind: "cluster", IsPrepared: true}}
				time.AfterFunc(duration, p.takeLoadingTurn())
				return time.Since(began).Round(time.Second)
			}
			first, second, third := load(time.Minute), load(time.Hour), load(time.Hour)
			if fourth := load(0); first != 0 || second != time.Minute || third != 0 || fourth != maxLoadingWait {
				t.Errorf("the scripts have waited for %v, %v, %v and %v", first, second, third, fourth)
			}
			time.Sleep(time.Hour)
		})
	}
}
