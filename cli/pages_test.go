package cli

import (
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/internal/suite"
)

type (
	other struct{ command, by, there string }
	form  struct{ page, command, runs string }
)

// others are the documented commands that TestPages leaves to another test, script or step of
// .ci/run, and what is different there.
var others = []other{
	{testCommands, "TestDocumentedTestsExist", "which checks their names; the steps of .ci/run run the tests"},
	{`podman build .*|python scripts/flower/.*`, "TestDownloads_Full", "in the full tier"},
	{`weir \w+ examples/gpt-shakespeare/(sites|overlap|sparseloco-sweep)\.yaml.*`, "TestLanguageModelCommands_Full", "in the full tier"},
	{`pip install .*|pytest`, "step python", "the packages are kept"},
	{`weir bench trainer .*`, "test_rounds_of_torch_trainers", "in the full tier, with a small model"},
	{`(sudo -u weir )?weir data get .*`, "TestScripts", "without a network"},
	{`weir sim own\.yaml .*npz:own.npz .*`, "test_page", "with the page's Python"},
	{`python scripts/finetunebench/.*`, "step lint", "which lints and type-checks it: the comparison takes six minutes"},
	{`python scripts/(methodbench/\w+|labnet/thinlinks)\.py .*`, "step lint", "which lints and type-checks them: each takes many minutes"},
	{`weir \w+ examples/thin-links/.*`, "test_export_is_the_measured_model", "in the full tier, for one version"},
	{`weir launch slurm train-thin-links\.yaml`, "TestScripts", "with a built-in model"},
	{
		`weir launch \w+ train-thin-links\.yaml .*|weir (launch start|launch status|top|logs) launches/train|kubectl .* hub .*`,
		"follow_page", "of tests/launch/manual.py, in the full tier",
	},
	{
		`weir launch ssh (train|quickstart)\.yaml .*|.* launches/quickstart|weir run --hosts .*`,
		"follow_readme", "of tests/launch/manual.py, in the full tier",
	},
	{`weir run .* python (\w+_loop|with_\w+)\.py`, "test_a_script_runs_alone_and_with_weir", "in the full tier, with fewer steps"},
	{`weir run --ddp --simulate .*`, "test_a_simulation_compares_local_steps_on_a_thin_link_with_ddp", "with a thinner link"},
	{
		`weir run --ddp --hosts .*|weir launch start launches/train-1 --wait`,
		"test_a_failed_job_resumes_from_the_files_of_rank_0", "on two machines that are folders",
	},
	{`hf download .*`, "test_a_downloaded_model_reaches_machines_without_internet", "in the full tier"},
	{`weir run --simulate .*`, "test_the_starter_runs_on_simulated_machines", "with two machines"},
	{`weir sim sites\.yaml`, "test_multi_gpu_page", "in the full tier"},
	{`sbatch .*`, "test_two_requeues_change_nothing", "in the full tier, without GPUs"},
	{`(sudo |systemctl |tar .* /var/lib/weir/).*`, "tests/scripts/testdata/systemd.sh", "on a machine of its own"},
	{`.*kubectl .*|weir launch .*`, "tests/scripts/testdata/kubernetes.sh", "in the step kubernetes, with smaller configs"},
	{`python data\.py .*|weir sim cifar10\.yaml|python plain\.py .*`, "test_same_model_as_plain_torch", "with random images"},
	{`weir sweep personal\.yaml .*`, "test_personal_models_are_ahead", "in the full tier, with fewer images"},
	{`.*pip download .*|weir sim examples/lora/.*`, "test_only_adapters_travel", "in the full tier; the packages are kept"},
	{`python -c 'import weir; .*`, "test_mlflow", "in the full tier, which reads what was exported"},
	{`python -m weir\.devices .*|weir sim .*=phones\.yaml`, "test_a_run_on_the_devices", "with two devices"},
}

// forms are the commands that run in another form: they end sooner, or while the page continues.
var forms = []form{
	{"README", `go run \./cmd/weir (.*)`, `go install ./cmd/weir; weir $1`},
	{"README", `weir sweep quickstart .*`, `$0 --seeds 1 --set stop.time=5s`},
	{"README", `weir sim (few-sites|thin-links)`, `$0 --set stop.versions=2`},
	{"README", `weir up pipeline`, `$0 --set stop.versions=10`},
	{"", `go build -o weir .*`, `go build -o "$$PWD/weir" ./cmd/weir`},
	{"", `(\./weir bench trainer) .*`, `$1 --no-torch --n 1000000`},
	{"results", `(go run \./scripts/policybench .*)-envs 7600-\d+(.*)`, `$1-envs 7600-7600$2 -out "$$PWD/runs.jsonl"`},
	{"", `weir sweep configs/experiments/selection\.yaml .*`, `$0 --seeds 1 --set 'problem.model={kind: logistic}'`},
	{"", `weir sweep configs/experiments/.*`, `$0 --seeds 1 --set stop.versions=2`},
	{"results", `weir sweep pipeline.*`, `$0 --seeds 1 --set stop.versions=2`},
	{"papers", `weir sweep .*`, `$0 --seeds 1 --set stop.versions=2`},
	{"python", `weir (sim|up) train\.yaml`, `$0 --set stop.versions=2`},
	{"python", `python (tests/host\.py .*)`, `python "$$REPOSITORY"/python/$1`},
	{"docs/thin-links", `weir (sim|up) .*`, `$0 --set stop.versions=2 --set problem.processes=1`},
	{"train-pytorch", `weir sim .*`, `$0 --set stop.versions=2 --set problem.processes=1`},
	// Importing transformers takes most of this page's time, so one process trains and loads.
	{
		"hugging-face", `weir sim (\S+) --out (\S+)`,
		`python -c 'import finetune, weir; weir.simulate(finetune.FineTune, "$1", out="$2", set={"stop.versions": 2}); import load'`,
	},
	{"hugging-face", `python load\.py`, `test -s tuned/export/adapter_model.safetensors`},
	{"examples", `weir (sim|up) .*/diloco.yaml`, `$0 --set stop.versions=1 --set local.steps=1`},
	{"examples", `python examples/gymnasium/compare\.py.*`, `$0 --seeds 1 --methods adam-async`},
	{"examples", `weir (sim|up) .*`, `$0 --set stop.versions=2`},
	{"examples", `(weir sweep .*) --seeds \d+`, `$1 --seeds 1 --set stop.versions=2`},
	{"examples", `python examples/gpt-shakespeare/single\.py`, `sed -i 's/== 800/== 1/; s/2001/2/' examples/gpt-shakespeare/single.py; $0`},
	{"", `.* ~/datasets`, `(HOME=$$PWD; $0)`},
	{"own-method", `weir sweep .*`, `$0 --seeds 1 --set stop.time=2s`},
	{"predict", `weir up .*`, `$0 --set stop.time=5s`},
	{"predict", `weir predict .*`, `$0 --seeds 1 --set stop.time=10s`},
	{"predict", `(weir tune configs/lab/.*)=0\.8 (.*)=30s (.*)`, `$1=0.3 $2=3s $3`},
	{"predict", `go run ./scripts/validate .*`, `go build -o "$$PWD/validate" ./scripts/validate
sed 's/^clients: {/&count: 4, /' configs/lab/train.yaml >four.yaml
echo 'regions: [{nodes: 1, workers: 1, clients: 4}]' >small.yaml
./validate --config four.yaml --seeds 1 --time 2s --target test_accuracy=0.1 small.yaml`},

	{"cluster", `weir up .*`, `$0 & until weir status runs/quickstart-1; do sleep .1; done`},
	{"cluster", `weir logs .*`, `$0 &`},
	{"cluster", `weir stop .*`, `$0; wait`},
	{
		"cluster", `scripts/cluster --dry-run .*`,
		`export WEIR=$$(type -P weir); sed -i 's/^stop: .*/stop: {time: 1h}/' configs/quickstart.yaml; sed '1i name: quickstart' configs/quickstart.yaml >run.yaml; sed -i '/^worker/s/$$/ --emulate/' hosts; $0`,
	},
	{"cluster", `scripts/cluster watch`, `timeout 1 $0 >watched || test $$? = 124`},
	{
		"cluster", `weir coordinator .* node-1 .*`,
		`scripts/cluster stop; grep -v -e '-1 ' hosts >rest; scripts/cluster start --hosts rest --config run.yaml; $0 >node-1.log 2>&1 & first=$$!`,
	},
	{"cluster", `weir (coordinator|worker) .*`, `$0 >$1.log 2>&1 &`},
	{"cluster", `weir (top|status) +--at .*`, `until $0; do sleep .1; done`},
	{
		"cluster", `weir keys add .*`,
		`sed -i 's/^workers:/  - {id: node-4, host: 127.0.0.4}\n&/' cluster.yaml; $0; cp keys/node-2/users.json ada@127.0.0.2/weir/keys/node-2; cp keys/node-3/users.json ada@127.0.0.3/weir/keys/node-3`,
	},
	{"cluster", `weir nodes add .*`, `until $0; do sleep .1; done`},
	// Any node may lead. The page says to stop the leader first.
	{"cluster", `weir nodes remove .*`, `$0 || { kill $$first; until $0; do sleep .1; done; }`},
	{"cluster", `weir nodes rescue node-1 .*`, `scripts/cluster stop; weir nodes rescue node-2 --dir ada@127.0.0.2/weir/runs/quickstart/node-2`},
	// The functions of testdata/consortium.sh run each command on the machine that the page names.
	{
		"consortium", `weir serve --host srv1\S+`,
		`source "$$REPOSITORY/cli/testdata/consortium.sh"; start srv1 weir serve --host $${subnet}1:8443`,
	},
	{"consortium", `(weir serve --host) srv(\d)\S+ --join INVITATION`, `start srv$2 $1 $${subnet}$2:8443 --join "$$(invitation srv$2)"`},
	{"consortium", `weir invite srv1 .*`, `lose srv1; on srv2 $0 >srv1.invitation`},
	{"consortium", `weir invite (\w+).*`, `on srv1 $0 >$1.invitation`},
	{"consortium", `weir members --revoke .*`, `on srv3 $0; unset 'pids[bern]'`},
	{"consortium", `(weir login) INVITATION`, `on ada $1 "$$(invitation ada)" >ada.login`},
	{"consortium", `(weir data show) /srv(.*)`, `$1 oslo$2`},
	{"consortium", `(weir join) INVITATION`, `join oslo $1; join bern $1; await 'bern .* here' on ada weir members`},
	{"consortium", `weir allow`, `for site in oslo bern; do await 'weir allow ' on $$site $0; done`},
	{"consortium", `(weir allow) REVIEW`, `for site in oslo bern; do on $$site $$(on $$site $1 | grep -o '$1 [0-9a-f]*$$'); done`},
	{"consortium", `weir fetch team:1`, `await_run team:1; on ada $0`},
	{"consortium", `weir report runs/.*`, `$0 >report; grep '2 of 2 sites' report; grep -E 'oslo +300 +0.750' report`},
	{"consortium", `weir fetch team:2`, `await_run team:2; on oslo $0; test -s runs/network-1/model.safetensors`},
	{"consortium", `weir audit`, `on oslo $0 >audit; grep network audit`},
	{"consortium", `weir report team:.*`, `await_run team:3; await_run team:4; await_run team:5; on ada $0`},
	{"consortium", `weir .*`, `on ada $0`},
	// Importing PyTorch takes most of this page's time, so only the sites start the trainer.
	{"privacy", `weir check .*`, `$0 --set 'problem.command=[false]' >plan || grep 'noise multiplier 1.119' plan`},
	{
		"privacy", `weir allow --budget`, `source "$$REPOSITORY/cli/testdata/consortium.sh"
start srv1 weir serve --host $${subnet}1:8443
on srv1 weir invite ada --role submit >ada.invitation; on ada weir login "$$(invitation ada)" >ada.login
sed -i '2s/[01]$$//' bern/heart/train.csv
for site in oslo bern; do
on srv1 weir invite $$site >$$site.invitation; join $$site weir join; await "$$site .* here" on ada weir members; on $$site $0
done`,
	},
	{"privacy", `(weir allow) REVIEW`, `for site in oslo bern; do await 'weir allow ' on $$site $1; on $$site $$(on $$site $1 | grep -o '$1 [0-9a-f]*$$'); done`},
	{"privacy", `weir fetch .*`, `await_run team:1; on ada $0; on oslo weir allow --budget >spent; grep 'in 30 rounds' spent`},
	{"privacy", `weir report .*`, `$0 >report; grep 'this run protects it' report; grep -E 'bern +100 +0.250 +30 ' report`},
	{"privacy", `weir sweep .*`, `$0 --seeds 1 --set stop.versions=5 --set problem.partition.kind=iid`},
	{"privacy", `weir submit .*`, `on ada $0 --set problem.threads=1`},
	{"runs", `weir serve.*`, `export WEIR_SERVICE=$$PWD/queue; weir serve & serves=$$!; until weir runs local:; do sleep .1; done`},
	{"runs", `weir submit .*`, `$0 --set stop.time=1h`}, // they are active until they are stopped
	{"runs", `weir logs .*`, `$0 >followed &`},
	{"runs", `weir stop .*`, `$0; weir stop local:1; wait $$!`},
	{"runs", `weir fetch .*`, `$0; kill $$serves; wait`},
	{"", `scripts/lab up .*`, `unset WEIR; $0`},
	{"", `(scripts/lab run .*) &`, `$1 --set stop.versions=1000000 &`},
	{"", `scripts/lab exec .*`, `until $0; do sleep .1; done`},
	{"", `wait`, `kill $$!; wait $$! || true`},
	{"", `sleep 10; (.*); sleep 10; (.*); wait`, `sleep 2; $1; sleep 2; $2; kill $$!; wait $$! || true`},
	{"", `.*scripts/lab run configs/slow-link\.yaml .*`, `$0 --set stop.versions=1 --set problem.model.hidden=[8]`},
	{"", `.*scripts/lab run .*`, `$0 --set stop.versions=2`},
}

var (
	blocks    = regexp.MustCompile("(?ms)^```(\\w+) ?(\\S*)\n(.*?)^```") // of commands in sh, or of the file named
	remark    = regexp.MustCompile(`(?m)(^| +)# .*$`)
	continued = regexp.MustCompile(`\\\n\s*`)
)

// typed returns the commands of a page.
func typed(page string) (commands []string) {
	for _, block := range blocks.FindAllStringSubmatch(page, -1) {
		if block[1] != "sh" {
			continue
		}
		for line := range strings.Lines(continued.ReplaceAllString(remark.ReplaceAllString(block[3], ""), "")) {
			if line = strings.TrimSpace(line); line != "" {
				commands = append(commands, line)
			}
		}
	}
	return commands
}

// pages returns the commands of every page, in their order.
func pages(t *testing.T) map[string][]string {
	found := map[string][]string{}
	for _, pattern := range []string{
		"*.md", "docs/*.md", "examples/*/README.md", "python/README.md", "scripts/README.md", "tests/README.md",
	} {
		files, err := fs.Glob(os.DirFS(".."), pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range files {
			text, err := os.ReadFile(filepath.Join("..", page))
			if err != nil {
				t.Fatal(err)
			}
			found[page] = typed(string(text))
		}
	}
	return found
}

// patterns caches the expressions of matches.
var patterns sync.Map

func matches(pattern, command string) bool {
	compiled, ok := patterns.Load(pattern)
	if !ok {
		compiled, _ = patterns.LoadOrStore(pattern, regexp.MustCompile("^(?:"+pattern+")$"))
	}
	return compiled.(*regexp.Regexp).MatchString(command)
}

// elsewhere returns the place in others of what runs a command, or -1.
func elsewhere(command string) int {
	if matches(benchmarkCommands, command) {
		return -1
	}
	return slices.IndexFunc(others, func(o other) bool { return matches(o.command, command) })
}

// TestDocumentedCommands lists what runs each documented command: go test ./cli -v -run Documented.
func TestDocumentedCommands(t *testing.T) {
	all, used := 0, map[int]int{}
	documented := pages(t)
	for _, page := range slices.Sorted(maps.Keys(documented)) {
		for _, command := range documented[page] {
			all++
			by := "TestPages"
			if i := elsewhere(command); i >= 0 {
				by = others[i].by
				used[i]++
				if (used[i] == 1 || filepath.Ext(by) == ".sh") && !runs(by, command) {
					t.Errorf("%s: %s: %s does not run it", page, command, by)
				}
			}
			t.Logf("%-26s %-30s %s", page, by, command)
		}
	}
	for i, o := range others {
		all -= used[i]
		t.Logf("%3d in %s: %s", used[i], o.by, o.there)
		if used[i] == 0 {
			t.Errorf("no page has a command %s", o.command)
		}
	}
	t.Logf("%3d in TestPages", all)
}

// runs reports whether there is such a step or test. A script has the command itself.
func runs(by, command string) bool {
	name := "^(func|def) " + by + "\\("
	switch {
	case strings.HasPrefix(by, "step "):
		name = "^(others=')?" + strings.TrimPrefix(by, "step ") + " +[a-zA-Z]" // in the list of .ci/run
	case filepath.Ext(by) == ".sh":
		text, err := os.ReadFile(filepath.Join("..", by))
		return err == nil && strings.Contains(string(text), "\n"+command+"\n")
	}
	return exec.Command("git", "-C", "..", "grep", "--quiet", "--untracked", "--extended-regexp", name, "--",
		"*_test.go", "*.py", ".ci/run").Run() == nil
}

// Pages find the repository's configs, examples and scripts, small data sets, and machines: folders
// for ssh, and addresses of their own. Their processes end with them.
const (
	everywhere = `PS4='+ ${SECONDS}s '
set -e -o pipefail
go() { GOBIN=$PWD/bin command go -C "$REPOSITORY" "$@"; }
`
	isolated = "unshare --net --mount --pid --fork --kill-child --mount-proc"
	hosts    = `PATH=$REPOSITORY/tests/scripts/testdata/bin:$PATH
ip link set lo up
mkdir -p /run/netns
mount -t tmpfs none /run/netns
`
)

// quickPages are the pages whose commands take seconds.
var quickPages = []string{"docs/data.md"}

// measuringPages are the pages whose commands take minutes, because they measure something.
var measuringPages = []string{
	"docs/benchmarks.md", "docs/cluster.md", "docs/papers.md", "docs/predict.md", "docs/results.md", "scripts/README.md",
}

// pythonPages are the pages in docs that need PyTorch. The step python of .ci/run selects one by name.
var pythonPages = []string{
	"docs/train-pytorch.md", "docs/fine-tune-hugging-face.md", "docs/consortium.md", "docs/flower.md", "docs/thin-links.md",
}

// TestPages runs what the pages tell people to type, in the order of each page.
func TestPages(t *testing.T) {
	runPages(t, func(page string) bool { return slices.Contains(quickPages, page) })
}

func TestPages_Long(t *testing.T) {
	suite.Long(t)
	runPages(t, func(page string) bool {
		return !slices.Contains(quickPages, page) && !slices.Contains(measuringPages, page)
	})
}

func TestPages_Full(t *testing.T) {
	suite.Full(t)
	runPages(t, func(page string) bool { return slices.Contains(measuringPages, page) })
}

func runPages(t *testing.T, isSelected func(page string) bool) {
	t.Parallel()
	data := t.TempDir()
	writeData(t, data)
	documented := pages(t)
	for _, page := range slices.Sorted(maps.Keys(documented)) { // the longest are among the first
		var script strings.Builder
		for _, command := range documented[page] {
			if elsewhere(command) >= 0 {
				continue
			}
			if i := slices.IndexFunc(forms,
				func(f form) bool { return strings.Contains(page, f.page) && matches(f.command, command) }); i >= 0 {
				command = regexp.MustCompile(forms[i].command).ReplaceAllString(command, forms[i].runs)
			}
			fmt.Fprintln(&script, command)
		}
		if script.Len() > 0 && isSelected(page) {
			t.Run(page, func(t *testing.T) {
				t.Parallel()
				runPage(t, page, here(script.String()), data)
			})
		}
	}
}

// here has the page's three machines on this one.
func here(text string) string { return strings.ReplaceAll(text, "10.0.0.", "127.0.0.") }

// What pages want is looked for once: importing torch takes longer than most of them.
var (
	lacksHosts   = lacking(append(strings.Fields(isolated), "ip", "link")...)
	lacksTorch   = lacking("python", "-c", "import weir, torch")
	lacksPackage = lacking("python", "-c", "import weir")
	lacksPython  = lacking("python", "-c", "import weir, torch, jax, flwr")
	lacksGym     = lacking("python", "-c", "import weir, gymnasium, mujoco")
	// The example's own tests fill this cache from WEIR_DATA.
	lacksCIFAR = lacking("python", "-c", "import runpy; assert runpy.run_path('../examples/cifar10/data.py')['CACHE'].exists()")
)

func lacking(command ...string) func() error {
	return sync.OnceValue(func() error {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("wants %s: %w %s", strings.Join(command, " "), err, out)
		}
		return nil
	})
}

// runPage runs a page's script in a folder of its own.
func runPage(t *testing.T, page, script, data string) {
	shell := []string{"bash", "-x", "-c", everywhere + script}
	var lacks error
	switch {
	case strings.Contains(script, "scripts/"):
		shell = append(strings.Fields(isolated), "bash", "-x", "-c", everywhere+hosts+script)
		lacks = lacksHosts()
	case page == "docs/consortium.md", page == "docs/privacy.md":
		lacks = lacksTorch()
	case page == "docs/own-method.md":
		lacks = lacksPackage()
	case page == "examples/gymnasium/README.md":
		lacks = lacksGym()
	case page == "examples/cifar10/README.md":
		lacks = errors.Join(lacksPython(), lacksCIFAR())
	case strings.HasPrefix(page, "examples/"), strings.HasPrefix(page, "python/"), slices.Contains(pythonPages, page):
		lacks = lacksPython()
	}
	if lacks != nil {
		t.Skip(lacks)
	}
	repository, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(repository, page))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, block := range blocks.FindAllStringSubmatch(string(text), -1) {
		if block[2] != "" {
			write(t, filepath.Join(dir, block[2]), here(block[3]))
		}
	}
	for _, folder := range []string{"configs", "examples"} {
		if err := os.CopyFS(filepath.Join(dir, folder), os.DirFS(filepath.Join(repository, folder))); err != nil {
			t.Fatal(err)
		}
	}
	for name, to := range map[string]string{"scripts": filepath.Join(repository, "scripts"), "DIR": data, "data": data, "datasets": data} {
		if err := os.Symlink(to, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute) // a command that hangs shows its page's output
	defer cancel()
	command := exec.CommandContext(ctx, shell[0], shell[1:]...)
	command.WaitDelay = time.Second
	command.Dir = dir
	command.Env = append(os.Environ(), "REPOSITORY="+repository, "WEIR_DATA="+data, "MACHINES="+dir, pathWithoutTests(t))
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out[max(0, len(out)-4000):])
	}
}

// writeData makes data sets in the formats of the real ones.
func writeData(t *testing.T, dir string) {
	put := func(name, content string) {
		var compressed strings.Builder
		w := gzip.NewWriter(&compressed)
		io.WriteString(w, content) //nolint:errcheck // into memory
		w.Close()                  //nolint:errcheck // the same
		write(t, filepath.Join(dir, name+".gz"), compressed.String())
	}
	for name, samples := range map[string]int{"mnist": 10000, "fashion-mnist": 4000} {
		for part, n := range map[string]int{"train": samples, "t10k": 100} {
			labels, images := []byte{0, 0, 8, 1}, []byte{0, 0, 8, 3}
			labels = binary.BigEndian.AppendUint32(labels, uint32(n))
			for _, size := range []int{n, 28, 28} {
				images = binary.BigEndian.AppendUint32(images, uint32(size))
			}
			for i := range n {
				class := i % 10
				labels = append(labels, byte(class))
				image := make([]byte, 28*28)
				copy(image[78*class:], strings.Repeat("\xc8", 78))
				images = append(images, image...)
			}
			put(name+"/"+part+"-labels-idx1-ubyte", string(labels))
			put(name+"/"+part+"-images-idx3-ubyte", string(images))
		}
	}
	rows := strings.Repeat("+1 3:1 11:1\n-1 5:1 123:1\n", 200)
	put("a9a/a9a", rows)
	put("a9a/a9a.t", rows)
	const symbols = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz\n !$&',-.3:;?"
	put("shakespeare/input.txt", strings.Repeat(symbols, 100))
}
