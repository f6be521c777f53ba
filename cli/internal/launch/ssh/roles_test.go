package ssh

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/cli/internal/launch"
)

func TestHostFilesWithRoles(t *testing.T) {
	for text, want := range map[string]string{
		"# lab\r\ncoordinator n a@h1\r\n\r\nworker w h2 --data /d # new": "[{coordinator n a@h1 []} {worker w h2 [--data /d]}]",
		"coordinator n h1\r\n\r\nworker n h1":                            "line 3: n: duplicate id",
		"worker w -oProxyCommand=reboot":                                 "must be an ssh destination",
		"worker w;reboot h1":                                             "an id of letters",
		"worker w":                                                       "must have a role, an id",
		"boss n h1":                                                      "must be coordinator or worker",
		"# nothing":                                                      "names no process",
	} {
		if roles, err := parseRoles(text); !strings.Contains(fmt.Sprint(roles, err), want) {
			t.Errorf("%q: got %v, %v, want %s", text, roles, err, want)
		}
	}
}

func TestAResizeKeepsTheRestOfTheUsersFiles(t *testing.T) {
	dir := t.TempDir()
	roles := &launch.Roles{HostFile: filepath.Join(dir, "hosts"), ClusterFile: filepath.Join(dir, "cluster.yaml")}
	for path, text := range map[string]string{
		roles.HostFile: "# mine\nworker a h1\nworker b   h2 --emulate # slow\n",
		roles.ClusterFile: "nodes: [{id: n, host: 127.0.0.1}] # mine\n" +
			"workers: [{id: a, clients: 0-1}, {id: b, clients: 2-3}, {id: worker-2, clients: 4-9}]\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	b := &backend{layout: layout{&launch.Launch{Dir: dir, Spec: launch.Spec{Roles: roles}}}}
	if err := b.reloadRoles(); err != nil {
		t.Fatal(err)
	}
	resized, _, err := b.planMachines(launch.Resize{Add: []string{"h3"}, Remove: []string{"a"}})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(l *launch.Launch, wants ...string) {
		t.Helper()
		err := layout{l}.writeRoles()
		hosts, _ := os.ReadFile(roles.HostFile)
		cluster, _ := os.ReadFile(roles.ClusterFile)
		for _, want := range wants {
			if err != nil || !strings.Contains(string(hosts)+string(cluster), want) {
				t.Errorf("no %q in\n%s%s%v", want, hosts, cluster, err)
			}
		}
	}
	expect(resized, "# mine\nworker b   h2 --emulate # slow\nworker worker-3 h3 --emulate\nnodes:", "}] # mine",
		`{id: worker-3, clients: "0-1"}`, `{id: worker-2, clients: "4-9"}`)
	expect(b.Launch, "# slow\nworker a h1\nnodes:", `{id: a, clients: "0-1"}`) // as after a failure
}
