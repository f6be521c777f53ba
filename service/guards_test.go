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
	const cell = "record 4711"
	refusing := siteTally{refusingSites: []string{"a"}, refusalReason: cell}
	several := siteTally{refusingSites: []string{"a", "b"}, refusalReason: cell}
	retrying := siteTally{retryingSites: []string{"a"}, retryReason: cell}
	for _, s := range []RunStatus{
		{Run: Run{State: Queued}, Waits: refusing.String()},
		{Run: Run{State: Running}, Waits: "2 of 4 sites: " + several.String()},
		{Run: Run{State: Running}, Waits: "2 of 4 sites: " + retrying.String()},
		{Run: Run{State: Done, Result: "5 versions; " + refusing.String()}},
		{Run: Run{State: Failed, Result: "client 0: ValueError: " + cell}},
	} {
		before := s.Waits + s.Result
		if s.Redact(); !strings.Contains(before, cell) || strings.Contains(s.Waits+s.Result, cell) {
			t.Errorf("%q becomes %q", before, s.Waits+s.Result)
		}
	}
}
