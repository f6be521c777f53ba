package keys

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"weir/config"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A renewed node keeps its old keys if a later folder cannot be created.
func TestAFailedAddChangesNothing(t *testing.T) {
	c := twoNodes(t)
	dir := made(t, c)
	before, files := load(t, filepath.Join(dir, "node-1")), tree(t, dir)
	must(t, os.Mkdir(filepath.Join(dir, "worker-2"), 0o700))
	c.Workers = append(c.Workers, config.Worker{ID: "worker-2", Clients: ids(t, "5")})
	if _, err := Add(dir, c, life, []string{"node-1"}); err == nil {
		t.Fatal("a folder of somebody else was replaced")
	}
	if after := load(t, filepath.Join(dir, "node-1")); after.Key != before.Key || !slices.Equal(tree(t, dir), files) {
		t.Errorf("node-1 has other keys, or the files have changed to %q", tree(t, dir))
	}
}

// Whichever list an Add fails to write, every node has usable keys. The next Add completes the
// change, without being told what to renew, and lists all that must be copied.
func TestAnInterruptedAddIsCompleted(t *testing.T) {
	for _, blocked := range []string{"node-1", authorityFolder} {
		t.Run(blocked, func(t *testing.T) {
			c := twoNodes(t)
			dir := made(t, c)
			before := load(t, filepath.Join(dir, "node-2"))
			obstacle := filepath.Join(dir, blocked, usersFile+".new")
			must(t, os.Mkdir(obstacle, 0o700))
			c.Workers = []config.Worker{{ID: "worker-2", Clients: ids(t, "0-4")}}
			if _, err := Add(dir, c, life, []string{"node-2"}); err == nil {
				t.Fatal("the list was written")
			}
			load(t, filepath.Join(dir, "node-1"))
			load(t, filepath.Join(dir, "node-2"))
			if _, err := List(dir); err == nil {
				t.Error("List shows an incomplete change")
			}
			must(t, os.Remove(obstacle))

			c.Workers = append(c.Workers, config.Worker{ID: "worker-3", Clients: ids(t, "5")})
			changes, err := Add(dir, c, life, nil)
			must(t, err)
			var got []string
			for _, m := range changes {
				got = append(got, m.Name)
				if m.Changed != (m.Name == "node-1") || m.Removed != (m.Name == "worker-1") || m.Folder != filepath.Join(dir, m.Name) {
					t.Errorf("%+v", m)
				}
			}
			if slices.Sort(got); !slices.Equal(got, []string{"node-1", "node-2", "worker-1", "worker-2", "worker-3"}) {
				t.Errorf("the changes are to %q", got)
			}
			if users := load(t, filepath.Join(dir, "node-1")).Users; users.VerifyNode(shows(before)) == nil {
				t.Error("node-1 accepts the old certificate of node-2")
			}
			checkListsMatchFolders(t, dir)
		})
	}
}

// A process that is killed between two renames leaves a node's old folder moved aside, and its new
// folder staged.
func TestAddInstallsAStagedFolder(t *testing.T) {
	c := twoNodes(t)
	dir := made(t, c)
	before := load(t, filepath.Join(dir, "node-1"))
	m, err := openIssuer(dir, life)
	must(t, err)
	must(t, m.stageUpdate(clusterUsers(c), []string{"node-1"}))
	must(t, os.Mkdir(filepath.Join(dir, pendingFolder, "old"), 0o700))
	must(t, os.Rename(filepath.Join(dir, "node-1"), filepath.Join(dir, pendingFolder, "old", "node-1")))
	changes, err := Add(dir, c, life, nil)
	if err != nil || len(changes) != 2 || load(t, filepath.Join(dir, "node-1")).Key == before.Key {
		t.Errorf("node-1 was not renewed: %+v, %v", changes, err)
	}
	checkListsMatchFolders(t, dir)
}

// checkListsMatchFolders checks that the authority and both nodes list the key in every user's
// folder, and that no staged secret is left.
func checkListsMatchFolders(t *testing.T, dir string) {
	t.Helper()
	all, err := List(dir)
	must(t, err)
	for _, node := range []string{"node-1", "node-2"} {
		users := load(t, filepath.Join(dir, node)).Users.All()
		for i, u := range all {
			if key := load(t, u.Folder).Key; len(users) != len(all) || u.Key != key || users[i].Key != key {
				t.Fatalf("the authority or %s lists another key for %s", node, u.Name)
			}
		}
	}
	if hidden, _ := filepath.Glob(filepath.Join(dir, ".*")); hidden != nil {
		t.Errorf("%q is left", hidden)
	}
}
