package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/config"
	"weir/internal/suite"
)

const local = `nodes:
  - {id: node-1, host: 127.0.0.1, raft: 17001, nats: 14222, routes: 16222, http: 18080}
workers:
  - {id: worker-1, clients: 0-1}
  - {id: worker-2, clients: 2-3}
`

const tinyRun = "problem: {kind: none, dim: 10}\nclients: {count: 4}\nstop: {versions: 5}\n"

// pathWithWeir returns a PATH with weir, and with an ssh and an scp for which machines are folders.
func pathWithWeir(t *testing.T) string {
	t.Helper()
	bin, err := filepath.Abs("testdata/bin")
	if err != nil {
		t.Fatal(err)
	}
	return "PATH=" + bin + ":" + filepath.Dir(binary(t)) + ":" + os.Getenv("PATH")
}

func TestClusterDryRunPrintsTheCommandsOfWeir(t *testing.T) {
	b := newBash(t, scriptsDir+"cluster", "WEIR=weir")
	const write = "weir launch ssh a.yaml --hostfile=hosts --cluster=cluster.yaml --dir=weir --out=launches/hosts-weir "
	for args, want := range map[string]string{
		"start --config a.yaml --insecure": write + "--insecure\nweir launch start launches/hosts-weir",
		"start --config a.yaml --resume --set name=b --set stop.time=1h": write + "--set=name=b --set=stop.time=1h\n" +
			"weir launch update launches/hosts-weir --set=stop.time=1h",
		"status --hosts lab/all --dir second": "weir launch status launches/lab-all-second --processes",
		"remove w --config a.yaml --force":    "weir launch scale launches/hosts-weir --remove=w --force",
		"collect --run first":                 "weir launch fetch launches/hosts-weir --out=collected --run=first",
	} {
		if got := b.run(t, strings.Fields("--dry-run "+args)...); got != want+"\n" {
			t.Errorf("%s: got\n%swant\n%s", args, got, want)
		}
	}
	b.env = append(b.env, "WEIR=", "PATH=/usr/bin:/bin")
	if got := b.run(t, "--dry-run", "stop"); !strings.Contains(got, " build -trimpath -o ") {
		t.Errorf("without weir, the script runs\n%s", got)
	}
}

// cli/testdata/launch.txtar has what weir itself refuses.
func TestClusterRefuses(t *testing.T) {
	b := newBash(t, scriptsDir+"cluster", "WEIR=/opt/weir")
	b.refuse(t, "usage: scripts/cluster")
	b.refuse(t, "unknown command or option in: begin", "begin")
	b.refuse(t, "unknown command or option in: add", "add")
	b.refuse(t, "start needs --config and a file", "start")
	b.refuse(t, "--set needs a value", "start", "--set")
	b.refuse(t, "--resume is an option of start", "stop", "--resume")
	b.refuse(t, "there is no launches/hosts-weir: start makes it", "status")
	if help := b.run(t, "--help"); !strings.Contains(help, "Example: the file hosts") {
		t.Error("--help shows no example")
	}
}

// TestCluster_Full runs the script against machines that are folders: testdata/bin has an ssh and an scp
// that know no others. For each change, launchlab/contract.py starts and stops processes over a real sshd.
func TestCluster_Full(t *testing.T) {
	suite.Full(t)
	machines := t.TempDir()
	bin, err := filepath.Abs("testdata/bin")
	if err != nil {
		t.Fatal(err)
	}
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines, "PATH="+bin+":"+os.Getenv("PATH"))
	b.write(t, "hosts", "coordinator node-1 h1\nworker worker-1 h1\nworker worker-2 h2 --log-level debug\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "second.yaml",
		"problem: {kind: quadratic, file: data/problem.json}\nclients: {count: 4}\naggregate: {kind: fedavg}\nstop: {versions: 1000000}\n")
	b.write(t, "data/problem.json", `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": [[1], [2], [3], [4]], "theta0": [0]}`)
	t.Cleanup(func() { b.command("stop").Run() }) //nolint:errcheck // it may have ended
	start := []string{"start", "--config", "second.yaml", "--insecure"}
	b.run(t, start...)
	first := b.run(t, "status")
	b.run(t, start...)
	if again := b.run(t, "status"); again != first {
		t.Errorf("a second start has changed the processes from\n%sto\n%s", first, again)
	}
	b.refuse(t, "second still runs", append(start, "--set", "name=third")...)
	b.refuse(t, "node-1 still runs in runs/second", append(start, "--set", "name=third", "--hosts", "./hosts")...)
	log := filepath.Join(machines, "h2/weir/worker-2.log")
	await(t, "a round of worker-2 is committed", func() bool {
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), "committed")
	})
	b.run(t, "stop")
	if out, err := b.command("status").CombinedOutput(); err == nil || strings.Count(string(out), "does not run") != 3 {
		t.Errorf("status: %v\n%s", err, out)
	}
	b.run(t, "collect")
	for _, name := range []string{"node-1.log", "worker-1.log", "worker-2.log", "state/node-1/run/config.yaml"} {
		if _, err := os.Stat(filepath.Join(b.dir, "collected", name)); err != nil {
			t.Error(err)
		}
	}
	if text, _ := os.ReadFile(filepath.Join(b.dir, "collected/worker-1.log")); !strings.Contains(string(text), "joined") ||
		strings.Contains(string(text), "committed") {
		t.Errorf("a log that lacks its start, or has a line for each update:\n%.1000s", text)
	}
	if text, _ := os.ReadFile(filepath.Join(b.dir, "collected/state/node-1/run/config.yaml")); !strings.Contains(string(text),
		"name: second\n") {
		t.Errorf("the run has another name than here:\n%s", text)
	}
}

// TestClusterStartFails_Long expects a failure, with the reason, when the processes end at once. The shell on the
// machine must see no command in what the host file says.
func TestClusterStartFails_Long(t *testing.T) {
	suite.Long(t)
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+t.TempDir(), pathWithWeir(t))
	b.write(t, "hosts", "coordinator node-1 h1 --wrong;true\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "run.yaml", tinyRun)
	want := regexp.MustCompile(`node-1 does not run: it has failed with exit status 2\n.*--wrong;true`)
	for _, args := range [][]string{{"start", "--config", "run.yaml", "--insecure"}, {"status"}, {"wait"}} {
		if out, err := b.command(args...).CombinedOutput(); err == nil || !want.Match(out) {
			t.Errorf("%s: %v\n%s", args[0], err, out)
		}
	}
}

func TestClusterResumesNoRunThatTheMachinesLack(t *testing.T) {
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+t.TempDir(), pathWithWeir(t))
	b.write(t, "hosts", "coordinator node-1 h1\nworker worker-1 h1\nworker worker-2 h2\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "first.yaml", tinyRun)
	b.refuse(t, "the machines have no run first in the folder weir: weir launch start launches/hosts-weir begins it",
		"start", "--config", "first.yaml", "--insecure", "--resume")
}

// TestClusterRunsTwice_Long begins in the folders of a release, which had one state folder for each process.
func TestClusterRunsTwice_Long(t *testing.T) {
	suite.Long(t)
	machines := t.TempDir()
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines, pathWithWeir(t))
	b.write(t, "hosts", "coordinator node-1 h1\nworker worker-1 h1\nworker worker-2 h2\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "first.yaml", tinyRun)
	bash{dir: machines}.write(t, "h1/weir/state/node-1/run/config.yaml", "name: first\n")
	bash{dir: machines}.write(t, "h1/weir/node-1.log", "a line of the release\n")
	t.Cleanup(func() { b.command("stop").Run() }) //nolint:errcheck // it may have ended
	start := []string{"start", "--config", "first.yaml", "--insecure"}
	for _, name := range []string{"first", "second"} {
		b.run(t, append(start, "--set", "name="+name)...)
		b.run(t, "wait")
		if out, err := b.command("status").CombinedOutput(); err == nil || strings.Count(string(out), "has finished") != 3 {
			t.Errorf("a loop on status would never end: %v\n%s", err, out)
		}
		if out := b.run(t, "collect"); !strings.Contains(out, "the run "+name+" has ended at version 5") {
			t.Errorf("collect says:\n%s", out)
		}
	}
	b.refuse(t, "the run first has ended", start...)
	extend := append(start, "--resume", "--set", "stop.versions=8")
	b.refuse(t, "seed: 2 here, 1 in the run", append(extend, "--set", "seed=2")...)
	failed, _ := b.command(append(extend, "--setup", "exit 1")...).CombinedOutput()
	if out, err := b.command("wait").CombinedOutput(); err == nil || !strings.Contains(string(out), "keeps the run that has ended at version 5") {
		t.Errorf("after a failed extension, wait says:\n%s%s", failed, out)
	}
	b.run(t, append(extend, "--setup", "true")...)
	if out := b.run(t, "wait"); !strings.Contains(out, "the run first has ended at version 8") {
		t.Errorf("wait says:\n%s", out)
	}
	if out := b.run(t, "collect", "--run", "second", "--out", "again"); !strings.Contains(out, "the run second has ended at version 5") {
		t.Errorf("collect --run says:\n%s", out)
	}
	if _, err := os.Stat(filepath.Join(machines, "h2/weir/state/worker-2")); err != nil {
		t.Errorf("the release's run has not continued in its folders: %v", err)
	}
	if out, err := exec.Command(binary(t), "logs", filepath.Join(b.dir, "collected/earlier/first-1")).CombinedOutput(); err != nil ||
		!strings.Contains(string(out), "a line of the release") {
		t.Errorf("the logs of the first run: %v\n%s", err, out)
	}

	// A folder with the user's own files gets only the logs and the nodes' records.
	b.write(t, "mine/config.yaml", "mine")
	b.run(t, "collect", "--out", "mine")
	_, err := os.Stat(filepath.Join(b.dir, "mine/state/node-1/run/summary.json"))
	if text, _ := os.ReadFile(filepath.Join(b.dir, "mine/config.yaml")); err != nil || string(text) != "mine" {
		t.Errorf("the user's file is now %q; %v", text, err)
	}
}

func (b bash) requireFiles(t *testing.T, want map[string]string) {
	t.Helper()
	for pattern, text := range want {
		var got []byte
		if found, _ := filepath.Glob(filepath.Join(b.dir, pattern)); found != nil {
			got, _ = os.ReadFile(found[0])
		}
		if string(got) != text {
			t.Errorf("%s is %q, want %q", pattern, got, text)
		}
	}
}

// A process that is started by hand in the machine's folder has the same run. Up to release 0.9.0, all were started so.
func TestClusterAgreesWithProcessesWithoutALaunch_Long(t *testing.T) {
	suite.Long(t)
	machines := t.TempDir()
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines, pathWithWeir(t))
	machine := bash{dir: machines + "/h1/weir"}
	for _, folder := range []bash{b, machine} {
		folder.write(t, "cluster.yaml", local)
		folder.write(t, "run.yaml", "problem: {kind: program, command: [sh, train.sh]}\nclients: {count: 4}\n")
		folder.write(t, "train.sh", "")
	}
	b.write(t, "hosts", "coordinator node-1 h1\n")
	b.run(t, "start", "--config", "run.yaml", "--insecure")
	b.run(t, "stop")
	launched, err := config.LoadRun(machine.dir+"/runs/run/project/config.yaml", nil)
	byHand, byHandErr := config.Load(machine.dir+"/run.yaml", nil)
	if err != nil || byHandErr != nil || launched.Digest() != byHand.Digest() {
		t.Errorf("these are two runs: %v, %v, %v", config.Differences(byHand.Shared(), launched.Shared()), err, byHandErr)
	}
}

// A machine gets the project and its own keys. The project sees that machine's own files, and replaces none.
func TestClusterKeepsAMachinesOwnFiles_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	machines := t.TempDir()
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines, pathWithWeir(t))
	machine := bash{dir: machines + "/h1/weir"}
	b.write(t, "hosts", "coordinator node-1 h1 --fails-at-once\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "run.yaml", "problem: {kind: program, command: [python, train.py]}\nclients: {count: 4, own_data: true}\n")
	bash{binary(t), b.dir, b.env}.run(t, "keys", "make", "cluster.yaml")
	start := func(flags ...string) {
		out, _ := b.command(append([]string{"start", "--config", "run.yaml"}, flags...)...).CombinedOutput()
		if !strings.Contains(string(out), "--fails-at-once") { // on a busy machine, the node may fail after start has returned
			out, _ = b.command("wait").CombinedOutput()
		}
		if !strings.Contains(string(out), "--fails-at-once") {
			t.Fatalf("the node's failure is not named:\n%s", out)
		}
	}
	for _, name := range []string{"train.py", "my lib/net.py", "data/train.csv", "sample.csv"} {
		b.write(t, name, "first")
	}
	own := map[string]string{"train.py": "own", "my lib/site.py": "own", "data/train.csv": "own"}
	for name, text := range own {
		machine.write(t, name, text)
	}
	project := bash{dir: machine.dir + "/runs/run/project/files"}
	start()
	project.requireFiles(t, map[string]string{
		"train.py": "first", "my lib/site.py": "own", "data/train.csv": "own", "sample.csv": "",
		"keys/*/nats.seed": "", "keys/*/ca.key": "",
	})
	b.write(t, "train.py", "second")
	start("--send-tables")
	project.requireFiles(t, map[string]string{
		"train.py": "second", "my lib/site.py": "own", "data/train.csv": "first", "sample.csv": "first",
	})
	machine.requireFiles(t, own)
	if keys, _ := filepath.Glob(machine.dir + "/keys/*"); len(keys) != 1 {
		t.Errorf("the machine has the keys %v", keys)
	}
	bash{binary(t), b.dir, b.env}.run(t, "launch", "delete", "--force", "launches/hosts-weir")
	project.requireFiles(t, map[string]string{"train.py": ""})
	machine.requireFiles(t, own)
}

// Workers come and go with one command each, and their clients keep their error feedback.
func TestClusterAddsAndRemovesWorkers_Full(t *testing.T) {
	suite.Full(t)
	machines := t.TempDir()
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines, pathWithWeir(t))
	b.write(t, "run.yaml", "problem: {kind: none, dim: 10}\nclients: {count: 4, concurrency: 4, speed: {kind: fixed, median: 100ms}}\n"+
		"aggregate: {kind: fedavg}\ncompress: {kind: topk, k: 2}\nstop: {versions: 100000}\n")
	b.write(t, "hosts", "coordinator node-1 h1\nworker worker-1 h1 --emulate\nworker worker-2 h2 --emulate --log-level debug\n")
	b.write(t, "cluster.yaml", local)
	bash{binary(t), b.dir, b.env}.run(t, "keys", "make", "cluster.yaml")
	t.Cleanup(func() { b.command("stop").Run() }) //nolint:errcheck // it may have ended
	awaitRounds := func(log string, since int) int {
		var text []byte
		await(t, log+" has a committed round", func() bool {
			text, _ = os.ReadFile(filepath.Join(machines, log))
			return strings.Contains(string(text[min(since, len(text)):]), "committed")
		})
		if strings.Contains(string(text), "empty feedback memory") {
			t.Fatalf("a client has lost its state:\n%s", text)
		}
		return len(text)
	}
	b.run(t, "start", "--config", "run.yaml")
	awaitRounds("h2/weir/worker-2.log", 0)
	b.refuse(t, "hosts has no such worker", "remove", "worker-9", "--config", "run.yaml")
	b.run(t, "add", "h3", "--config", "run.yaml")
	awaitRounds("h3/weir/worker-3.log", 0)
	b.run(t, "remove", "worker-1", "--config", "run.yaml")
	awaitRounds("h3/weir/worker-3.log", awaitRounds("h3/weir/worker-3.log", 0))
	if out := b.run(t, "status"); strings.Contains(out, "worker-1") || strings.Count(out, "runs, process") != 3 {
		t.Errorf("status:\n%s", out)
	}
}

// A resize sends the run's own project, and one that is refused stops nobody.
func TestClusterResizeHarmsNoRun_Full(t *testing.T) {
	suite.Full(t)
	machines := bash{dir: t.TempDir()}
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines.dir, pathWithWeir(t))
	const problem = `{"A": [[[1]], [[1]], [[1]], [[1]]], "c": [[1], [2], [3], [4]], "theta0": [0]}`
	b.write(t, "p.json", problem)
	b.write(t, "run.yaml", "problem: {kind: quadratic, file: p.json}\nclients: {count: 4, speed: {kind: fixed, median: 200ms}}\n")
	b.write(t, "hosts", "coordinator node-1 h1\nworker worker-1 h1 --emulate\nworker worker-2 h2 --emulate\n")
	b.write(t, "cluster.yaml", local)
	t.Cleanup(func() { b.command("stop").Run() }) //nolint:errcheck // it may have ended
	with := func(args ...string) []string { return append(args, "--config", "run.yaml", "--insecure") }
	if out := b.run(t, with("start", "--set", "stop.versions=100000", "--setup", "echo yes >prepared")...); !strings.Contains(out,
		"policy: ") {
		t.Errorf("start does not describe the run:\n%s", out)
	}
	b.write(t, "p.json", strings.Replace(problem, "4", "5", 1))
	b.run(t, with("add", "h3")...)
	b.run(t, with("start")...)
	const sent = "/weir/runs/run/project/files/p.json"
	machines.requireFiles(t, map[string]string{"h1" + sent: problem, "h3" + sent: problem, "h3/prepared": "yes\n"})

	if out, err := exec.Command("sh", "-c", `kill -9 "$(cat "$0")"`, machines.dir+"/h2/weir/worker-2.pid").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	await(t, "worker-2 has ended", func() bool { return b.command("status").Run() != nil })
	if err := os.RemoveAll(filepath.Join(machines.dir, "h2")); err != nil {
		t.Fatal(err)
	}
	machines.write(t, "h2", "") // ssh cannot enter a file
	before, _ := b.command("status").Output()
	out, err := b.command(with("remove", "worker-2")...).CombinedOutput()
	if after, _ := b.command("status").Output(); err == nil || !strings.Contains(string(out), "--force") ||
		string(after) != string(before) {
		t.Errorf("remove: %v\n%s\nbefore:\n%s\nafter:\n%s", err, out, before, after)
	}
	b.run(t, with("remove", "worker-2", "--force")...)
	if out := b.run(t, "status"); strings.Count(out, "runs, process") != 3 {
		t.Errorf("status:\n%s", out)
	}
}
