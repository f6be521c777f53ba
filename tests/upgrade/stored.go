package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/json"
)

// resumeChecks resume the release's sweeps, killed simulations, cluster runs, services and privacy
// accounts.
func (p *releasePair) resumeChecks() []check {
	checks := []check{
		{name: "resume/sweep", run: withoutAllowList(p.resumeSweep)},
		{name: "resume/killed", needsPython: true, run: withoutAllowList(p.resumeKilledSimulation)},
		{name: "resume/up", needsPython: true, run: withoutAllowList(p.resumeCluster)},
	}
	if _, err := os.Stat(filepath.Join(p.old.sourceDir, "service")); err == nil {
		checks = append(checks, check{name: "resume/service", needsPython: true, run: withoutAllowList(p.resumeService)},
			check{name: "resume/team", needsPython: true, run: withoutAllowList(p.upgradeTeam)})
	}
	if _, err := os.Stat(filepath.Join(p.old.sourceDir, "privacy", "budget")); err == nil {
		checks = append(checks, check{name: "resume/budget", needsPython: true, run: withoutAllowList(p.upgradeBudget)})
	}
	return checks
}

// resumeSweep adds a seed to the release's sweep. The table must be that of the release's own sweep
// with all seeds: the same rows, of runs with the same digests.
func (p *releasePair) resumeSweep(ctx context.Context, dir string) error {
	sweep := func(b build, out string, seeds int) (rows []string, err error) {
		text, err := b.runWeir(ctx, dir, "sweep", filepath.Join(p.inputsDir, "sweep.yaml"), "--over", "local.lr=0.1,0.3",
			fmt.Sprint("--seeds=", seeds), "--out", out, "--quiet", "--json")
		if err != nil {
			return nil, err
		}
		var table struct {
			Pools []any `json:"pools"`
			Runs  []struct {
				Dir string `json:"dir"`
			} `json:"runs"`
		}
		if err := json.Unmarshal([]byte(text), &table); err != nil || len(table.Runs) != 2*seeds {
			return nil, errors.Join(fmt.Errorf("the sweep has %d runs, want %d", len(table.Runs), 2*seeds), err)
		}
		for _, run := range table.Runs {
			r, err := readResult(filepath.Join(dir, run.Dir))
			if err != nil {
				return nil, err
			}
			rows = append(rows, r.String())
		}
		return append(rows, fmt.Sprint(len(table.Pools), " rows")), nil
	}
	want, err := sweep(p.old, "reference", 3)
	if err != nil {
		return err
	}
	if _, err := sweep(p.old, "sweep", 2); err != nil {
		return err
	}
	got, err := sweep(p.current, "sweep", 3)
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("the sweep has\n%s\nthe release's has\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return err
}

// pauseFile holds the run of gated.yaml half-way: while the file exists, trainer_numpy.py finishes
// no round from version 20 on. So a real signal finds the run unfinished on any machine.
type pauseFile string

func createPauseFile(dir string) (pauseFile, error) {
	path := filepath.Join(dir, "gate")
	return pauseFile(path), os.WriteFile(path, nil, 0o666)
}

func (g pauseFile) env() string   { return "GATE=" + string(g) }
func (g pauseFile) remove() error { return os.Remove(string(g)) }

// awaitTrainerPaused waits until a trainer of the process p has paused.
func (g pauseFile) awaitTrainerPaused(ctx context.Context, p *process) error {
	return poll(ctx, "a trainer at the gate", func() (bool, error) {
		if p.hasExited() {
			return false, p.exitError()
		}
		_, err := os.Stat(string(g) + ".reached")
		return err == nil, nil
	})
}

// resumeKilledSimulation finishes a simulation of the unmodified release after kill -9.
func (p *releasePair) resumeKilledSimulation(ctx context.Context, dir string) error {
	return p.killAndResume(ctx, dir, "sim", "--set", "checkpoint.every=1ms")
}

// resumeCluster finishes a cluster's run after kill -9. Both builds must replay its log.
func (p *releasePair) resumeCluster(ctx context.Context, dir string) error {
	if err := p.killAndResume(ctx, dir, "up", "--workers=1", "--coordinators=1", "--record=frames"); err != nil {
		return err
	}
	_, errOld := p.old.runWeir(ctx, dir, "replay", "run")
	_, errToday := p.current.runWeir(ctx, dir, "replay", "run")
	return errors.Join(errOld, errToday)
}

func (p *releasePair) killAndResume(ctx context.Context, dir string, verb string, flags ...string) error {
	args := slices.Concat([]string{verb, filepath.Join(p.inputsDir, "gated.yaml"), "--quiet"}, flags, []string{"--out"})
	if _, err := p.old.runWeir(ctx, dir, append(args, "reference")...); err != nil {
		return err
	}
	want, err := readResult(filepath.Join(dir, "reference"))
	if err != nil {
		return err
	}
	g, err := createPauseFile(dir)
	if err != nil {
		return err
	}
	begun, err := p.old.commandInDir(dir).withEnv(g.env()).start(ctx, "begun.log", p.old.binary(), append(args, "run")...)
	if err != nil {
		return err
	}
	err = g.awaitTrainerPaused(ctx, begun)
	begun.kill()
	if err != nil {
		return err
	}
	if _, err := p.current.runWeir(ctx, dir, verb, "--resume", "run", "--quiet"); err != nil {
		return err
	}
	return requireResult(filepath.Join(dir, "run"), want)
}

// resumeService upgrades a service that has a finished, a running and a queued run.
func (p *releasePair) resumeService(ctx context.Context, dir string) error {
	g, err := createPauseFile(dir)
	if err != nil {
		return err
	}
	in := func(b build) command {
		return b.commandInDir(dir).withEnv(g.env(), "WEIR_SERVICE="+filepath.Join(dir, "service"))
	}
	serve := func(b build) (*process, error) {
		server, err := in(b).start(ctx, "serve.log", b.binary(), "serve", "--runs=1")
		if err != nil {
			return nil, err
		}
		return server, poll(ctx, "the service", func() (bool, error) {
			if server.hasExited() {
				return false, server.exitError()
			}
			_, err := in(b).output(ctx, b.binary(), "runs", "local:")
			return err == nil, nil
		})
	}
	// Runs outlive their service. Once unpaused they end by themselves, also after a failure.
	defer g.remove() //nolint:errcheck // it is open unless something failed
	old, err := serve(p.old)
	if old != nil {
		defer old.kill()
	}
	if err != nil {
		return err
	}
	configs := []string{"sweep.yaml", "gated.yaml", "sweep.yaml"}
	for _, config := range configs {
		if _, err := in(p.old).output(ctx, p.old.binary(), "submit", filepath.Join(p.inputsDir, config), "--sim"); err != nil {
			return err
		}
	}
	if err := errors.Join(g.awaitTrainerPaused(ctx, old), old.terminate(ctx)); err != nil {
		return err
	}
	today, err := serve(p.current)
	if today != nil {
		defer today.kill()
	}
	if err := errors.Join(err, g.remove()); err != nil {
		return err
	}
	for i, config := range configs {
		address, run := fmt.Sprint("local:", i+1), filepath.Join(dir, fmt.Sprint("run-", i+1))
		want, err := p.simulate(ctx, p.old, runCase{configPath: filepath.Join(p.inputsDir, config)}, run+"-reference")
		if err != nil {
			return err
		}
		for _, args := range [][]string{{"logs", address, "--follow"}, {"fetch", address, "--out", run}} {
			if _, err := in(p.current).output(ctx, p.current.binary(), args...); err != nil {
				return err
			}
		}
		if err := requireResult(run, want); err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
	}
	return nil
}
