//go:build unix

package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"weir/coordinator/web"
	"weir/internal/suite"
	"weir/record"
	"weir/service"
)

// pinGroup writes a group into the site.yaml of its sites, with the keys that weir join has printed.
func (m *team) pinGroup(sites ...string) {
	var members []string
	for _, site := range sites {
		log, _ := os.ReadFile(filepath.Join(m.dir, site+".log"))
		members = append(members, regexp.MustCompile(site+`:[0-9a-f]{32}`).FindString(string(log)))
	}
	for _, site := range sites {
		m.rules(site, m.wardRules(site, fmt.Sprintf("%s\ngroup: [%s]", trustAda, strings.Join(members, ", "))))
		suite.WaitFor(m.t, "the group in the audit log", func() bool { return strings.Contains(m.must(site, "audit"), members[0]) })
	}
}

// awaitVersions waits until a run has made some more versions, and returns its status.
func (f *faultTrial) awaitVersions(more uint64) (s web.Status) {
	f.t.Helper()
	want := f.seenVersion + more
	r := f.poll(fmt.Sprint("version ", want), func(service.RunState) bool {
		s = web.Status{}
		return f.link.Call(f.t.Context(), "/runs/"+f.number+"/live/status.json", nil, &s) == nil && s.Version >= want && s.Leader != ""
	})
	if f.seenVersion = s.Version; r.State.IsFinished() {
		f.t.Fatalf("the run has ended early: %s", r.Result)
	}
	return s
}

// Six sites in two groups on three servers finish, although the leader and a site are killed. Runs
// that would split a group, or unmask it, are refused.
func TestSecureAggregationOnAService_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	const versions = 300
	m := newTeam(t).found(3)
	for _, site := range []string{"a", "b", "c", "d", "e", "f"} {
		m.repairWard(site)
		m.join(m.wardRules(site, trustAda), site)
	}
	write(t, filepath.Join(m.dir, "masked", "run.yaml"), fmt.Sprintf("problem: {kind: program, command: [sh, run.sh]}\n"+
		"aggregate: {secure: true, groups: 2}\nstaleness: {kind: constant}\nstop: {versions: %d}\n", versions))
	write(t, filepath.Join(m.dir, "masked", "run.sh"), "exec countdown\n")
	submit := func(args ...string) string {
		out := m.must("ada", append([]string{"submit", "masked/run.yaml", "--quiet"}, args...)...)
		return out[strings.LastIndexByte(out, '\n')+1:]
	}
	m.refuses("aggregate.secure", "ada", "sim", "masked/run.yaml")
	m.refuses("aggregate.secure", "ada", "up", "masked/run.yaml")
	m.shows(submit(), "aggregate.secure needs a group in site.yaml")

	m.pinGroup("a", "c", "e")
	m.pinGroup("b", "d", "f")
	m.shows(submit("--set", "aggregate={secure: false, groups: 1}"), "this site sends only masked updates")
	m.shows(submit("--set", "aggregate.groups=1", "--sites", "a,b,c"), "the group of ")

	f := &faultTrial{team: m, link: m.link("ada/logins/team")}
	_, f.number, _ = strings.Cut(submit(), "team:")
	leader := f.awaitVersions(10).Leader
	m.kill(leader)
	f.signalRun(leader, syscall.SIGKILL)
	if s := f.awaitVersions(10); s.Leader == leader {
		t.Fatalf("%s still leads", leader)
	}
	m.start(leader)
	m.kill("d")
	f.signalRun("d/site", syscall.SIGKILL)
	f.awaitVersions(30) // of the other group
	m.shows("team:"+f.number, "5 of 6 sites")
	m.start("d")

	r, dir := f.awaitEnd(), filepath.Join(m.dir, "fetched")
	m.must("ada", "fetch", "team:"+f.number, "--out", dir)
	s, _, err := record.ReadSummary(dir)
	if err != nil || r.State != service.Done || readCountdown(t, dir) != versions || s.Updates.Refused > 0 ||
		strings.Contains(r.Result, "without") {
		t.Fatalf("%s (%s), %+v: %v", r.State, r.Result, s.Updates, err)
	}
	t.Logf("%s\n%s", r.Result, m.must("ada", "report", dir))
	if a, d := s.Sites[0], s.Sites[3]; !strings.Contains(s.SitesHeadline(), "6 of 6 sites; masked as a+c+e, b+d+f") ||
		a.Updates+d.Updates != versions || d.Updates < 15 || a.Updates < d.Updates+20 {
		t.Errorf("%s: %+v", s.SitesHeadline(), s.Sites)
	}
}
