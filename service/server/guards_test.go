package server

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"weir/record"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
)

func TestAPassOpensOnePageForATime(t *testing.T) {
	link, err := member.CreateFirstServer(t.TempDir(), "team", "id", service.Member{Name: "srv1"})
	if err != nil {
		t.Fatal(err)
	}
	s, ada, now := &server{Config: Config{Link: link}}, service.Member{Name: "ada", Key: "first"}, time.Unix(1000, 0)
	pass := s.makeAccessToken("1", ada, 2000)
	for _, c := range []struct {
		name, run, pass, key string
		now                  time.Time
		valid                bool
	}{
		{"as it was made", "1", pass, "first", now, true},
		{"expired", "1", pass, "first", time.Unix(2001, 0), false},
		{"with a later end", "1", strings.Replace(pass, ".2000.", ".9000.", 1), "first", now, false},
		{"for another run", "2", pass, "first", now, false},
		{"after the key was replaced", "1", pass, "second", now, false},
	} {
		list := &service.State{Members: []service.Member{{Name: "ada", Key: c.key}}}
		if _, valid := s.checkAccessToken(list, c.run, c.pass, c.now); valid != c.valid {
			t.Errorf("%s: valid is %t", c.name, valid)
		}
	}
}

func TestTheLogStaysUntilTheResultIsOnDisk(t *testing.T) {
	h := &runHost{server: &server{Config: Config{Dir: t.TempDir(), Log: zap.NewNop()}}}
	dir := keeper.RunFolder(h.Dir, 1)
	log, result := filepath.Join(dir, member.StateFolder, "raft"), filepath.Join(dir, recordFolder)
	if err := errors.Join(os.MkdirAll(log, 0o700), os.MkdirAll(result, 0o700)); err != nil {
		t.Fatal(err)
	}
	h.cleanUpRun(1)
	if _, err := os.Stat(log); err != nil {
		t.Errorf("without a summary: %v", err)
	}
	text, err := record.Summary{Kind: "cluster", StoppedBy: "versions"}.MarshalJSON()
	if err = errors.Join(err, os.WriteFile(filepath.Join(result, "summary.json"), text, 0o600)); err != nil {
		t.Fatal(err)
	}
	h.cleanUpRun(1)
	if _, err := os.Stat(log); err == nil {
		t.Error("the log of a finished run stays")
	}
}

func TestTheResultNamesSitesWithoutAShare(t *testing.T) {
	r := &service.Run{}
	for i, name := range []string{"oslo", "bern", "ghent"} {
		r.Seats = append(r.Seats, service.SiteAssignment{Site: name, Own: true, Clients: []service.ClientRange{{First: i, Count: 1}}})
	}
	for want, shares := range map[string][]float64{
		"":                                    {0.5, 0.3, 0.2},
		"; 2 of 3 sites, without bern":        {0.5, 0, 0.5},
		"; 1 of 3 sites, without bern, ghent": {1}, // these never registered
	} {
		if got := describeAbsentSites(r, &record.Summary{Bias: record.Bias{Share: shares}}); got != want {
			t.Errorf("shares %v: got %q, want %q", shares, got, want)
		}
	}
}
