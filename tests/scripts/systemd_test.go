package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"weir/internal/suite"
)

// machine boots systemd in a copy of this machine's files that vanishes, with the folder $1 on top,
// and runs /story.sh there. The host's network and processes are out of its sight.
const machine = `
set -e
mount -t tmpfs none /mnt
mkdir /mnt/{upper,work,root}
cp -r "$1"/* /mnt/upper
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
status=0
systemd-nspawn --quiet --directory=/mnt/root --private-network --register=no --keep-unit --machine=weirtest \
	--boot systemd.unit=story.service </dev/null || status=$?
cat /mnt/upper/story.log
exit $status
`

const story = `[Service]
Type=oneshot
ExecStart=/bin/bash /story.sh
StandardOutput=file:/story.log
StandardError=file:/story.log
`

// The units start nodes and workers on a machine with systemd, and again when they were killed. A
// node's folder is saved and restored as docs/cluster.md says. Those of a service leave its runs
// alone.
func TestSystemd_Long(t *testing.T) {
	suite.Long(t)
	for _, program := range []string{"unshare", "systemd-nspawn"} {
		if _, err := exec.LookPath(program); err != nil || os.Getuid() != 0 {
			t.Skipf("wants root and %s: %v", program, err)
		}
	}
	b := newBash(t, scriptsDir+"cluster")
	copied := func(from, to string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(filepath.Join(b.dir, to)), 0o755); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command("cp", from, filepath.Join(b.dir, to)).CombinedOutput(); err != nil {
			t.Fatalf("%v %s", err, out)
		}
	}
	copied(binary(t), "usr/local/bin/weir")
	copied(scriptsDir+"systemd/weir-coordinator@.service", "etc/systemd/system/weir-coordinator@.service")
	copied(scriptsDir+"systemd/weir-worker@.service", "etc/systemd/system/weir-worker@.service")
	copied(scriptsDir+"systemd/weir-serve.service", "etc/systemd/system/weir-serve.service")
	copied(scriptsDir+"systemd/weir-join.service", "etc/systemd/system/weir-join.service")
	copied("testdata/systemd.sh", "story.sh")
	b.write(t, "etc/systemd/system/story.service", story)
	b.write(t, "etc/weir/run.yaml",
		"problem: {kind: none, dim: 1000}\nclients: {count: 4, speed: {kind: fixed, median: 200ms}}\nstop: {time: 1h}\n")
	b.write(t, "etc/weir/cluster.yaml", `nodes:
  - {id: node-1, host: 127.0.0.1}
  - {id: node-2, host: 127.0.0.2}
  - {id: node-3, host: 127.0.0.3}
workers: [{id: worker-1, clients: 0-3}]
`)
	if out, err := exec.Command(binary(t), "keys", "make", b.dir+"/etc/weir/cluster.yaml",
		"--out", b.dir+"/etc/weir/keys").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if out, err := exec.Command("unshare", "--mount", "--fork", "--kill-child", "bash", "-c", machine, "bash",
		b.dir).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
