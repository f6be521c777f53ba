package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// team is a service on loopback, with the server srv, the submitter ada and some sites. Each member
// has a folder of its name.
type team struct {
	dir       string
	env       []string
	builds    map[string]build // by member
	arguments map[string][]string
	processes map[string]*process
	submitter string // NAME:KEY
}

func (t *team) commandOf(member string) command {
	return t.builds[member].commandInDir(t.dir).withEnv(t.env...).withEnv("WEIR_SERVICE=" + filepath.Join(t.dir, member))
}

func (t *team) runWeir(ctx context.Context, member string, args ...string) (string, error) {
	out, err := t.commandOf(member).output(ctx, t.builds[member].binary(), args...)
	return strings.TrimSpace(out), err
}

// awaitOutput repeats a member's command until its output matches, and returns the match.
func (t *team) awaitOutput(ctx context.Context, pattern, member string, args ...string) (match []string, err error) {
	var out string
	err = poll(ctx, "the output "+pattern, func() (bool, error) {
		for _, p := range t.processes {
			if p.hasExited() {
				return false, p.exitError()
			}
		}
		out, _ = t.runWeir(ctx, member, args...) //nolint:errcheck // the service may be starting
		match = regexp.MustCompile(pattern).FindStringSubmatch(out)
		return match != nil, nil
	})
	if err != nil {
		err = fmt.Errorf("weir %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return match, err
}

// start starts a machine with a build, in place of its running process if it has one.
func (t *team) start(ctx context.Context, member string, b build) (err error) {
	if p := t.processes[member]; p != nil {
		delete(t.processes, member)
		if err := p.terminate(ctx); err != nil {
			return err
		}
	}
	t.builds[member] = b
	p, err := t.commandOf(member).start(ctx, member+".log", b.binary(), t.arguments[member]...)
	if err == nil {
		t.processes[member] = p
	}
	return err
}

// close stops the runs, whose processes would outlive the machines, and then the machines.
func (t *team) close(ctx context.Context) {
	runs, _ := t.runWeir(ctx, "ada", "runs", "team:") //nolint:errcheck // the check has reported what failed
	for _, unfinished := range regexp.MustCompile(`(?m)^(team:\d+) .* (running|queued) `).FindAllStringSubmatch(runs, -1) {
		t.runWeir(ctx, "ada", "stop", unfinished[1]) //nolint:errcheck // as above
	}
	for _, p := range t.processes {
		p.kill()
	}
}

// foundTeam starts a service with the release, and joins sites that have the given site.yaml, in
// which ADA stands for the submitter.
func (p *releasePair) foundTeam(ctx context.Context, t *team, siteYAML string, sites ...string) error {
	// A service's runs use fixed ports, so each service needs an address of its own.
	host := fmt.Sprintf("127.%d.%d.1:8443", 1+rand.IntN(250), rand.IntN(250))
	t.builds, t.processes = map[string]build{"ada": p.old}, map[string]*process{}
	t.arguments = map[string][]string{"srv": {"serve", "--host", host}}
	if err := t.start(ctx, "srv", p.old); err != nil {
		return err
	}
	const invitation = `'(https://[^']+)'`
	invited, err := t.awaitOutput(ctx, invitation, "srv", "invite", "ada", "--role", "submit")
	if err != nil {
		return err
	}
	known, err := t.awaitOutput(ctx, `ada:[0-9a-f]{32}`, "ada", "login", invited[1])
	if err != nil {
		return err
	}
	t.submitter = known[0]
	for _, site := range sites {
		if invited, err = t.awaitOutput(ctx, invitation, "srv", "invite", site); err != nil {
			return err
		}
		t.arguments[site] = []string{"join", invited[1]}
		if err := errors.Join(t.writeSiteYAML(site, siteYAML), t.start(ctx, site, p.old)); err != nil {
			return err
		}
		if _, err := t.awaitOutput(ctx, `(?m)^`+site+` .*\bhere\b`, "ada", "members"); err != nil {
			return err
		}
	}
	return nil
}

func (t *team) writeSiteYAML(site, text string) error {
	dir := filepath.Join(t.dir, site, "site")
	return errors.Join(os.MkdirAll(dir, 0o777),
		os.WriteFile(filepath.Join(dir, "site.yaml"), []byte(strings.ReplaceAll(text, "ADA", t.submitter)), 0o666))
}

// copyProject copies input files into a folder of their own, since a submission includes its folder.
func (p *releasePair) copyProject(t *team, files ...string) error {
	dir := filepath.Join(t.dir, "project")
	err := os.Mkdir(dir, 0o777)
	for _, name := range files {
		text, readErr := os.ReadFile(filepath.Join(p.inputsDir, name))
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(dir, name), text, 0o666))
	}
	return err
}

// requireRunState waits until a run has ended or waits for a review, and requires a text in its line.
func (t *team) requireRunState(ctx context.Context, address, want string) error {
	line, err := t.awaitOutput(ctx, `(?m)^`+address+` .*(:\d\d +(done|failed|stopped)|reviewing).*`, "ada", "runs", "team:")
	if err == nil && !strings.Contains(line[0], want) {
		err = fmt.Errorf("want %q in: %s", want, line[0])
	}
	return err
}

func (t *team) submitAndRequire(ctx context.Context, config, want string) error {
	address, err := t.runWeir(ctx, "ada", "submit", config, "--quiet")
	if err != nil {
		return err
	}
	return t.requireRunState(ctx, address, want)
}

// upgradeTeam upgrades a team's machines while a reviewed program runs. That run must end with the
// release's model. The unchanged program must then run without a new review, first beside a site
// that still has the release.
func (p *releasePair) upgradeTeam(ctx context.Context, dir string) error {
	const config = "project/gated.yaml"
	g, err := createPauseFile(dir)
	if err != nil {
		return err
	}
	t := &team{dir: dir, env: []string{g.env()}}
	defer t.close(ctx)
	defer g.remove() //nolint:errcheck // it is open unless something failed
	if err := errors.Join(p.copyProject(t, "gated.yaml", "trainer_numpy.py"), p.foundTeam(ctx, t, "data: shared\n", "a", "b")); err != nil {
		return err
	}
	want, err := p.simulate(ctx, p.old, runCase{configPath: filepath.Join(dir, config)}, filepath.Join(dir, "reference"))
	if err != nil {
		return err
	}
	if _, err := t.runWeir(ctx, "ada", "submit", config, "--quiet"); err != nil {
		return err
	}
	for _, site := range []string{"a", "b"} {
		review, err := t.awaitOutput(ctx, `weir allow ([0-9a-f]+)`, site, "allow")
		if err == nil {
			_, err = t.runWeir(ctx, site, "allow", review[1])
		}
		if err != nil {
			return err
		}
	}
	t.builds["ada"] = p.current
	return runSteps(
		func() error { return g.awaitTrainerPaused(ctx, t.processes["srv"]) },
		func() error { return t.start(ctx, "srv", p.current) },
		func() error { return t.start(ctx, "a", p.current) },
		g.remove,
		func() error { return t.requireRunState(ctx, "team:1", " done ") },
		func() error { _, err := t.runWeir(ctx, "ada", "fetch", "team:1", "--out", "run"); return err },
		func() error { return requireResult(filepath.Join(dir, "run"), want) },
		func() error { return t.submitAndRequire(ctx, config, " done ") },
		func() error { return t.start(ctx, "b", p.current) },
		func() error { return t.submitAndRequire(ctx, config, " done ") },
	)
}

// upgradeBudget spends a site's privacy budget with the release. After the upgrade, the account must
// show the same charges and refuse another run, until the site raises its budget.
func (p *releasePair) upgradeBudget(ctx context.Context, dir string) error {
	const config, siteYAML = "project/private.yaml", "{data: shared, programs: any, from: ['ADA'], leaves: {epsilon: %d}}\n"
	t := &team{dir: dir}
	defer t.close(ctx)
	var before, after string
	return runSteps(
		func() error { return p.copyProject(t, "private.yaml", "trainer_private.py") },
		func() error { return p.foundTeam(ctx, t, fmt.Sprintf(siteYAML, 2), "a") },
		func() error { _, err := t.runWeir(ctx, "a", "allow", "--budget"); return err },
		func() error { return t.submitAndRequire(ctx, config, "3 versions, stopped by budget") },
		func() (err error) { before, err = t.runWeir(ctx, "a", "allow", "--budget"); return err },
		func() error { return errors.Join(t.start(ctx, "srv", p.current), t.start(ctx, "a", p.current)) },
		func() (err error) { after, err = t.runWeir(ctx, "a", "allow", "--budget"); return err },
		func() error {
			if numbers := regexp.MustCompile(`[\d.]*\d`); !strings.Contains(before, "in 3 rounds") ||
				fmt.Sprint(numbers.FindAllString(before, -1)) != fmt.Sprint(numbers.FindAllString(after, -1)) {
				return fmt.Errorf("the account shows\n%s\nthe release showed\n%s", after, before)
			}
			return nil
		},
		func() error { return t.submitAndRequire(ctx, config, "of this site's privacy budget") },
		func() error {
			return errors.Join(t.writeSiteYAML("a", fmt.Sprintf(siteYAML, 8)), t.start(ctx, "a", p.current))
		},
		func() error { return t.submitAndRequire(ctx, config, "3 versions, stopped by budget") },
	)
}

// runSteps stops at the first step that fails.
func runSteps(steps ...func() error) error {
	for i, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}
