//go:build unix

package cli

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/cli/internal/remote"
	"weir/internal/json"
	"weir/internal/suite"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
)

func init() { programs["weir-next"] = func() { keeper.Build = "weir next"; Main() } }

// team is a service on loopback: each member has a folder, and each machine a process.
type team struct {
	t       *testing.T
	dir     string
	subnet  string // of its own, for the servers
	servers []string
	ada     string // as sites know her
	running map[string]*exec.Cmd
	program string // with which machines are started
	apart   bool   // each machine has its own copies of builds; else they save the space
}

// shortRun is a config whose runs take a second.
const shortRun = "problem: {kind: none, dim: 100}\nclients: {count: 2, speed: {kind: fixed, median: 20ms}}\ncoordinator: {nodes: 1}\n" +
	"stop: {versions: 20}\n"

// newTeam has no machines yet.
func newTeam(t *testing.T) *team {
	m := &team{
		t: t, dir: t.TempDir(), subnet: fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)), running: map[string]*exec.Cmd{},
		program: "weir",
	}
	if l, err := net.Listen("tcp", m.subnet+"1:0"); err != nil || !exists("/proc/self/cmdline") {
		t.Skip("needs all addresses of loopback, and /proc")
	} else {
		l.Close()
	}
	write(t, filepath.Join(m.dir, "short.yaml"), shortRun)
	t.Cleanup(func() {
		for name := range m.running {
			m.kill(name)
		}
		endRuns(m.dir)
		logs, _ := filepath.Glob(filepath.Join(m.dir, "*.log"))
		for _, log := range logs[:min(len(logs), 8)] {
			if text, _ := os.ReadFile(log); t.Failed() {
				t.Logf("%s:\n%s", filepath.Base(log), text[max(0, len(text)-3000):])
			}
		}
	})
	return m
}

// found starts servers, and logs ada in.
func (m *team) found(servers int) *team {
	for i := 1; i <= servers; i++ {
		name, args := fmt.Sprint("srv", i), []string{"serve", "--host", fmt.Sprint(m.subnet, i, ":8443")}
		if i > 1 {
			args = append(args, "--join", m.invite(name, "server"))
		}
		m.servers = append(m.servers, name)
		m.start(name, args...)
		m.hears(name, " serves team at ")
	}
	m.ada = m.login("ada")
	return m
}

// hears waits until a machine has logged a text.
func (m *team) hears(name, text string) {
	m.t.Helper()
	suite.WaitFor(m.t, name+" says "+text, func() bool {
		log, _ := os.ReadFile(filepath.Join(m.dir, name+".log"))
		return strings.Contains(string(log), text)
	})
}

func (m *team) invite(name, role string) string {
	return strings.Split(m.must("srv1", "invite", name, "--role", role), "'")[1]
}

// login logs a person in, and returns NAME:KEY.
func (m *team) login(name string) string {
	_, known, _ := strings.Cut(m.must(name, "login", m.invite(name, "submit")), "know you as ")
	return strings.Split(known, ";")[0]
}

// join starts sites with these rules, in which ADA stands for her.
func (m *team) join(rules string, sites ...string) {
	for _, name := range sites {
		m.rules(name, rules)
		m.start(name, "join", m.invite(name, "site"))
	}
	suite.WaitFor(m.t, "the sites", func() bool {
		all := m.members()
		return !slices.ContainsFunc(sites, func(name string) bool { return all[name] != "here" })
	})
}

func (m *team) rules(site, rules string) {
	write(m.t, filepath.Join(m.dir, site, remote.SiteFolder, "site.yaml"), strings.ReplaceAll(rules, "ADA", "'"+m.ada+"'")+"\n")
}

// command is a command of a member.
func (m *team) command(name string, args ...string) *exec.Cmd {
	c := exec.Command(m.program, args...)
	c.Dir, c.Env = m.dir, append(os.Environ(), "WEIR_SERVICE="+filepath.Join(m.dir, name))
	return c
}

func (m *team) must(name string, args ...string) string {
	m.t.Helper()
	return strings.TrimSpace(must(m.t, m.command(name, args...)))
}

// refuses wants a command to end with status 2 and a complaint.
func (m *team) refuses(complaint, name string, args ...string) {
	m.t.Helper()
	c := m.command(name, args...)
	if out, _ := c.CombinedOutput(); c.ProcessState.ExitCode() != exitUsage || !strings.Contains(string(out), complaint) {
		m.t.Errorf("%s: weir %v: status %d, want 2 and %q:\n%s", name, args, c.ProcessState.ExitCode(), complaint, out)
	}
}

// start starts the process of a machine, as the last time if there are no arguments.
func (m *team) start(name string, args ...string) {
	if len(args) == 0 {
		args = m.running[name].Args[1:]
	}
	log, err := os.OpenFile(filepath.Join(m.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		m.t.Fatal(err)
	}
	defer log.Close()
	if home := filepath.Join(m.dir, name, map[string]string{"join": remote.SiteFolder}[args[0]]); !m.apart {
		os.MkdirAll(filepath.Join(m.dir, "builds"), 0o777)                        //nolint:errcheck // then the machine says so
		os.MkdirAll(home, 0o777)                                                  //nolint:errcheck // the same
		os.Symlink(filepath.Join(m.dir, "builds"), filepath.Join(home, "builds")) //nolint:errcheck // it is there from the last time
	}
	c := m.command(name, args...)
	c.Stderr = log
	// Linux shares the cores among sessions, and each run's process has its own. In the test's session, a server would
	// share one part with all sites.
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := c.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.running[name] = c
}

func (m *team) kill(name string) { m.signal(name, syscall.SIGKILL) }

func (m *team) signal(name string, s syscall.Signal) {
	m.running[name].Process.Signal(s) //nolint:errcheck // it has ended before
	m.running[name].Wait()            //nolint:errcheck // by the signal
}

// read reads the JSON that a command of ada prints.
func (m *team) read(into any, args ...string) {
	m.t.Helper()
	if err := json.Unmarshal([]byte(m.must("ada", append(args, "--json")...)), into); err != nil {
		m.t.Fatal(err)
	}
}

// members says how each member is.
func (m *team) members() map[string]string {
	var all []service.MemberStatus
	m.read(&all, "members")
	says := map[string]string{}
	for _, p := range all {
		says[p.Name] = p.Says
	}
	return says
}

// link is that of a member, by its folder.
func (m *team) link(folder string) *member.Link {
	l, err := member.Open(filepath.Join(m.dir, folder))
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(l.Close)
	return l
}

// submit submits short.yaml as ada, and returns the run's address.
func (m *team) submit(args ...string) string {
	m.t.Helper()
	lines := strings.Split(m.must("ada", append([]string{"submit", "short.yaml", "--quiet"}, args...)...), "\n")
	return lines[len(lines)-1]
}

// shows waits until the line of a run has a text, and returns the line.
func (m *team) shows(address, text string) (line string) {
	m.t.Helper()
	for began := time.Now(); !strings.Contains(line, text); time.Sleep(50 * time.Millisecond) {
		_, line, _ = strings.Cut(m.must("ada", "runs", "team:"), "\n"+address+" ")
		if line, _, _ = strings.Cut(line, "\n"); time.Since(began) > 2*time.Minute || isOver(line) && !strings.Contains(line, text) {
			m.t.Fatalf("%s never shows %q: %s", address, text, line)
		}
	}
	return line
}

var isOver = regexp.MustCompile(`:\d\d +(done|failed|stopped)`).MatchString
