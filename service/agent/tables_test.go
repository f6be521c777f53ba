package agent

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
	"weir/service"
	"weir/service/keeper"
)

// newOwnDataSite returns an agent with these leaves, and a run of a config in which SITE is the site's
// data folder.
func newOwnDataSite(t *testing.T, leaves, text string) (*agent, *service.Run, *siteRunState) {
	t.Helper()
	a, r, o := newSharedSite(t, "", "")
	r.Seats[0].Own = true
	writeFile(t, filepath.Join(a.Dir, SiteFile), "from: ['ada:"+o.Key+"']\nprograms: any\nleaves: "+leaves)
	writeFile(t, o.ConfigPath(a.Dir), strings.ReplaceAll(text, "SITE", filepath.Join(a.Dir, "data")))
	err := a.reloadSiteConfig()
	if err == nil {
		o.cfg, err = config.Load(o.ConfigPath(a.Dir), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	a.supervisor = &keeper.Keeper{Builds: []string{"new", "old"}}
	return a, r, o
}

func TestOnlyOwnTablesReadTheDataOfASiteWithLimits(t *testing.T) {
	for _, c := range []struct {
		leaves, problem string
		started         int64
		isRefused       bool
	}{
		{"{samples: 50}", "dataset: 'csv:SITE/a.csv'", 0, true},
		{"{samples: 50}", "dataset: 'text:SITE/a.csv'", 0, true},
		{"{samples: 50}", "dataset: 'npz:SITE/a.npz'", 0, true},
		{"{samples: 50}", "partition: {kind: file, file: SITE/a.csv}", 0, true},
		{"{person: id}", "dataset: 'csv:SITE/a.csv'", 1, true},
		{"{columns: [a, b]}", "dataset: 'csv:SITE/a.csv'", 0, true},
		{"{samples: 50}", "dataset: 'csv:SITE/a.csv'", 1, false},
		{"{}", "dataset: 'csv:SITE/a.csv'", 0, false},
		{"{samples: 50}", "dataset: 'own:a.csv'", 0, false},
		{"{samples: 50}", "dataset: 'csv:files/sent.csv'", 0, false},
		{"{samples: 50}", "dataset: mnist", 0, false},
	} {
		a, r, o := newOwnDataSite(t, c.leaves, "problem: {"+c.problem+"}")
		o.Started = c.started
		if err := a.checkConfig(r, o); (err != nil) != c.isRefused || err != nil && !strings.Contains(err.Error(), "own:FILE") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestColumnLimitsReachAWorkerThatKnowsThem(t *testing.T) {
	a, r, o := newOwnDataSite(t, "{columns: [age, label], person: id}", "problem: {dataset: 'own:a.csv'}")
	if p := a.site.workerPolicy(0); p.Person != "id" || !slices.Equal(p.Columns, []string{"age", "label"}) {
		t.Errorf("the worker gets %+v", p)
	}
	for build, want := range map[string]service.Status{"": service.StatusReady, "new": service.StatusReady, "old": service.StatusRefused} {
		r.Build = build
		if got := a.decideRunStatus(t.Context(), new(service.View), r, o); got.Say != want {
			t.Errorf("build %q: %+v", build, got)
		}
	}
}

func TestASiteWithOwnDataMustAllowAPrivateRunsMetrics(t *testing.T) {
	for leaves, want := range map[string]service.Status{"{}": service.StatusRefused, "{evaluations: true}": service.StatusReady} {
		a, r, o := newOwnDataSite(t, leaves, "problem: {kind: program, command: [t]}\nprivacy: "+hospitalPrivacy+", test: public}")
		got := a.decideRunStatus(t.Context(), new(service.View), r, o)
		if got.Say != want || strings.Contains(got.Why, "leaves.evaluations") != (want == service.StatusRefused) {
			t.Errorf("%s: %+v", leaves, got)
		}
	}
}
