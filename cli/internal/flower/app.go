package flower

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"weir/aggregate"
	"weir/cli/console"
	"weir/config"
	"weir/internal/json"
	"weir/internal/words"
	"weir/problem/program"
)

// A Flower app is an ordinary trainer, python -m weir.flower. This file only finds the app, and builds
// its config from what the Python package reports. server.go has the ServerApp's process.

const (
	flowerConfigFile = "weir.yaml" // the user's settings, in the app's folder
	// PythonModule is the trainer that runs an app.
	PythonModule = "weir.flower"
)

// flowerServerCall matches a script that starts Flower without declaring an app.
var flowerServerCall = regexp.MustCompile(`(?m)^[^#\n]*\b(start_simulation|run_simulation|start_server)\(`)

// FindAppFolder returns the folder of the Flower project that path names: the folder itself, its
// weir.yaml, or the script that starts its server.
func FindAppFolder(path string) (dir string, found bool) {
	if strings.HasSuffix(path, ".py") {
		return filepath.Dir(path), startsFlowerServer(path)
	}
	if dir = path; filepath.Base(path) == flowerConfigFile {
		dir = filepath.Dir(path)
	}
	if dir != path { // any other path may be the standard input, which can be read only once
		text, _ := config.ReadFile(path)
		if bytes.Contains(text, []byte("command:")) && !bytes.Contains(text, []byte(PythonModule)) {
			return dir, false // the config of a trainer, beside the scripts that it was ported from
		}
	}
	return dir, IsProject(dir) || hasFlowerScript(dir, "[^.]*/*.py") || hasFlowerScript(dir, "src/*/*.py")
}

// IsProject reports whether a folder itself holds a Flower project, and not only a subfolder of it.
func IsProject(dir string) bool {
	text, _ := config.ReadFile(filepath.Join(dir, "pyproject.toml")) // the file may not exist
	return bytes.Contains(text, []byte("[tool.flwr")) || hasFlowerScript(dir, "*.py")
}

func hasFlowerScript(dir, pattern string) bool {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
	return slices.ContainsFunc(names, func(name string) bool { return startsFlowerServer(filepath.Join(dir, name)) })
}

func startsFlowerServer(script string) bool {
	text, err := config.ReadFile(script)
	return err == nil && bytes.Contains(text, []byte("flwr")) && flowerServerCall.Match(text)
}

// LoadConfig is config.Load, which also accepts a Flower app.
func LoadConfig(path string, sets []string) (config.Config, error) {
	if _, found := FindAppFolder(path); found {
		cfg, _, err := loadFlowerAppConfig(path, sets, true)
		return cfg, err
	}
	return config.Load(path, sets)
}

// flowerAppPlan is the answer of python -m weir.flower plan.
type flowerAppPlan struct {
	Strategy        string   `json:"strategy"`
	Averages        bool     `json:"averages"` // whether the strategy aggregates as FedAvg does
	Rounds          int      `json:"rounds"`
	Clients         int      `json:"clients"`
	Sampled         int      `json:"sampled"` // clients that train in a round
	Float64         bool     `json:"float64"`
	ClientsEvaluate bool     `json:"clients_evaluate"`
	Metrics         json.Raw `json:"metrics"`
	RunConfig       json.Raw `json:"run_config"`

	Address        string   `json:"address"` // the socket of the live ServerApp; empty if there is none
	Selects        bool     `json:"selects"` // the app's own code chooses the clients that train
	ClientsSource  string   `json:"clients_source"`
	ClientCommands []string `json:"client_commands"` // the scripts that call start_client
	GPUsPerClient  float64  `json:"gpus_per_client"`
	GPUs           []string `json:"gpus"`
	Notes          []string `json:"notes"` // what the app asks for, and weir does not do
}

// loadFlowerAppConfig returns the config of a Flower app: what the app means in Flower, then its
// weir.yaml, then sets. With isLive, the config is for a run on this machine.
func loadFlowerAppConfig(app string, sets []string, isLive bool) (cfg config.Config, _ *flowerAppPlan, _ error) {
	dir, _ := FindAppFolder(app)
	abs, err := filepath.Abs(dir)
	if err != nil {
		return config.Config{}, nil, err
	}
	path := filepath.Join(dir, flowerConfigFile)
	base := []string{
		fmt.Sprintf("name=%q", filepath.Base(abs)), "problem.kind=program",
		fmt.Sprintf("problem.command=[%s, -m, %s]", localPythonCommand(), PythonModule),
	}
	if strings.HasSuffix(app, ".py") {
		base = append(base, fmt.Sprintf("problem.args.weir.server=[%q]", filepath.Base(app)))
	}
	// These are the user's settings alone. Any error in them occurs again in the final config.
	user, userErr := config.LoadOver(base, path, sets)
	trainer, isProgram := user.Problem.Config.(program.Config)
	if !isProgram || !IsApp(user) {
		return user, nil, cmp.Or(userErr, user.Fault("problem.command", "must end with -m %s for a Flower app", PythonModule))
	}
	clients := 0
	if slices.ContainsFunc([]string{"clients.count", "clients.durations", "clients.file"}, user.IsSet) {
		clients = user.Clients.Count
	}
	plan, server, err := queryFlowerAppPlan(abs, trainer, flowerPlanRequest{trainer.Args, clients, user.Seed, isLive})
	if err != nil {
		return user, nil, console.Usagef("%s: %v", dir, err)
	}
	defer func() { parkFlowerServer(server, cfg) }()
	base = append(base, plan.settings(user)...)
	if cfg, err = config.LoadOver(base, path, sets); err != nil {
		return cfg, plan, err
	}
	versions := countVersionsPerRound(cfg)
	base = append(base, fmt.Sprint("evaluate.every=", versions), fmt.Sprint("problem.args.weir.versions_per_round=", versions))
	if !user.IsSet("stop.time") {
		base = append(base, fmt.Sprint("stop.versions=", plan.Rounds*versions))
	}
	cfg, err = config.LoadOver(base, path, sets)
	return cfg, plan, err
}

// settings returns the config keys that express the app, except those that conflict with the user's choices.
func (p *flowerAppPlan) settings(user config.Config) []string {
	sets := []string{fmt.Sprint("problem.args.weir.rounds=", p.Rounds), "problem.args.weir.metrics=" + string(p.Metrics)}
	if !user.IsSet("clients.file") {
		sets = append(sets, fmt.Sprint("clients.count=", p.Clients))
	}
	sets = append(sets, p.processSettings(user)...)
	if p.Float64 {
		sets = append(sets, "problem.dtype=float64")
	}
	if p.ClientsEvaluate {
		sets = append(sets, "evaluate.by=clients")
	} else {
		sets = append(sets, "evaluate.by=worker")
	}
	if !p.Averages {
		sets = append(sets, "aggregate.combine=program")
	}
	_, inRounds := user.Aggregate.Policy.(aggregate.FedAvg)
	if !user.IsSet("aggregate.kind") {
		// The update memory belongs to the default policy, which a config gets by naming none.
		if inRounds = !user.IsSet("aggregate.memory"); inRounds {
			sets = append(sets, "aggregate.kind=fedavg")
		}
	}
	isExact := inRounds && user.Compress.Lossless() && !user.IsSet("aggregate.memory") && !user.Aggregate.Secure
	if sampled := p.Sampled; !user.Selection.ChoosesAll() && user.Local.Pipeline == 0 {
		if p.Selects && isExact && !user.IsSet("selection.kind") { // the clients that the app leaves out skip their rounds
			sampled = p.Clients
		}
		sets = append(sets, fmt.Sprint("clients.concurrency=", sampled))
	}
	if isExact {
		return append(sets, "aggregate.weights=samples", "aggregate.max_norm=0")
	}
	return append(sets, "problem.args.weir.exact=false")
}

// processSettings returns the config keys for the trainer processes.
func (p *flowerAppPlan) processSettings(user config.Config) (sets []string) {
	if p.Address != "" {
		sets = append(sets, "problem.args.weir.live=true")
	}
	if len(p.ClientCommands) > 0 && !user.IsSet("problem.processes") { // such a script keeps its client's model in memory
		sets = append(sets, "problem.isolate=true")
	}
	if devices := p.divideGPUs(); len(devices) > 0 && !user.IsSet("problem.devices") {
		list, _ := json.Marshal(devices) //nolint:errcheck // texts always encode
		sets = append(sets, "problem.devices="+string(list))
	}
	return sets
}

// divideGPUs returns the devices of each trainer process, as Flower's simulation divides them.
func (p *flowerAppPlan) divideGPUs() (devices []string) {
	if p.GPUsPerClient <= 0 {
		return nil
	}
	each := int(math.Ceil(p.GPUsPerClient))
	for range min(max(1, int(1/p.GPUsPerClient+1e-9)), p.Clients) {
		for first := 0; first+each <= len(p.GPUs) && len(devices) < p.Clients; first += each {
			devices = append(devices, strings.Join(p.GPUs[first:first+each], ","))
		}
	}
	return devices
}

// describe returns the lines that tell the user how weir has understood the app.
func (p *flowerAppPlan) describe() []string {
	lines := []string{fmt.Sprintf("Flower: %s, %s, %s (%s)", p.Strategy, words.Count(p.Rounds, "round"), words.Count(p.Clients, "client"),
		p.ClientsSource)}
	if len(p.ClientCommands) > 0 {
		lines = append(lines, "Flower: the clients run "+words.ShortList(p.ClientCommands)+" (problem.args.weir.client)")
	}
	if p.GPUsPerClient > 0 {
		lines = append(lines, fmt.Sprintf("Flower: with num-gpus %g, %s have room for %s at a time", p.GPUsPerClient,
			words.Count(len(p.GPUs), "GPU"), words.Count(len(p.divideGPUs()), "client")))
	}
	for _, note := range p.Notes {
		lines = append(lines, "warning: "+note)
	}
	return lines
}

// explainPlanFailure returns the package's reason for refusing an app, or else the app's traceback.
func explainPlanFailure(output, python string) error {
	output = strings.TrimSpace(output)
	if _, reason, refused := strings.Cut(output, "weir cannot run this trainer: "); refused {
		reason, _, _ = strings.Cut(reason, "\n")
		return errors.New(reason)
	}
	if strings.Contains(output, "No module named 'weir'") || strings.Contains(output, "No module named "+PythonModule) {
		return fmt.Errorf("%s lacks this release of the package weir: install it beside the app's dependencies", python)
	}
	return fmt.Errorf("the app failed to start:\n%s", output[max(0, strings.LastIndex(output, "Traceback (most recent call last)")):])
}

// IsApp reports whether a config runs a Flower app.
func IsApp(cfg config.Config) bool {
	trainer, _ := cfg.Problem.Config.(program.Config)
	return len(trainer.Command) > 2 && trainer.Command[len(trainer.Command)-1] == PythonModule
}

// RunPostTraining gives the result of a finished run to the Flower app's code after training,
// if the run has an app.
func RunPostTraining(ctx context.Context, term console.Terminal, server *Server, cfg config.Config, runDir string) error {
	trainer, _ := cfg.Problem.Config.(program.Config)
	if !IsApp(cfg) {
		return nil
	}
	dir, err := filepath.Abs(runDir)
	if err != nil {
		return err
	}
	if isLive, err := server.finish(ctx, dir, term.Err); err != nil {
		return fmt.Errorf("the ServerApp failed after training (%w); the model is in %s", err, words.ShellQuote(runDir))
	} else if isLive {
		return nil
	}
	cmd := exec.CommandContext(ctx, trainer.Command[0], slices.Concat(trainer.Command[1:], []string{"finish", dir})...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = string(trainer.Folder), term.Err, term.Err
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the ServerApp failed after training (%w); the model is in %s. Repeat this step with: %s finish %[2]s",
			err, words.ShellQuote(runDir), strings.Join(trainer.Command, " "))
	}
	return nil
}

// LoadConfigForSites is loadConfig for a service, whose sites cannot reach a live ServerApp.
func LoadConfigForSites(path string, sets []string) (config.Config, error) {
	if _, found := FindAppFolder(path); found {
		cfg, _, err := loadFlowerAppConfig(path, sets, false)
		return cfg, err
	}
	return config.Load(path, sets)
}

// PrepareAppForSites adapts the config of a Flower app to a service, if path names an app. It refuses, by the
// strategy's name, an aggregation that the servers would have to run in Python.
func PrepareAppForSites(term console.Terminal, path string, sets []string, cfg *config.Config) error {
	dir, found := FindAppFolder(path)
	if !found {
		return nil
	}
	if cfg.Combines() {
		_, plan, err := loadFlowerAppConfig(path, sets, false)
		if err != nil {
			return err
		}
		return console.Usagef("%s: %s aggregates in Python, and the servers of a service run no user programs: use weir up, or "+
			"replace it with --set aggregate.combine=sum and an outer.kind", dir, plan.Strategy)
	}
	flowerCopiesWarning.Do(func() { fmt.Fprintf(term.Err, "weir: %s\n", describeFlowerCopies("on a service")) })
	if trainer, _ := cfg.Problem.Config.(program.Config); trainer.Command[0] == strings.Trim(localPythonCommand(), `"`) {
		trainer.Command = slices.Concat([]string{"python3"}, trainer.Command[1:]) // this machine's path means nothing at a site
		cfg.Problem.Config = trainer
	}
	return nil
}

// flowerCopiesWarning is given once, also for a grid of runs.
var flowerCopiesWarning sync.Once

// localPythonCommand returns, as a YAML value, the interpreter that belongs to this executable.
func localPythonCommand() string {
	self, _ := os.Executable() //nolint:errcheck // on failure, the commands on PATH are used
	return PythonCommand(self)
}

// WriteStarterConfig writes the weir.yaml of a Flower app. Its only setting is the app's own
// number of clients.
func WriteStarterConfig(term console.Terminal, dir string) error {
	path := filepath.Join(dir, flowerConfigFile)
	if _, err := os.Lstat(path); err == nil {
		return console.Usagef("%s is there already, and stays as it is", path)
	}
	_, plan, err := loadFlowerAppConfig(dir, nil, true)
	if err != nil {
		return err
	}
	asynchronous := "memory: mean"
	if !plan.Averages {
		asynchronous = "kind: fedbuff"
	}
	text := fmt.Sprintf(`# weir's settings for this Flower app. What is not set here follows from the app:
# %s, %d rounds, %d of %d clients in each. "weir config list" has all keys.
clients:
  count: %[4]d
  # speed: {kind: lognormal, median: 30s}   # how long a round takes in a simulation

# aggregate: {%s}   # asynchronous: no round waits for its slowest client
# compress: {kind: topk}   # compressed updates

# problem:
#   args: %s   # overrides of the run config in pyproject.toml
`, plan.Strategy, plan.Rounds, plan.Sampled, plan.Clients, asynchronous, plan.RunConfig)
	if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
		return err
	}
	self, _ := os.Executable() //nolint:errcheck // on failure, the command on PATH is shown
	_, err = fmt.Fprintf(term.Out, "wrote %s for this Flower app\nnext: %s sim %s\n", path, WeirCommand(self), words.ShellQuote(dir))
	return err
}
