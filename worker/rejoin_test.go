package worker

import (
	"context"
	"errors"
	"testing"

	"weir/config"
	"weir/transport"
)

// Without a leader, a worker waits only for a run that can still take it.
func TestFolderDecidesWithoutALeader(t *testing.T) {
	inRun(t, alone, func(t *testing.T, r *testCluster) {
		if err := r.host(t.Context(), t, nil); err != nil {
			t.Fatal(err)
		}
		finished := readFolderInfo(r.dir)
		noNodes := func(ctx context.Context) (transport.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		for name, c := range map[string]struct {
			stopped string
			change  func(*config.Config)
			want    error
		}{
			"again":                      {finished.Stopped, func(*config.Config) {}, ErrRunOver},
			"extended":                   {finished.Stopped, func(c *config.Config) { c.Stop.Versions += 5 }, nil},
			"another config":             {finished.Stopped, func(c *config.Config) { c.Seed++ }, ErrState},
			"failed":                     {"error: a bug", func(*config.Config) {}, ErrRunFailed},
			"diverged":                   {"diverged", func(*config.Config) {}, ErrRunFailed},
			"unfinished":                 {"", func(*config.Config) {}, nil},
			"unfinished, another config": {"", func(c *config.Config) { c.Seed++ }, ErrState},
		} {
			cfg, folder := Config{Name: "w", Dir: r.dir, Run: r.cfg, ReportsFailure: true}, finished
			c.change(&cfg.Run)
			if err := folder.recordEnd(r.dir, c.stopped); err != nil {
				t.Fatal(err)
			}
			if err := CheckFolder(t.Context(), cfg, noNodes); !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", name, err, c.want)
			}
			if cfg.AwaitsResume = true; name == "failed" { // --resume changes no other verdict
				c.want = nil
			}
			if err := CheckFolder(t.Context(), cfg, noNodes); !errors.Is(err, c.want) {
				t.Errorf("%s, with --resume: got %v, want %v", name, err, c.want)
			}
		}
	})
}
