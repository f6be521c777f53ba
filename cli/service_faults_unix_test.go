//go:build unix

package cli

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"weir/coordinator/web"
	"weir/internal/faketrainer"
	"weir/internal/suite"
	"weir/record"
	"weir/service"
	"weir/service/member"
)

func init() { programs["countdown"] = serveCountdown }

// serveCountdown is a trainer that subtracts 1 in every round, so that under fedavg the model of
// version v is -v. It needs the files data and package in the folder $WARD, and its evaluation hangs
// while that folder has a file hang.
func serveCountdown() {
	ward := os.Getenv("WARD")
	for _, name := range []string{"data", "package"} {
		if !exists(filepath.Join(ward, name)) {
			fmt.Fprintln(os.Stderr, "cannot find the", name)
			os.Exit(3)
		}
	}
	evaluate := func(x []float32) faketrainer.Message {
		for exists(filepath.Join(ward, "hang")) {
			time.Sleep(200 * time.Millisecond)
		}
		return faketrainer.Message{"loss": 1000 + x[0]}
	}
	(&faketrainer.Trainer{
		Dim: 1, Evaluate: evaluate,
		Validate: func(_ int, x []float32) (faketrainer.Message, int) { return evaluate(x), 10 },
		Work: func(_ faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
			time.Sleep(100 * time.Millisecond)
			x[0]--
			return nil, nil
		},
	}).Serve()
}

const countdownVersions = 12

// joinWards starts the sites a and b, each with the files that the trainer countdown needs.
func (m *team) joinWards(rules string) {
	write(m.t, filepath.Join(m.dir, "countdown", "run.yaml"), fmt.Sprintf("problem: {kind: program, command: [sh, run.sh]}\n"+
		"clients: {count: 2}\naggregate: {kind: fedavg}\nstop: {versions: %d}\n", countdownVersions))
	write(m.t, filepath.Join(m.dir, "countdown", "run.sh"), "exec countdown\n")
	for _, site := range []string{"a", "b"} {
		m.repairWard(site)
		m.join(m.wardRules(site, rules), site)
	}
}

func (m *team) wardRules(site, rules string) string {
	return fmt.Sprintf("env: {WARD: %s}\n%s", filepath.Join(m.dir, "ward-"+site), rules)
}

func (m *team) repairWard(site string) {
	write(m.t, filepath.Join(m.dir, "ward-"+site, "data"), "")
	write(m.t, filepath.Join(m.dir, "ward-"+site, "package"), "")
	os.Remove(filepath.Join(m.dir, "ward-"+site, "hang")) //nolint:errcheck // it is usually absent
}

// readCountdown returns the version of the model in a folder, as its parameter tells it.
func readCountdown(t *testing.T, dir string) uint64 {
	t.Helper()
	model, err := record.ReadModel(dir)
	if err != nil || len(model.X32) != 1 {
		t.Fatalf("%s has no loadable model: %v", dir, err)
	}
	return uint64(math.Round(float64(-model.X32[0])))
}

// faultTrial is one run of a team, and the fault that strikes it.
type faultTrial struct {
	*team
	random      *rand.Rand
	link        *member.Link
	number      string
	seenVersion uint64 // the newest version that the service has shown
}

// serviceFault is something that goes wrong. Its function returns when the run is free to end.
type serviceFault struct {
	name     string
	weight   int  // slow faults are drawn less often
	harmless bool // the run must still reach its last version
	needs    string
	inject   func(*faultTrial)
}

var serviceFaults = []serviceFault{
	{"kill a node", 4, true, "", func(f *faultTrial) { f.signalRun(f.anyServer(), syscall.SIGKILL) }},
	{"kill a worker", 4, true, "", func(f *faultTrial) { f.signalRun("b/site", syscall.SIGKILL) }},
	{"kill weir serve", 2, true, "", func(f *faultTrial) { f.restart(f.anyServer(), "") }},
	{"kill weir join", 2, true, "", func(f *faultTrial) { f.restart("b", "") }},
	{"reboot a server", 4, true, "", func(f *faultTrial) { name := f.anyServer(); f.restart(name, name) }},
	{"stop", 4, false, "", (*faultTrial).stop},
	{"late data after a reboot", 4, false, "", func(f *faultTrial) {
		f.removeFromWard("data")
		f.restart("b", "b/site")
		f.pause(3 * time.Second)
		f.repairWard("b")
	}},
	{"missing package", 3, false, "", func(f *faultTrial) {
		f.removeFromWard("package")
		f.signalRun("b/site", syscall.SIGKILL)
		f.pause(3 * time.Second)
		f.stop()
	}},
	{"revoke a site", 3, false, "", func(f *faultTrial) {
		f.must("srv1", "members", "--revoke", "b")
		f.awaitEnd()
		f.running["b"].Wait() //nolint:errcheck // a revoked site exits with an error
		f.join(f.wardRules("b", trustAda), "b")
	}},
	{"full disk at a site", 3, false, "disks", func(f *faultTrial) { f.fillDisk("b") }},
	{"full disk at a server", 3, true, "disks", func(f *faultTrial) { f.fillDisk("srv1") }},
	{"lose all sites, and stop", 2, false, "", func(f *faultTrial) {
		for _, site := range []string{"a", "b"} {
			f.kill(site)
			f.signalRun(site+"/site", syscall.SIGKILL)
		}
		f.stop()
		f.awaitEnd()
		f.start("a")
		f.start("b")
	}},
	{"freeze two of three nodes, and stop", 4, false, "servers", func(f *faultTrial) {
		frozen := []int{f.signalRun("srv1", syscall.SIGSTOP), f.signalRun("srv2", syscall.SIGSTOP)}
		f.stop()
		f.awaitEnd()
		for _, pid := range slices.DeleteFunc(frozen, func(pid int) bool { return pid == 0 }) {
			syscall.Kill(pid, syscall.SIGCONT) //nolint:errcheck // it may have ended before the freeze
		}
	}},
	{"hung evaluation, and stop", 1, false, "time", func(f *faultTrial) {
		write(f.t, filepath.Join(f.dir, "ward-a", "hang"), "")
		write(f.t, filepath.Join(f.dir, "ward-b", "hang"), "")
		f.pause(time.Second)
		f.stop()
	}},
}

// faultPhases are the states of a run in which a fault strikes.
var faultPhases = []string{"queued", "starting", "training", "training", "finishing", "stopping"}

const trustAda = "from: [ADA]\nprograms: any\nlogs: errors"

var onlyFault = flag.Int("fault", -1, "repeat only the service's fault with this number")

// Whatever goes wrong, in whatever state, a run ends, and if it has made a version then weir fetch
// brings its newest model. WEIR_REPEAT sets the number of faults, and WEIR_SEED draws others.
func TestEveryEndLeavesAModel_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	count := suite.Repeats(3, 30)
	teams := min(count, 10) // the trials mostly wait, so several teams work at once
	var all sync.WaitGroup
	for i := range teams {
		all.Go(func() {
			t.Run(fmt.Sprint("team-", i), func(t *testing.T) {
				m := newTeam(t)
				has := map[string]bool{"": true, "servers": i%5 == 4, "time": count > teams}
				has["disks"] = m.mountDisk("srv1") && m.mountDisk("b")
				if has["servers"] {
					m.found(3)
				} else {
					m.found(1)
				}
				m.joinWards(trustAda)
				for n := i; n < count; n += teams {
					if *onlyFault < 0 || *onlyFault == n {
						m.runFaultTrial(n, has)
					}
				}
			})
		})
	}
	all.Wait()
}

func (m *team) runFaultTrial(n int, has map[string]bool) {
	f := &faultTrial{team: m, random: rand.New(rand.NewPCG(suite.Seed(), uint64(n))), link: m.link("ada/logins/team")}
	defer f.link.Close()
	var urn []serviceFault
	for _, fault := range serviceFaults {
		if has[fault.needs] {
			urn = append(urn, slices.Repeat([]serviceFault{fault}, fault.weight)...)
		}
	}
	fault, phase := urn[f.random.IntN(len(urn))], faultPhases[f.random.IntN(len(faultPhases))]
	m.t.Logf("fault %d: %s while %s", n, fault.name, phase)
	_, f.number, _ = strings.Cut(m.must("ada", "submit", "countdown/run.yaml", "--quiet"), "team:")
	f.awaitPhase(phase)
	fault.inject(f)
	r := f.awaitEnd()
	made, fetched := max(f.seenVersion, f.readRecordedVersion()), uint64(0)
	if made > 0 || regexp.MustCompile(`after version [1-9]`).MatchString(r.Result) { // rows wait for their evaluation
		dir := filepath.Join(m.dir, "fetched", f.number)
		m.must("ada", "fetch", "team:"+f.number, "--out", dir)
		s, found, err := record.ReadSummary(dir)
		if fetched = readCountdown(m.t, dir); !found || err != nil || fetched != s.Versions || fetched < made {
			m.t.Errorf("fault %d: the run made version %d; its model is of version %d, and its summary of %d: %v", n, made, fetched, s.Versions, err)
		}
	}
	if fault.harmless && phase != "stopping" && (r.State != service.Done || fetched != countdownVersions) {
		m.t.Errorf("fault %d: the run did not survive it", n)
	}
	m.t.Logf("fault %d ended as %s with the model of version %d: %s", n, r.State, fetched, r.Result)
	m.repairWard("a")
	m.repairWard("b")
}

// poll waits until the run has finished, or until reached returns true.
func (f *faultTrial) poll(what string, reached func(service.RunState) bool) (r service.RunStatus) {
	f.t.Helper()
	for began := time.Now(); ; time.Sleep(min(50*time.Millisecond+time.Since(began)/20, 500*time.Millisecond)) {
		r = service.RunStatus{}
		if err := f.link.Call(f.t.Context(), "/runs/"+f.number, nil, &r); err == nil && (r.State.IsFinished() || reached(r.State)) {
			return r
		} else if time.Since(began) > 4*time.Minute {
			f.t.Fatalf("team:%s never reaches %s: %s, %s: %v", f.number, what, r.State, r.Waits, err)
		}
	}
}

func (f *faultTrial) awaitEnd() service.RunStatus {
	return f.poll("its end", func(service.RunState) bool { return false })
}

func (f *faultTrial) awaitPhase(phase string) {
	version := uint64(1 + f.random.IntN(countdownVersions/2))
	switch phase {
	case "queued":
		return
	case "starting":
		f.poll(phase, service.RunState.IsActive)
		f.pause(500 * time.Millisecond)
		return
	case "finishing":
		version = countdownVersions - 1
	}
	f.poll(phase, func(service.RunState) bool {
		f.noteVersion()
		return f.seenVersion >= version
	})
	if phase == "stopping" {
		f.stop()
	}
}

// noteVersion asks the last server, whose node is never frozen, for the run's version.
func (f *faultTrial) noteVersion() {
	var s web.Status
	servers := f.link.Membership().Servers
	if f.link.CallServer(f.t.Context(), servers[len(servers)-1], "/runs/"+f.number+"/live/status.json", nil, &s) == nil {
		f.seenVersion = max(f.seenVersion, s.Version)
	}
}

// readRecordedVersion returns the newest version in the versions.csv of any server.
func (f *faultTrial) readRecordedVersion() (newest uint64) {
	for _, server := range f.servers {
		text, _ := os.ReadFile(filepath.Join(f.dir, server, "runs", f.number, "state", "run", "versions.csv"))
		for line := range strings.Lines(string(text)) {
			first, _, _ := strings.Cut(line, ",")
			version, _ := strconv.ParseUint(first, 10, 64)
			newest = max(newest, version)
		}
	}
	return newest
}

func (f *faultTrial) anyServer() string { return f.servers[f.random.IntN(len(f.servers))] }

func (f *faultTrial) pause(longest time.Duration) {
	time.Sleep(time.Duration(f.random.Int64N(int64(longest))))
}

func (f *faultTrial) stop() {
	f.noteVersion()
	if err := f.link.Call(f.t.Context(), "/runs/"+f.number+"/stop", true, nil); err != nil {
		f.t.Fatal(err)
	}
}

func (f *faultTrial) removeFromWard(name string) {
	if err := os.Remove(filepath.Join(f.dir, "ward-b", name)); err != nil {
		f.t.Fatal(err)
	}
}

// signalRun signals the run's process in a member's folder as soon as there is one, and returns its
// ID. It returns 0 if the run ends first.
func (f *faultTrial) signalRun(folder string, s syscall.Signal) (pid int) {
	dir := filepath.Join(f.dir, folder, "runs", f.number) + "/"
	signal := func(service.RunState) bool {
		text, _ := os.ReadFile(dir + ".pid")
		id, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", id))
		if strings.Contains(string(command), dir) && syscall.Kill(id, s) == nil {
			pid = id
		}
		return pid != 0
	}
	machine, _, _ := strings.Cut(folder, "/")
	if !signal("") && f.running[machine].ProcessState == nil { // a machine that is down starts no process
		f.poll("a process in "+folder, signal)
	}
	return pid
}

// restart kills a machine's service process and starts it again. If runFolder is set, the run's
// process in that folder is killed too, as in a reboot.
func (f *faultTrial) restart(machine, runFolder string) {
	f.kill(machine)
	if runFolder != "" {
		f.signalRun(runFolder, syscall.SIGKILL)
	}
	f.start(machine)
}

const diskSize = "size=512m"

// mountDisk gives a member a disk of its own, and reports whether that is permitted; it needs root.
func (m *team) mountDisk(name string) bool {
	dir := filepath.Join(m.dir, name)
	if err := cmp.Or(os.Mkdir(dir, 0o777), exec.Command("mount", "-t", "tmpfs", "-o", diskSize, "tmpfs", dir).Run()); err != nil {
		m.t.Log("leaving out the faults with a full disk:", err)
		return false
	}
	m.t.Cleanup(func() { must(m.t, exec.Command("umount", "-l", dir)) })
	return true
}

// shrinkDisk makes a member's disk exactly as large as its files, and returns a function that makes
// room again.
func (m *team) shrinkDisk(name string) (makeRoom func()) {
	dir := filepath.Join(m.dir, name)
	suite.WaitFor(m.t, "a full disk", func() bool { // shrinking fails if a file has grown meanwhile
		var s syscall.Statfs_t
		return syscall.Statfs(dir, &s) == nil &&
			exec.Command("mount", "-o", fmt.Sprint("remount,nr_blocks=", s.Blocks-s.Bfree), dir).Run() == nil
	})
	return func() { must(m.t, exec.Command("mount", "-o", "remount,"+diskSize, dir)) }
}

func (f *faultTrial) fillDisk(machine string) {
	makeRoom := f.shrinkDisk(machine)
	time.Sleep(2 * time.Second)
	f.pause(3 * time.Second)
	makeRoom()
	if slices.Contains(f.servers, machine) { // a server exits if it cannot write its log, and systemd restarts it
		f.restart(machine, "")
	}
}
