//go:build unix

package cli

import (
	"crypto/rand"
	"encoding/csv"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"weir/cli/internal/remote"
	"weir/internal/suite"
	"weir/record"
	"weir/service"
)

// anyOfAda are the rules of a site that takes any clients of ada.
const anyOfAda = "{from: [ADA], programs: any, data: shared, runs: 2, logs: errors}"

// Whatever is killed, in whatever state of its run, no run is stuck or lost, and no process stays.
// WEIR_REPEAT sets another number of kills, and WEIR_SEED another order.
func TestALocalQueueOutlivesKills_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	m.start("ada", "serve", "--runs", "2")
	m.hears("ada", "2 runs at a time")
	m.kills("local:", [][]string{nil, nil, nil, {"--sim", "--set", "stop.versions=3000"}})
}

// The same holds for a service of three servers and two sites.
func TestAServiceOutlivesKills_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(3)
	m.join(anyOfAda, "a", "b")
	m.kills("team:", [][]string{{"--set", "stop.versions=300"}})
}

// kills keeps three runs in the queue, each with one of the flags, and kills processes at random.
func (m *team) kills(name string, flags [][]string) {
	t, random := m.t, mathrand.New(mathrand.NewPCG(suite.Seed(), 0))
	var runs []service.RunStatus
	unfinished := func() []service.RunStatus {
		runs = nil
		m.read(&runs, "runs", name)
		return slices.DeleteFunc(slices.Clone(runs), func(r service.RunStatus) bool { return r.State.IsFinished() })
	}
	killed, asked, submitted := map[string]int{}, map[uint64]service.RunState{}, 0
	for n := 0; n < suite.Repeats(3, 50); {
		for range 3 - len(unfinished()) {
			m.submit(flags[random.IntN(len(flags))]...)
			submitted++
		}
		time.Sleep(time.Duration(random.IntN(700)) * time.Millisecond)
		var stopping sync.WaitGroup
		if open := unfinished(); random.IntN(6) == 0 && len(open) > 0 {
			r := open[random.IntN(len(open))]
			asked[r.Number] = r.State
			stopping.Go(func() { // while the kill strikes; it may say that the run has ended before, or that the local service has
				out, err := m.command("ada", "stop", fmt.Sprint(name, r.Number)).CombinedOutput()
				if err != nil && !regexp.MustCompile(name+`\d+ done|no service is running`).Match(out) {
					t.Errorf("weir stop: %v: %s", err, out)
				}
			})
			time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
		}
		victims, machines := processesOf(m.dir), map[int]string{}
		for name, c := range m.running {
			victims, machines[c.Process.Pid] = append(victims, victim{c.Process.Pid, c.Args[1]}), name
		}
		v := victims[random.IntN(len(victims))]
		if syscall.Kill(v.pid, syscall.SIGKILL) == nil { // else it had just ended
			killed[v.kind]++
			n++
		}
		if machine := machines[v.pid]; machine != "" {
			m.kill(machine)
			m.start(machine)
			suite.WaitFor(t, "an answer", func() bool { return m.command("ada", "runs", name).Run() == nil })
		}
		stopping.Wait()
	}
	suite.WaitFor(t, "the end of all runs", func() bool { return len(unfinished()) == 0 })
	suite.WaitFor(t, "the end of their processes", func() bool { return len(processesOf(m.dir)) == 0 })
	if len(runs) != submitted {
		t.Errorf("%d runs of %d are listed", len(runs), submitted)
	}
	for _, r := range runs {
		if r.State == service.Stopped && asked[r.Number] != "" {
			continue
		}
		s, _, err := record.ReadSummary(filepath.Join(m.dir, m.must("ada", "fetch", fmt.Sprint(name, r.Number))))
		if r.State != service.Done || err != nil || s.StoppedBy != "versions" {
			t.Errorf("%+v: %v, stopped by %q", r, err, s.StoppedBy)
		}
	}
	t.Logf("%d runs; asked to stop: %v; killed: %v", len(runs), asked, killed)
}

// While leaders are killed, people submit runs and list them. Every answer fits one order of
// events, so no acknowledged run is lost. WEIR_REPEAT sets the number of kills. Then a server
// loses all but its key, and gets list and bundles back.
func TestTheServiceStateSurvivesItsLeaders_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(3)
	m.join("data: shared", "a") // which reviews for ever
	var history []porcupine.Operation
	var noting sync.Mutex
	var done atomic.Bool
	var people sync.WaitGroup
	began := time.Now()
	for id, args := range [][]string{{"submit", "short.yaml", "--quiet"}, {"submit", "short.yaml", "--quiet"}, {
		"runs", "team:",
		"--json",
	}} {
		people.Go(func() {
			for !done.Load() {
				op := porcupine.Operation{ClientId: id, Input: args[0], Call: int64(time.Since(began))}
				out, err := m.command("ada", args...).Output()
				if op.Return = int64(time.Since(began)); err != nil {
					t.Errorf("weir %v: %v", args, err)
					return
				}
				if op.Output = strings.Count(string(out), `"run":`); args[0] == "submit" {
					op.Output, _ = strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(string(out), "team:")))
				}
				noting.Lock()
				history = append(history, op)
				noting.Unlock()
				time.Sleep(400 * time.Millisecond)
			}
		})
	}
	defer people.Wait()
	defer done.Store(true)
	var took []time.Duration
	l := m.link("ada/logins/team")
	for range suite.Repeats(3, 20) {
		says := m.members()
		leader := m.servers[slices.IndexFunc(m.servers, func(name string) bool { return says[name] == "leads" })]
		at := time.Now()
		m.kill(leader)
		if err := l.Call(t.Context(), "/members", nil, nil); err != nil {
			t.Fatal(err)
		}
		took = append(took, time.Since(at))
		os.Remove(filepath.Join(m.dir, leader+".log")) //nolint:errcheck // then the next kill comes earlier
		m.start(leader)
		m.hears(leader, " serves team at ")
		time.Sleep(300 * time.Millisecond)
	}
	done.Store(true)
	people.Wait()
	if !porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return 0 },
		Step: func(runs, input, output any) (bool, any) {
			if input == "submit" {
				runs = runs.(int) + 1
			}
			return output == runs, runs
		},
	}, history) {
		t.Errorf("no order of events explains %v", history)
	}
	slices.Sort(took)
	t.Logf("%d operations; new leaders after %v", len(history), took)

	m.kill("srv2")
	for _, lost := range []string{"list", "bundles"} {
		if err := os.RemoveAll(filepath.Join(m.dir, "srv2", lost)); err != nil {
			t.Fatal(err)
		}
	}
	m.start("srv2")
	runs := strings.Count(m.must("ada", "runs", "team:", "--json"), `"run":`)
	suite.WaitFor(t, "the bundles", func() bool {
		has, _ := filepath.Glob(filepath.Join(m.dir, "srv2", "bundles", strings.Repeat("?", 64)))
		return len(has) == runs
	})
}

// memoryOf is a figure of /proc/PID/status, in MB.
func memoryOf(pid int, name string) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(text), name+":")
	kB, _ := strconv.Atoi(strings.Fields(rest + " 0")[0])
	return kB / 1000
}

// The largest bundle goes from disk to disk.
func TestALargeBundleNeedsLittleMemory_Full(t *testing.T) {
	suite.Full(t)
	t.Parallel()
	m := newTeam(t).found(3)
	m.join("data: shared", "a")
	weights := make([]byte, 99e6)
	rand.Read(weights) //nolint:errcheck // never fails
	write(t, filepath.Join(m.dir, "large", "weights"), string(weights))
	write(t, filepath.Join(m.dir, "large", "run.yaml"), "problem: {kind: program, command: [trainer]}")
	before := map[string]int{}
	for name, c := range m.running {
		before[name] = memoryOf(c.Process.Pid, "VmHWM")
	}
	m.must("ada", "submit", "large/run.yaml")
	m.shows("team:1", "a is reviewing")
	for name, c := range m.running {
		after := memoryOf(c.Process.Pid, "VmHWM")
		if t.Logf("%s: at most %d MB before, and %d MB after", name, before[name], after); after-before[name] > 50 {
			t.Errorf("%s keeps the bundle in memory", name)
		}
	}
}

// longestGap is the longest time between two versions of a fetched run, by the run's clock.
func longestGap(t *testing.T, dir string) (longest float64) {
	text, _ := os.ReadFile(filepath.Join(dir, "versions.csv"))
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	if err != nil || len(rows) < 3 {
		t.Fatalf("%d rows: %v", len(rows), err)
	}
	for i := 3; i < len(rows); i++ {
		before, _ := strconv.ParseFloat(rows[i-1][1], 64)
		now, _ := strconv.ParseFloat(rows[i][1], 64)
		longest = max(longest, now-before)
	}
	return longest
}

// Every machine gets another build under a run, which keeps its processes and its build. The next
// run takes the new one.
func TestUpgradeUnderARun_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	m.apart = true
	m.found(3).join(anyOfAda, "a", "b")
	run := m.submit("--set", "stop.versions=1000000000", "--set", "aggregate={kind: fedfix, window: 200ms}")
	m.shows(run, ", version ")
	suite.WaitFor(t, "five processes", func() bool { return len(processesOf(m.dir)) == 5 })
	before := processesOf(m.dir)
	m.program = "weir-next"
	for _, name := range []string{"a", "srv1", "srv2", "b", "srv3"} {
		m.signal(name, syscall.SIGTERM)
		m.start(name)
		suite.WaitFor(t, name+" is back", func() bool { return regexp.MustCompile(name + ` .* next `).MatchString(m.must("ada", "members")) })
	}
	if after := processesOf(m.dir); !slices.Equal(before, after) {
		t.Errorf("the run had the processes %v, and has %v", before, after)
	}
	programOf := func(site, run string) string {
		pid, _ := os.ReadFile(filepath.Join(m.dir, site, remote.SiteFolder, "runs", run, ".pid"))
		program, _ := os.Readlink("/proc/" + strings.TrimSpace(string(pid)) + "/exe")
		name, _ := os.ReadFile(filepath.Join(filepath.Dir(program), "name"))
		return strings.TrimSpace(string(name))
	}
	old := programOf("a", "1")
	for _, v := range processesOf(filepath.Join(m.dir, "a") + "/") {
		syscall.Kill(v.pid, syscall.SIGKILL) //nolint:errcheck // it is there
		suite.WaitFor(t, "its end", func() bool { return !slices.Contains(processesOf(m.dir), v) })
	}
	suite.WaitFor(t, "another worker of the old build", func() bool { return programOf("a", "1") == old })
	m.submit("--set", "stop.versions=1000000000")
	suite.WaitFor(t, "a worker of the new build", func() bool { return programOf("a", "2") == "weir next" })
	if said := m.must("ada", "stop", run); old == "weir next" || old == "" || !strings.Contains(said, "stopped: after version") {
		t.Errorf("the run had the build %q: %s", old, said)
	}
	t.Logf("longest gap between versions: %.2f s", longestGap(t, filepath.Join(m.dir, m.must("ada", "fetch", run))))
}
