//go:build unix

package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/cli/internal/remote"
	"weir/internal/faketrainer"
	"weir/internal/suite"
)

func init() {
	programs["slowly-private"] = (&faketrainer.Trainer{
		Dim: 1, Describe: faketrainer.Message{"privacy": "sample", "samples": 200},
		Work: func(m faketrainer.Message, _ []byte, x []float32) (faketrainer.Message, []byte) {
			if len(os.Args) > 1 { // a site that has not yet joined would not be waited for
				awaitBothClients(os.Args[1], m["client"])
			}
			for m["client"] == 1.0 && m["round"] == 2.0 { // until its site leaves
				time.Sleep(time.Second)
			}
			x[0]--
			return faketrainer.Message{"noisy_steps": m["privacy"].(faketrainer.Message)["steps"], "items": 200}, nil
		},
	}).Serve
}

func awaitBothClients(dir string, client any) {
	if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(client)), nil, 0o666); err != nil {
		panic(err)
	}
	for files, _ := os.ReadDir(dir); len(files) < 2; files, _ = os.ReadDir(dir) {
		time.Sleep(10 * time.Millisecond)
	}
}

const privateSitesConfig = `problem: {kind: program, command: [slowly-private]}
privacy: {kind: sample, rate: 0.02, rounds: 3}
aggregate: {kind: fedasync}
clients: {minimum: 1}
stop: {versions: 100}`

// A round's batches have 40 of a site's 200 items, which leaves.samples must not be compared with.
func TestAPrivateRunDoesNotWaitForARevokedSite_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.join("{from: [ADA], programs: any, leaves: {samples: 50}}", "a", "b")
	write(t, filepath.Join(m.dir, "own", "run.yaml"), privateSitesConfig)
	run := m.must("ada", "submit", "own/run.yaml", "--quiet", "--set", "clients.count=2",
		"--set", fmt.Sprintf("problem.command=[slowly-private, %q]", t.TempDir()))
	hanging := "b" // the site that is ready first gets client 0
	if strings.Contains(m.shows(run, "has used its privacy budget"), "b has used") {
		hanging = "a"
	}
	m.must("srv1", "members", "--revoke", hanging)
	m.shows(run, "versions, stopped by budget")
}

func TestThePrivateRunsOwnerLearnsWeirsOwnReasons_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.join("{from: [ADA], programs: any, leaves: {samples: 201}}", "a")
	write(t, filepath.Join(m.dir, "own", "run.yaml"), privateSitesConfig)
	run := m.must("ada", "submit", "own/run.yaml", "--quiet", "--set", "clients.count=1")
	m.shows(run, "fewer samples than its minimum (leaves.samples)")
	folders := os.DirFS(filepath.Join(m.dir, "a"))
	if states, accounts := countFiles(folders, "client-0.state"), countFiles(folders, "client-0.budget"); states == 0 || accounts > 0 {
		t.Errorf("%d states, %d accounts", states, accounts)
	}
	run = m.must("ada", "submit", "own/run.yaml", "--quiet", "--set", "clients.count=1", "--set", "problem.command=[leaky]")
	if line := m.shows(run, "use a weir.Trainer"); strings.Contains(line, "does not disclose") {
		t.Error(line)
	}
}

func countFiles(folder fs.FS, name string) (n int) {
	fs.WalkDir(folder, ".", func(_ string, d fs.DirEntry, err error) error { //nolint:errcheck // it returns none
		if err == nil && d.Name() == name {
			n++
		}
		return nil
	})
	return n
}

// Every patient has twelve visits, and so enough rows for a category.
func TestASitesLimitsOnItsTableReachItsWorker_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t).found(1)
	m.join("{from: [ADA], logs: all, leaves: {person: patient, columns: [surname, ward, label]}}", "a")
	table := "patient,surname,ward,insurer,label\n"
	for i := range 20 * 12 {
		table += fmt.Sprintf("SECRETid%d,SECRET%[1]d,ward%d,SECRETinsurer%[3]d,%[3]d\n", i/12, i%3, i%2)
	}
	write(t, filepath.Join(m.dir, "a", remote.SiteFolder, "data", "train.csv"), table)
	write(t, filepath.Join(m.dir, "own", "run.yaml"),
		"problem: {dataset: 'own:train.csv', categories: columns}\nclients: {count: 1}\nstop: {versions: 2}")
	run := m.must("ada", "submit", "own/run.yaml", "--quiet")
	m.shows(run, " done ")
	seen := map[string]string{"fetch": m.must("ada", "fetch", run, "--out", fetchedFolder(run))}
	m.addStoredFiles(seen, run)
	if places := findText(seen, "SECRET"); places != nil || findText(seen, "ward_ward2") == nil {
		t.Errorf("the wards are in %v, and single patients' cells in %v", findText(seen, "ward_ward2"), places)
	}
}
