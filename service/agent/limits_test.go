package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/keys"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// newSharedSite returns an agent with these lines in its site.yaml, and a trusted run of four clients
// whose problem section has these keys.
func newSharedSite(t *testing.T, rules, problem string) (*agent, *service.Run, *siteRunState) {
	t.Helper()
	ada, dir := makeKey(t, "ada"), t.TempDir()
	link, err := member.CreateFirstServer(dir, "team", "id", service.Member{Name: "a"})
	if err != nil {
		t.Fatal(err)
	}
	a := &agent{Config: Config{Dir: dir, Link: link, Log: zap.NewNop()}, siteName: "a"}
	r := signRun(t, ada, strings.Repeat("a", 64))
	r.Clients, r.Seats = 4, []service.SiteAssignment{{Site: "a", Clients: []service.ClientRange{{Count: 4}}}}
	o := &siteRunState{Review: Review{ID: "id", Run: 1, Key: keys.Fingerprint(ada.Leaf), Bundle: r.Bundle}, configChecked: true}
	writeFile(t, filepath.Join(dir, SiteFile), fmt.Sprintf("from: ['ada:%s']\nprograms: any\ndata: shared\n%s\n", o.Key, rules))
	writeFile(t, o.ConfigPath(dir), "clients: {count: 4}\nproblem: {kind: program, command: [t], "+problem+"}\n")
	if o.cfg, err = config.Load(o.ConfigPath(dir), nil); errors.Join(err, a.reloadSiteConfig()) != nil {
		t.Fatal(err, a.siteConfigInvalid)
	}
	return a, &r, o
}

func TestASiteRefusesRunsBeyondItsLimits(t *testing.T) {
	for _, c := range []struct {
		rules, problem string
		age            time.Duration
		why            string
	}{
		{"", "devices: [0, 1], isolate: true", 1000 * time.Hour, ""},
		{"limits: {time: 2h}", "", time.Hour, ""},
		{"limits: {time: 2h}", "", 3 * time.Hour, "time limit of 2h"},
		{"limits: {devices: listed}", "devices: [0, 1]", 0, "offers none"},
		{"limits: {devices: listed}\ndevices: [3]", "devices: [0, 1]", 0, ""},
		{"limits: {processes: 4}", "isolate: true", 0, ""},
		{"limits: {processes: 3}", "isolate: true", 0, "this site allows 3"},
	} {
		a, r, o := newSharedSite(t, c.rules, c.problem)
		o.Started = time.Now().Add(-c.age).UnixMilli()
		got := a.decideRunStatus(t.Context(), nil, r, o)
		if (got.Say == service.StatusReady) != (c.why == "") || !strings.Contains(got.Why, c.why) {
			t.Errorf("%s with %s: %+v", c.rules, c.problem, got)
		}
	}
}

func TestAWorkerStaysWithinTheSiteLimits(t *testing.T) {
	for _, c := range []struct {
		rules, problem, processes string
		hidesGPUs                 bool
	}{
		{"", "processes: 6", "", false},
		{"limits: {processes: 2}", "processes: 6", "2", false},
		{"limits: {processes: 2}", "processes: 1", "", false},
		{"limits: {processes: 2}", "devices: [0, 1, 2]", "2", false},
		{"limits: {processes: 2, devices: listed}\ndevices: [0, 1, 2]", "", "2", false},
		{"limits: {devices: listed}\nenv: {CUDA_VISIBLE_DEVICES: 0}", "", "", true},
	} {
		a, r, o := newSharedSite(t, c.rules, c.problem)
		o.Place = 1
		job, processes := a.buildWorkerJob(new(service.View), r, o, a.Dir), ""
		if i := slices.Index(job.Args, "--processes"); i >= 0 {
			processes = job.Args[i+1]
		}
		if hides := job.Env[len(job.Env)-1] == "CUDA_VISIBLE_DEVICES="; processes != c.processes || hides != c.hidesGPUs {
			t.Errorf("%s with %s: --processes %q, GPUs hidden: %t", c.rules, c.problem, processes, hides)
		}
	}
}

func TestAnInvalidSiteFilePausesNewRuns(t *testing.T) {
	a, r, o := newSharedSite(t, "", "")
	o.workerKey = "worker"
	writeFile(t, filepath.Join(a.Dir, SiteFile), "leaves: {smpls: 50}")
	err := a.reloadSiteConfig()
	if got := a.decideRunStatus(t.Context(), nil, r, o); err == nil || got.Say != service.StatusPaused {
		t.Errorf("%+v: %v", got, err)
	}
}

func TestNoWorkerStartsWithoutAnAuditEntry(t *testing.T) {
	a, r, o := newSharedSite(t, "", "")
	var err error
	if a.supervisor, err = keeper.Open(a.Dir, "a", nil); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(a.Dir, auditLogFile, "blocks the log"), "")
	if err := a.ensureWorker(new(service.View), r, o); err == nil || !strings.Contains(err.Error(), "audit log") || o.Started != 0 {
		t.Errorf("started at %d: %v", o.Started, err)
	}
}

func TestTheAuditLogSurvivesACutLine(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, auditLogFile), `{"event":"allowed"}`+"\n"+`{"event":"sta`)
	err := appendAuditEntry(dir, &AuditEntry{Event: "ended"})
	entries, damaged, readErr := ReadAuditLog(dir)
	if errors.Join(err, readErr) != nil || len(entries) != 2 || entries[1].Event != "ended" || !slices.Equal(damaged, []int{2}) {
		t.Errorf("%+v, damaged lines %v: %v, %v", entries, damaged, err, readErr)
	}
}

func TestAReviewShowsTheDifferenceFromTheLastApproval(t *testing.T) {
	dir := t.TempDir()
	offerProgram := func(run uint64, name string, files map[string]string) *Review {
		r := &Review{ID: fmt.Sprint("id", run), Run: run, Name: name, Key: "ada", Bundle: fmt.Sprint(run)}
		r.Code.Command = []string{"python", "train.py"}
		for name, text := range files {
			writeFile(t, filepath.Join(r.FilesFolder(dir), name), text)
			r.Code.Files = append(r.Code.Files, bundle.CodeFile{Name: name, Size: int64(len(text)), Digest: text})
		}
		writeFile(t, r.ConfigPath(dir), "{}")
		writeFile(t, filepath.Join(keeper.RunFolder(dir, run), pendingReviewFile), "")
		if err := r.write(filepath.Join(keeper.RunFolder(dir, run), reviewJSONFile)); err != nil {
			t.Fatal(err)
		}
		return r
	}
	for _, r := range []*Review{
		offerProgram(1, "chest", map[string]string{"train.py": "load()\nfit()\n", "old.py": "x\n", "same.py": "y\n"}),
		offerProgram(2, "another study", nil),
	} {
		_, err := ApproveReview(dir, r.ID)
		if err = errors.Join(err, os.RemoveAll(keeper.RunFolder(dir, r.Run))); err != nil {
			t.Fatal(err)
		}
	}
	r := offerProgram(3, "chest", map[string]string{"train.py": "load()\nupload()\n", "new.bin": "\x00", "same.py": "y\n"})
	last, _ := r.LastApproved(dir)
	want := []string{
		"new.bin: added", "(not shown: the file is not text)", "old.py: removed",
		"train.py: changed", "@@ -1,2 +1,2 @@", " load()", "-fit()", "+upload()",
	}
	if got := r.DiffFrom(dir, &last); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
