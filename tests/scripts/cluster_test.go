package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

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

// TestClusterDryRun_Long expects every command that would run, as a person would read it. What the hosts
// file says is one word on the machine, whatever is in it: the shell there must see no command in
// it.
func TestClusterDryRun_Long(t *testing.T) {
	suite.Long(t)
	b := newBash(t, scriptsDir+"cluster", "WEIR=/opt/weir", pathWithWeir(t))
	hosts, err := os.ReadFile("testdata/hosts")
	if err != nil {
		t.Fatal(err)
	}
	b.write(t, "hosts", string(hosts))
	b.write(t, "cluster.yaml", local)
	b.write(t, "my config.yaml",
		"name: x # as in readme.txt\nclients: {count: 4}\nstop: {versions: 1}\n"+
			"problem: {kind: program, command: [python, train.py], args: {file: \"parts/a.json\"}}\n")
	b.write(t, ".gitignore", "parts\n*.txt\n")
	for _, name := range []string{
		"train.py", "my lib/net.py", "parts/a.json", "parts/b.json", "readme.txt", ".env", "keys/authority/ca.key",
		"old keys/worker-2/nats.seed", "old keys/worker-2/identity.json", "result/versions.csv", "result/model.safetensors",
	} {
		b.write(t, name, "")
	}
	for _, id := range []string{"node-1", "worker-1", "worker-2"} {
		b.write(t, "keys/"+id+"/nats.seed", "secret")
	}
	var got strings.Builder
	for _, args := range [][]string{
		{"start", "--config", "my config.yaml"}, {"status"}, {"wait"}, {"watch"}, {"stop"}, {"collect", "--out", "what came"},
	} {
		got.WriteString("# " + strings.Join(args, " ") + "\n")
		out := b.run(t, append([]string{"--dry-run"}, args...)...)
		got.WriteString(strings.NewReplacer(b.dir, "/project", binary(t), "weir").Replace(out) + "\n")
	}
	const golden = "testdata/cluster.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Errorf("got\n%s\nwant\n%s", got.String(), want)
	}
	if regexp.MustCompile(`tar -C keys .*(worker-2.* ada@h1|node-1.* h2) `).MatchString(got.String()) {
		t.Error("a machine gets keys that are not its own")
	}
	if !strings.Contains(got.String(), "-chf - ./.gitignore ./hosts './my lib/net.py' ./parts/a.json ./train.py |") {
		t.Error("the machines get other files than the program's and those that the config names")
	}
	if _, err := os.Stat(filepath.Join(b.dir, "what came")); err == nil {
		t.Error("a dry run has made a folder")
	}
}

// TestClusterBuilds_Long expects the binary built where none is given, and nothing left of it.
func TestClusterBuilds_Long(t *testing.T) {
	suite.Long(t)
	temporary := t.TempDir()
	b := newBash(t, scriptsDir+"cluster", "WEIR=", "TMPDIR="+temporary, pathWithWeir(t))
	b.write(t, "hosts", "coordinator node-1 h1 --set clients.count=4\n") // the config alone does not match the cluster file
	b.write(t, "cluster.yaml", local)
	b.write(t, "run.yaml", "name: x\n")
	if got := b.run(t, "--dry-run", "start", "--config", "run.yaml", "--insecure"); !strings.Contains(got,
		"go build -trimpath -o "+temporary) {
		t.Errorf("got\n%s", got)
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestClusterRefuses(t *testing.T) {
	b := newBash(t, scriptsDir+"cluster", "WEIR=/opt/weir")
	b.write(t, "hosts", "coordinator node-1 h1\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "run.yaml", "name: x\n")
	b.write(t, "twice", "coordinator node-1 h1\nworker node-1 h1\n")
	b.write(t, "evil", "worker worker-1 -oProxyCommand=reboot\n")
	b.write(t, "role", "boss node-1 h1\n")
	b.refuse(t, "usage: scripts/cluster")
	b.refuse(t, "unknown command or option begin", "begin")
	b.refuse(t, "start needs --config and a file", "start")
	b.refuse(t, "keys: has no folder node-1", "start", "--config", "run.yaml")
	b.refuse(t, "--hosts none: there is no such file", "status", "--hosts", "none")
	b.refuse(t, "twice:2: node-1: duplicate id", "status", "--hosts", "twice")
	b.write(t, "crlf", "coordinator node-1 h1\r\n\r\nworker node-1 h1\r\n")
	b.refuse(t, "crlf:3: node-1: duplicate id", "status", "--hosts", "crlf")
	b.refuse(t, "evil:1: -oProxyCommand=reboot: must be an ssh destination", "status", "--hosts", "evil")
	b.refuse(t, "role:1: boss: must be coordinator or worker", "status", "--hosts", "role")
	b.refuse(t, "--set needs KEY=VALUE", "start", "--set", "name")
	b.refuse(t, "are options of start", "stop", "--resume")
	b.refuse(t, "--run is an option of collect", "stop", "--run", "x")
	b.refuse(t, "--dir a b: must be a path", "status", "--dir", "a b")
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
	for _, id := range []string{"node-1", "worker-1", "worker-2"} {
		if out := b.run(t, start...); !strings.Contains(out, id) {
			t.Fatalf("%s was not started:\n%s", id, out)
		}
	}
	if again := b.run(t, start...); strings.Count(again, "runs already") != 3 {
		t.Errorf("a second start says:\n%s", again)
	}
	log := filepath.Join(machines, "h2/weir/worker-2.log")
	await(t, "a round of worker-2 is committed", func() bool {
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), "committed")
	})
	if out := b.run(t, "stop"); strings.Count(out, "has ended") != 3 {
		t.Errorf("stop says:\n%s", out)
	}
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

// TestClusterStartFails_Long expects a failure, with the reason, when the processes end at once.
func TestClusterStartFails_Long(t *testing.T) {
	suite.Long(t)
	b := newBash(t, scriptsDir+"cluster", "WEIR=./weir", "MACHINES="+t.TempDir(), pathWithWeir(t))
	b.write(t, "weir", "#!/bin/sh\necho address already in use\nexit 1\n")
	b.write(t, "hosts", "coordinator node-1 h1\n")
	b.write(t, "cluster.yaml", local)
	b.write(t, "run.yaml", tinyRun)
	const want = "node-1 does not run: it has failed with exit status 1\n    address already in use\ncluster: see node-1 on h1\n"
	for _, args := range [][]string{{"start", "--config", "run.yaml", "--insecure"}, {"wait"}} {
		if out, err := b.command(args...).CombinedOutput(); err == nil || !strings.HasSuffix(string(out), want) {
			t.Errorf("%s: %v\n%s", args[0], err, out)
		}
	}
}

// A login node may have neither weir nor Go.
func TestClusterIsControlledWithoutWeir_Long(t *testing.T) {
	suite.Long(t)
	machines := t.TempDir()
	b := newBash(t, scriptsDir+"cluster", "WEIR="+binary(t), "MACHINES="+machines, pathWithWeir(t))
	b.write(t, "hosts", "coordinator node-1 h1\nworker worker-1 h1\n") // the run waits for worker-2
	b.write(t, "cluster.yaml", local)
	b.write(t, "run.yaml", tinyRun)
	bare, bin := b, t.TempDir()
	for _, name := range []string{"weir", "go"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\nexit 127\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	bare.env = slices.Concat(b.env, []string{"WEIR=", strings.Replace(pathWithWeir(t), "=", "="+bin+":", 1)})
	compareWithWeir := func(verb string) {
		want, wantErr := b.command(verb).CombinedOutput()
		if got, err := bare.command(verb).CombinedOutput(); string(got) != string(want) || (err == nil) != (wantErr == nil) {
			t.Errorf("%s: %v\n%s\nwith weir: %v\n%s", verb, err, got, wantErr, want)
		}
	}
	t.Cleanup(func() { b.command("stop").Run() }) //nolint:errcheck // it may have ended
	b.run(t, "start", "--config", "run.yaml", "--insecure")
	compareWithWeir("status")
	if out := bare.run(t, "stop"); out != "worker-1 has ended\nnode-1 has ended\n" {
		t.Errorf("stop says:\n%s", out)
	}
	compareWithWeir("status")
	compareWithWeir("wait")
	statuses, err := filepath.Glob(filepath.Join(machines, "h1/weir/runs/*/worker-1.exit"))
	if err != nil || len(statuses) != 1 {
		t.Fatalf("files with the worker's exit status: %v, %v", statuses, err)
	}
	bash{dir: filepath.Dir(statuses[0])}.write(t, "worker-1.exit", "143\n")
	compareWithWeir("status")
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
		if out := b.run(t, "wait"); strings.Count(out, "has finished") != 3 {
			t.Errorf("wait says:\n%s", out)
		}
		if out, err := b.command("status").CombinedOutput(); err == nil || strings.Count(string(out), "has finished") != 3 {
			t.Errorf("a loop on status would never end: %v\n%s", err, out)
		}
		if out := b.run(t, "collect"); !strings.Contains(out, "the run "+name+" has ended at version 5") {
			t.Errorf("collect says:\n%s", out)
		}
	}
	if out, err := b.command(start...).CombinedOutput(); err == nil || !strings.Contains(string(out), "the run first has ended") {
		t.Errorf("the first run starts again: %v\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(machines, "h2/weir/state/worker-2")); err != nil {
		t.Errorf("the release's run has not continued in its folders: %v", err)
	}
	if out, err := exec.Command(binary(t), "logs", filepath.Join(b.dir, "collected/earlier/first-1")).CombinedOutput(); err != nil ||
		!strings.Contains(string(out), "a line of the release") {
		t.Errorf("the logs of the first run: %v\n%s", err, out)
	}

	// A folder with the user's own files gets only what releases wrote there.
	b.write(t, "mine/config.yaml", "mine")
	b.run(t, "collect", "--out", "mine")
	_, err := os.Stat(filepath.Join(b.dir, "mine/state/node-1/run/summary.json"))
	if text, _ := os.ReadFile(filepath.Join(b.dir, "mine/config.yaml")); err != nil || string(text) != "mine" {
		t.Errorf("the user's file is now %q; %v", text, err)
	}
}

// newCopyingCluster returns a project whose processes fail at once, and the folder of its machine.
func newCopyingCluster(t *testing.T, clients string) (project, machine bash, start func(...string) string) {
	t.Helper()
	machines := t.TempDir()
	project = newBash(t, scriptsDir+"cluster", "WEIR=./weir", "MACHINES="+machines, pathWithWeir(t))
	project.write(t, "weir", "#!/bin/sh\nexit 1\n")
	project.write(t, "hosts", "coordinator node-1 h1\n")
	project.write(t, "cluster.yaml", local)
	project.write(t, "run.yaml", "problem: {kind: program, command: [python, train.py]}\nclients: "+clients+"\n")
	return project, bash{dir: filepath.Join(machines, "h1/weir")}, func(flags ...string) string {
		out, _ := project.command(append([]string{"start", "--config", "run.yaml", "--insecure"}, flags...)...).CombinedOutput()
		return string(out)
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

// start replaces what the config names and what it has written itself, and loses no other file.
func TestClusterKeepsAMachinesOwnFiles_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	project, machine, start := newCopyingCluster(t, "{count: 4, own_data: true}")
	for _, name := range []string{"train.py", "my lib/net.py", "edited.py", "settings.py", "data/train.csv", "sample.csv"} {
		project.write(t, name, "first")
	}
	for _, name := range []string{"train.py", "settings.py", "data/train.csv"} {
		machine.write(t, name, "own")
	}
	out := start()
	for _, want := range []string{
		"h1 keeps its own settings.py", "h1 had another train.py", "stay here (--send-tables copies them): data/train.csv sample.csv",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("start does not say %q:\n%s", want, out)
		}
	}
	machine.requireFiles(t, map[string]string{"train.py": "first", ".replaced/*/train.py": "own", "sample.csv": ""})
	machine.write(t, "edited.py", "own")
	for _, name := range []string{"train.py", "my lib/net.py", "edited.py"} {
		project.write(t, name, "second")
	}
	if out := start("--send-tables"); strings.Contains(out, "had another") {
		t.Errorf("start does not know its own files:\n%s", out)
	}
	machine.requireFiles(t, map[string]string{
		"train.py": "second", "my lib/net.py": "second", "sample.csv": "first", "edited.py": "own",
		"settings.py": "own", "data/train.csv": "own",
	})
}

// Release 0.4.0 copied the whole project, and kept no list.
func TestClusterUpdatesTheFilesOfRelease040_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	project, machine, start := newCopyingCluster(t, "{count: 4}")
	project.write(t, "train.py", "")
	project.write(t, "net.py", "second")
	machine.write(t, "net.py", "first")
	machine.write(t, "node-1.run", "runs/run")
	start()
	machine.requireFiles(t, map[string]string{"net.py": "second", ".replaced/*/net.py": "first"})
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
	if out, err := exec.Command(binary(t), "keys", "make", b.dir+"/cluster.yaml", "--out", b.dir+"/keys").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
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
	b.refuse(t, "worker-9: hosts has no such worker", "remove", "worker-9", "--config", "run.yaml")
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
	machines.requireFiles(t, map[string]string{"h1/weir/p.json": problem, "h3/weir/p.json": problem, "h3/prepared": "yes\n"})

	b.write(t, "lost", "worker worker-2 h2\n")
	b.run(t, "stop", "--hosts", "lost")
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
