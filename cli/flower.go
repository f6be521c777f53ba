package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/aggregate"
	"weir/cli/console"
	"weir/config"
	"weir/internal/json"
	"weir/problem/program"
)

// A Flower app is an ordinary trainer, python -m weir.flower. This file only finds the app, builds
// its config from what the Python package reports, and calls the package again after the run.

const (
	flowerConfigFile   = "weir.yaml" // the user's settings, beside pyproject.toml
	flowerPythonModule = "weir.flower"

	// flowerPlanTimeout allows for an app that downloads its model and data when it starts.
	flowerPlanTimeout = time.Hour
)

// findFlowerAppFolder returns the folder of the Flower app that path names: the folder itself, or
// its weir.yaml.
func findFlowerAppFolder(path string) (dir string, found bool) {
	if dir = path; filepath.Base(path) == flowerConfigFile {
		dir = filepath.Dir(path)
	}
	text, err := config.ReadFile(filepath.Join(dir, "pyproject.toml"))
	return dir, err == nil && bytes.Contains(text, []byte("[tool.flwr"))
}

// loadConfig is config.Load, which also accepts a Flower app.
func loadConfig(path string, sets []string) (config.Config, error) {
	if dir, found := findFlowerAppFolder(path); found {
		cfg, _, err := loadFlowerAppConfig(dir, sets)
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
}

// loadFlowerAppConfig returns the config of a Flower app: what the app means in Flower, then its
// weir.yaml, then sets.
func loadFlowerAppConfig(dir string, sets []string) (config.Config, *flowerAppPlan, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return config.Config{}, nil, err
	}
	path := filepath.Join(dir, flowerConfigFile)
	base := []string{
		fmt.Sprintf("name=%q", filepath.Base(abs)), "problem.kind=program",
		fmt.Sprintf("problem.command=[%s, -m, %s]", localPythonCommand(), flowerPythonModule),
	}
	// These are the user's settings alone. Any error in them occurs again in the final config.
	user, userErr := config.LoadOver(base, path, sets)
	trainer, isProgram := user.Problem.Config.(program.Config)
	if !isProgram || !isFlowerApp(user) {
		return user, nil, cmp.Or(userErr, user.Fault("problem.command", "must end with -m %s for a Flower app", flowerPythonModule))
	}
	clients := 0
	if slices.ContainsFunc([]string{"clients.count", "clients.durations", "clients.file"}, user.IsSet) {
		clients = user.Clients.Count
	}
	plan, err := queryFlowerAppPlan(abs, trainer, clients)
	if err != nil {
		return user, nil, console.Usagef("%s: %v", dir, err)
	}
	base = append(base, plan.settings(user)...)
	cfg, err := config.LoadOver(base, path, sets)
	if err != nil {
		return cfg, plan, err
	}
	// A round of Flower becomes as many versions as hold the same number of updates.
	versions := 1
	if size := aggregate.Quota(cfg.Aggregate.Policy); size > 0 {
		versions = max(1, (cfg.InFlight()+size/2)/size)
	}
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
	if !user.Selection.ChoosesAll() && user.Local.Pipeline == 0 {
		sets = append(sets, fmt.Sprint("clients.concurrency=", p.Sampled))
	}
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
	if inRounds && user.Compress.Lossless() && !user.IsSet("aggregate.memory") {
		return append(sets, "aggregate.weights=samples", "aggregate.max_norm=0")
	}
	return append(sets, "problem.args.weir.exact=false")
}

// flowerPlanCache holds the plans by request, since a sweep loads the same app many times.
var flowerPlanCache sync.Map

// queryFlowerAppPlan asks the Python package what an app needs. It takes as long as importing the
// app.
func queryFlowerAppPlan(dir string, trainer program.Config, clients int) (*flowerAppPlan, error) {
	request, err := json.Marshal(map[string]any{"args": trainer.Args, "clients": clients})
	if err != nil {
		return nil, fmt.Errorf("problem.args: %w", err)
	}
	key := fmt.Sprint(dir, trainer.Command, string(request))
	if known, ok := flowerPlanCache.Load(key); ok {
		return known.(*flowerAppPlan), nil //nolint:errcheck // the map holds only plans
	}
	ctx, cancel := context.WithTimeout(context.Background(), flowerPlanTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, trainer.Command[0], slices.Concat(trainer.Command[1:], []string{"plan"})...)
	cmd.Dir, cmd.Stdin = dir, bytes.NewReader(request)
	answer, err := cmd.Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return nil, explainPlanFailure(string(exit.Stderr), trainer.Command[0])
	}
	plan := &flowerAppPlan{}
	if err == nil {
		err = json.Unmarshal(answer, plan)
	}
	if err != nil {
		return nil, fmt.Errorf("a Flower app needs Python with the packages weir and flwr: %w", err)
	}
	flowerPlanCache.Store(key, plan)
	return plan, nil
}

// explainPlanFailure returns the package's reason for refusing an app, or else the app's traceback.
func explainPlanFailure(output, python string) error {
	output = strings.TrimSpace(output)
	if _, reason, refused := strings.Cut(output, "weir cannot run this trainer: "); refused {
		reason, _, _ = strings.Cut(reason, "\n")
		return errors.New(reason)
	}
	if strings.Contains(output, "No module named 'weir'") || strings.Contains(output, "No module named "+flowerPythonModule) {
		return fmt.Errorf("%s lacks this release of the package weir: install it beside the app's dependencies", python)
	}
	return fmt.Errorf("the app failed to start:\n%s", output[max(0, strings.LastIndex(output, "Traceback (most recent call last)")):])
}

// isFlowerApp reports whether a config runs a Flower app.
func isFlowerApp(cfg config.Config) bool {
	trainer, _ := cfg.Problem.Config.(program.Config)
	return len(trainer.Command) > 2 && trainer.Command[len(trainer.Command)-1] == flowerPythonModule
}

// runFlowerPostTraining gives the result of a finished run to the Flower app's code after training,
// if the run has an app.
func (j *folderRun) runFlowerPostTraining(ctx context.Context, term console.Terminal) error {
	trainer, _ := j.cfg.Problem.Config.(program.Config)
	if !isFlowerApp(j.cfg) {
		return nil
	}
	dir, err := filepath.Abs(j.dir)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, trainer.Command[0], slices.Concat(trainer.Command[1:], []string{"finish", dir})...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = string(trainer.Folder), term.Err, term.Err
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the ServerApp failed after training (%w); the model is in %s. Repeat this step with: %s finish %[2]s",
			err, shellQuote(j.dir), strings.Join(trainer.Command, " "))
	}
	return nil
}

// suggestFlowerNextCommand returns the overrides that are worth trying after a Flower app has run
// as in Flower, or else "".
func (j *folderRun) suggestFlowerNextCommand() string {
	if _, asInFlower := j.cfg.Aggregate.Weights.(aggregate.Samples); !asInFlower || !isFlowerApp(j.cfg) {
		return ""
	}
	asynchronous := "aggregate.memory=mean"
	if j.cfg.Combines() {
		asynchronous = "aggregate.kind=fedbuff"
	}
	return fmt.Sprintf("%s --set %s    # asynchronous: no round waits for its slowest client\n"+
		"      %[1]s --set compress.kind=topk    # compressed updates", j.rerunCommand, asynchronous)
}

// prepareAppForSites adapts the config of a Flower app to a service, if path names an app. It refuses, by the
// strategy's name, an aggregation that the servers would have to run in Python.
func prepareAppForSites(path string, sets []string, cfg *config.Config) error {
	dir, found := findFlowerAppFolder(path)
	if !found {
		return nil
	}
	if cfg.Combines() {
		_, plan, err := loadFlowerAppConfig(dir, sets)
		if err != nil {
			return err
		}
		return console.Usagef("%s: %s aggregates in Python, and the servers of a service run no user programs: use weir up, or "+
			"replace it with --set aggregate.combine=sum and an outer.kind", dir, plan.Strategy)
	}
	if trainer, _ := cfg.Problem.Config.(program.Config); trainer.Command[0] == strings.Trim(localPythonCommand(), `"`) {
		trainer.Command = slices.Concat([]string{"python3"}, trainer.Command[1:]) // this machine's path means nothing at a site
		cfg.Problem.Config = trainer
	}
	return nil
}

// localPythonCommand returns, as a YAML value, the interpreter that belongs to this executable.
func localPythonCommand() string {
	self, _ := os.Executable() //nolint:errcheck // on failure, the commands on PATH are used
	return pythonCommand(self)
}

// writeFlowerStarterConfig writes the weir.yaml of a Flower app. Its only setting is the app's own
// number of clients.
func writeFlowerStarterConfig(term console.Terminal, dir string) error {
	path := filepath.Join(dir, flowerConfigFile)
	if _, err := os.Lstat(path); err == nil {
		return console.Usagef("%s is there already, and stays as it is", path)
	}
	_, plan, err := loadFlowerAppConfig(dir, nil)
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
	_, err = fmt.Fprintf(term.Out, "wrote %s for this Flower app\nnext: %s sim %s\n", path, weirCommand(self), shellQuote(dir))
	return err
}
