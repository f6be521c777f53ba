package service

import (
	"strings"
	"testing"
)

func admitPerson(w *world, name, key string) Member {
	m, i := Member{Name: name, Role: RoleSubmitter, Key: key},
		Invitation{Name: name, Role: RoleSubmitter, Secret: "s", Until: w.liveness.Now}
	w.must(Command{Kind: CmdInvite, Invitation: i})
	w.must(Command{Kind: CmdAdmit, Member: m, Invitation: i})
	return m
}

func TestRevokedAndReplacedKeysStayOut(t *testing.T) {
	w := newWorld("team")
	admitPerson(w, "ada", "replaced")
	admitPerson(w, "ada", "revoked")
	w.must(Command{Kind: CmdRevoke, Name: "ada"})
	admitPerson(w, "ada", "present")
	for key, refused := range map[string]bool{"replaced": true, "revoked": true, "present": false, "new": false} {
		if err := w.CheckKey(key); (err != nil) != refused {
			t.Errorf("the key %q: %v", key, err)
		}
	}
}

func TestRunsBelongToKeys(t *testing.T) {
	w := newWorld("team")
	if err := w.do("own a"); err != nil {
		t.Fatal(err)
	}
	ada := admitPerson(w, "ada", "first")
	w.must(Command{Kind: CmdSubmit, Run: Run{By: "ada", ByKey: ada.Key, Clients: 1, Least: 1, Seats: []SiteAssignment{{Site: "a", Own: true}}}})
	if w.settle(); w.Runs[0].State != Queued || !w.Runs[0].IsAccessibleBy(ada) {
		t.Fatalf("before the revocation: %+v", w.Runs[0])
	}
	w.must(Command{Kind: CmdRevoke, Name: "ada"})
	namesake := admitPerson(w, "ada", "second")
	if w.settle(); w.Runs[0].State != Stopped {
		t.Errorf("the queued run of a revoked person is %s", w.Runs[0].State)
	}
	if w.Runs[0].IsAccessibleBy(namesake) {
		t.Error("another person with the same name opens the run")
	}
}

func TestOthersReadNoErrorOfASite(t *testing.T) {
	const reason = "why" // of every answer of a world's site
	const queued, running = "submit x 3 3", "submit x 3 1; 1 ready a b c"
	for _, c := range []struct{ events, want string }{
		{"submit x 3 1; 1 no a", "b, c are downloading the files; a refused the run"},
		{running + "; 1 no a b", "1 of 3 sites: a, b refused the run"},
		{running + "; 1 retries a; 1 paused srv1", "srv1 has a full disk; 2 of 3 sites: a is restarting its worker"},
		{running + "; 1 no a; 1 done srv1", "20 versions; a refused the run"},
		{running + "; 1 no srv1", ""},
		{queued + "; 1 no a; wait 11", ""},
	} {
		w := newWorld("team")
		for event := range strings.SplitSeq("own a; own b; own c; "+c.events, "; ") {
			if err := w.do(event); err != nil {
				t.Fatal(err)
			}
		}
		s := RunStatus{Run: w.Runs[0], Waits: w.plan.Waits[1]}
		before := s.Waits + s.Result
		if strings.Contains(s.Result, "refused the run") != (s.Refusals == "a refused the run (why)") {
			t.Errorf("%s: the result %q has the refusals %q", c.events, s.Result, s.Refusals)
		}
		s.Redact(&w.plan)
		if !strings.Contains(before, reason) || s.Waits+s.Result != c.want || strings.Contains(s.PublicResult+s.Refusals, reason) {
			t.Errorf("%s: %q becomes %+v, want %q", c.events, before, s, c.want)
		}
	}
}

func TestOthersReadNoErrorInAResultOfRelease070(t *testing.T) {
	s := RunStatus{Run: Run{State: Done, Result: "5 versions; a refused the run (record 4711)"}}
	if s.Redact(&Plan{}); s.Result != "5 versions; a refused the run" {
		t.Errorf("got %q", s.Result)
	}
}
