package cli

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/kubernetes"
	"weir/cli/internal/sweep"
	"weir/config"
	"weir/internal/words"
	"weir/problem/program"
	"weir/service/agent"
	"weir/service/member"
)

type launchCmd struct {
	Kubernetes launchKubernetesCmd `cmd:"" help:"Write the manifests of a run (experimental)."`
	Slurm      launchSlurmCmd      `cmd:"" help:"Write one Slurm job for the nodes and workers of a run."`
	SSH        launchSSHCmd        `cmd:"" name:"ssh" help:"Write the launch of a run on machines that ssh reaches."`
	Sweep      launchSweepCmd      `cmd:"" help:"Write the Kubernetes manifests of a sweep (experimental)."`
	Site       launchSiteCmd       `cmd:"" help:"Write the Kubernetes manifests of a service's site (experimental)."`

	Start  launchStartCmd    `cmd:"" help:"Check and submit a launch, or continue it."`
	Wait   launchWaitCmd     `cmd:"" help:"Wait for a launch and fetch its results; fails if the run fails."`
	Fetch  launchFetchRunCmd `cmd:"" help:"Fetch the results so far."`
	Status launchStatusCmd   `cmd:"" help:"Show the state of a launched run."`
	Scale  launchScaleCmd    `cmd:"" help:"Add or remove workers. Clients keep their state."`
	Pause  launchPauseCmd    `cmd:"" help:"Stop the workers, and keep all finished rounds; start continues the run."`
	Update launchUpdateCmd   `cmd:"" help:"Send the edited code to a run that has failed or is paused, and continue it."`
	Lead   launchLeadCmd     `cmd:"" help:"Make a node of a launched run the leader."`
	Stop   launchStopCmd     `cmd:"" help:"End a launched run at its newest version."`
	Delete launchDeleteCmd   `cmd:"" help:"Remove a launch: its processes, their state, and its folder."`
	Clean  launchCleanCmd    `cmd:"" help:"Remove ~/weir-copies, the data that machines have kept of weir run --copy."`

	Step launchStepCmd `cmd:"" hidden:""`
}

func (launchCmd) Help() string {
	return `A launch is a folder with all that a run needs on a cluster: keys, the clients of each worker, and a copy of the config and
of the trainer's folder. It remembers where and how it was submitted. A changed config needs a new --name.

Examples:

  weir launch kubernetes train.yaml --image example.org/weir-torch:1 --workers 4 --gpus 1
  weir launch slurm train.yaml --workers 4 --sbatch=--time=4:00:00
  weir launch ssh train.yaml gpu1 gpu2 gpu3 --setup '. ~/venv/bin/activate'

  weir launch start launches/train
  weir launch wait launches/train`
}

// launchFlags are the flags of every launch.
type launchFlags struct {
	Name   string    `placeholder:"NAME" help:"Name of the launch and its objects (default: that of the run, the sweep or the site)."`
	Out    string    `placeholder:"DIR" help:"Folder for the launch (default: launches/NAME)."`
	CPUs   int       `name:"cpus" default:"1" placeholder:"N" help:"Cores of each worker (default: 1)."`
	GPUs   int       `name:"gpus" placeholder:"N" help:"GPUs of each worker."`
	Memory gibibytes `placeholder:"GIB" help:"Memory of each worker, in GiB, such as 16 or 16Gi (default: estimated)."`
}

// gibibytes is a number that may have the unit which Kubernetes or Slurm would want.
type gibibytes int64

var gibibytesPattern = regexp.MustCompile(`(?i)G(i|B|iB)?$`)

// UnmarshalText implements encoding.TextUnmarshaler.
func (g *gibibytes) UnmarshalText(text []byte) error {
	n, err := strconv.ParseInt(gibibytesPattern.ReplaceAllString(string(text), ""), 0, 64)
	if err != nil {
		return fmt.Errorf("%q: must be a whole number of GiB, such as 16", text)
	}
	*g = gibibytes(n)
	return nil
}

// shellFlags are the flags of the launches whose processes a shell starts.
type shellFlags struct {
	Setup  []string `sep:"none" placeholder:"LINE" help:"A line of shell that runs before the processes, such as 'module load cuda'. May be repeated."`
	Env    []string `sep:"none" placeholder:"NAME=VALUE" help:"A variable for all processes. May be repeated."`
	Secret []string `sep:"none" placeholder:"NAME" help:"A variable that start and scale take from your shell. The launch stores only its name. May be repeated."`
}

func (f shellFlags) newEnvironment() (launch.Environment, error) {
	e := launch.Environment{Env: f.Env, Secrets: f.Secret, Setup: f.Setup}
	return e, e.Validate(true)
}

// modelFlags are the flags of the launches that have a config.
type modelFlags struct {
	Set        []string `sep:"none" placeholder:"KEY=VALUE" help:"Override one config key. May be repeated."`
	Workers    int      `default:"2" placeholder:"N" help:"Number of workers (default: 2)."`
	Parameters float64  `placeholder:"N" help:"Size of the model, such as 125e6, from which memory and disks are estimated. weir check prints it."`
}

// imageFlags are the flags of the launches on Kubernetes.
type imageFlags struct {
	Image     string `required:"" placeholder:"IMAGE" help:"An image with /weir, and with the libraries of the trainer."`
	Namespace string `placeholder:"NAME" help:"Namespace of the objects (default: kubectl's)."`
	DataClaim string `xor:"data" placeholder:"NAME" help:"A volume claim with the data, which all workers can mount. It appears as /data."`
	Download  string `xor:"data" placeholder:"SET" help:"A data set that each worker downloads, such as fashion-mnist."`

	Env          []string `sep:"none" placeholder:"NAME=VALUE" help:"A variable for all pods. May be repeated."`
	Secret       []string `sep:"none" placeholder:"NAME" help:"A Secret of the namespace, whose keys become variables of the trainers. May be repeated."`
	StorageClass string   `placeholder:"NAME" help:"Storage class of the claims (default: the cluster's)."`
	PodPatch     string   `placeholder:"F" help:"A YAML file with fields for every pod, such as limits, tolerations or a service account."`
}

var objectNamePattern = regexp.MustCompile(`^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$`)

func (f imageFlags) newSpec(kind launch.Kind) (launch.Spec, error) {
	s := launch.Spec{Kind: kind, Image: f.Image, Namespace: f.Namespace, DataClaim: f.DataClaim, Download: f.Download}
	s.Environment, s.StorageClass = launch.Environment{Env: f.Env, Secrets: f.Secret}, f.StorageClass
	if err := s.Validate(false); err != nil {
		return s, err
	}
	if f.Download != "" && !slices.ContainsFunc(dataSets, func(set dataSet) bool { return set.name == f.Download }) {
		return s, console.Usagef("--download %s: is no data set that weir knows: weir data list names them", f.Download)
	}
	if f.PodPatch != "" {
		text, err := config.ReadFile(f.PodPatch)
		if s.PodPatch = string(text); err == nil {
			_, err = kubernetes.ParsePodPatch(s.PodPatch)
		}
		if err != nil {
			return s, console.Usagef("--pod-patch %s: %v", f.PodPatch, err)
		}
	}
	for _, name := range append([]string{f.Namespace, f.DataClaim, f.StorageClass}, f.Secret...) {
		if !objectNamePattern.MatchString(name) {
			return s, console.Usagef("%q: a name in Kubernetes has only small letters, digits and -", name)
		}
	}
	if len(strings.Fields(f.Image)) != 1 {
		return s, console.Usagef("--image %q: must name an image, such as example.org/weir-torch:1", f.Image)
	}
	return s, nil
}

// maxWorkerMemoryGiB is more than any machine has.
const maxWorkerMemoryGiB = 1 << 20

// nameLaunch checks the flags, and sets the name and the folder of the launch.
func (f *launchFlags) nameLaunch(s *launch.Spec, defaultName string) (err error) {
	if f.CPUs < 1 || f.GPUs < 0 || f.Memory < 0 {
		return console.Usagef("--cpus must be at least 1, and --gpus and --memory must not be negative")
	}
	if f.Memory > maxWorkerMemoryGiB {
		return console.Usagef("--memory %d: is in GiB, and must be at most %d", f.Memory, maxWorkerMemoryGiB)
	}
	s.Name, err = launch.ConvertName(cmp.Or(f.Name, defaultName))
	f.Out = cmp.Or(f.Out, filepath.Join(launch.DefaultParent, s.Name))
	return err
}

// createLaunch writes the launch, and says what it will ask for.
func (f *launchFlags) createLaunch(term console.Terminal, s launch.Spec, p launch.Plan, project launch.Project) error {
	if f.Memory > 0 {
		s.Needs.WorkerMemory = int64(f.Memory) << 10
	}
	l, err := launch.Create(f.Out, s, p, project, findLauncher(s.Kind).WriteFiles)
	if err == nil {
		err = recordLaunchedCode(l)
	}
	if err != nil {
		return err
	}
	if note := l.DescribeLeftOut(project); note != "" {
		fmt.Fprintf(term.Err, "weir: %s\n", note)
	}
	parts := []string{words.Count(max(len(p.Workers), s.Shards, 1), "worker")}
	if s.Needs.CPUs > 0 {
		parts[0] += " with " + words.Count(s.Needs.CPUs, "core")
	}
	if s.Needs.GPUs > 0 {
		parts = append(parts, words.Count(s.Needs.GPUs, "GPU"))
	}
	if s.Needs.WorkerMemory > 0 {
		parts = append(parts, words.Bytes(uint64(s.Needs.WorkerMemory)<<20)+" of memory")
	}
	if s.Nodes > 0 {
		parts = append(parts, "and "+words.Count(s.Nodes, "node"))
	}
	fmt.Fprintf(term.Out, "%s: %s\n", s.Name, strings.Join(parts, ", "))
	fmt.Fprintf(term.Out, "next: %s\n", findLauncher(l.Kind).FormatSubmit(l))
	if l.Traits().Subject != launch.Site {
		fmt.Fprintf(term.Out, "      %s\n", l.FormatCommand("wait"))
	}
	return nil
}

// estimateNeeds returns the resources of a config's processes.
func (m modelFlags) estimateNeeds(cfg config.Config, workers int, f launchFlags) (launch.Needs, error) {
	if !(m.Parameters >= 0 && m.Parameters <= math.MaxInt32) {
		return launch.Needs{}, console.Usagef("--parameters %g: must be between 1 and %d", m.Parameters, math.MaxInt32)
	}
	return launch.EstimateNeeds(cfg, cmp.Or(int(m.Parameters), launch.AssumedParameters), workers, f.CPUs, f.GPUs), nil
}

// warnOfImageNeeds says what a pod may lack.
func (m modelFlags) warnOfImageNeeds(term console.Terminal, cfg config.Config) {
	if m.Parameters == 0 {
		fmt.Fprintln(term.Err, "weir: the requests of memory are for a model of a million parameters; for a larger one, add --parameters")
	}
	if p, isProgram := cfg.Problem.Config.(program.Config); isProgram && len(p.Command) > 0 && filepath.IsAbs(p.Command[0]) {
		fmt.Fprintf(term.Err, "weir: warning: problem.command starts %s, which the image must have too\n", p.Command[0])
	}
}

// launchRunFlags are the flags of the launches of one run.
type launchRunFlags struct {
	Config string `arg:"" builtin:"" help:"The config of the run, a YAML file."`
	modelFlags
	launchFlags
}

// planRun completes the spec of a run, packs its files, and describes it.
func (c *launchRunFlags) planRun(
	term console.Terminal, s *launch.Spec,
) (cfg config.Config, p launch.Plan, project launch.Project, err error) {
	if cfg, err = c.loadConfig(); err != nil {
		return cfg, p, project, err
	}
	if err := c.nameLaunch(s, cfg.Name); err != nil {
		return cfg, p, project, err
	}
	prefix := s.Name + "-" // a process has the name of its pod
	if s.Kind != launch.KubernetesRun {
		prefix = ""
	}
	if p, err = launch.NewPlan(prefix, s.Nodes, c.Workers, cfg.Clients.CountExpected()); err == nil {
		err = p.Check(cfg)
	}
	if err != nil {
		return cfg, p, project, err
	}
	if s.Needs, err = c.estimateNeeds(cfg, c.Workers, c.launchFlags); err != nil {
		return cfg, p, project, err
	}
	project, err = c.packRun(term, cfg, s)
	return cfg, p, project, err
}

func (c *launchRunFlags) loadConfig() (config.Config, error) {
	if c.Name != "" {
		c.Set = append(c.Set, "name="+strconv.Quote(c.Name))
	}
	cfg, err := config.Load(c.Config, c.Set)
	if err != nil {
		return cfg, err
	}
	return cfg, cfg.CheckRunsWithoutSites()
}

// packRun adds to the spec what follows from the config, packs the run's files, and describes the run.
func (c *launchRunFlags) packRun(term console.Terminal, cfg config.Config, s *launch.Spec) (launch.Project, error) {
	s.IsPrivate, s.NodesReadData = cfg.Privacy.Enabled(), cfg.Evaluate.By == "node"
	s.HasOwnData = s.Traits().NamesMachines && cfg.Clients.OwnData
	project, err := packLaunchedRun(c.Config, cfg, *s)
	if err != nil {
		return project, err
	}
	describeLaunchedRun(term, cfg)
	if project.Warning != "" {
		fmt.Fprintf(term.Err, "weir: warning: %s\n", project.Warning)
	}
	// Results may depend on the threads, so they are a key of the config, and follow from no flag.
	if t, _ := cfg.Problem.Config.(program.Config); s.Needs.AssignsDevices && t.Threads+t.Processes == 0 && c.CPUs >= 2*c.GPUs {
		fmt.Fprintf(term.Err, "weir: each trainer has one thread; to use all cores, add --set problem.threads=%d\n", c.CPUs/c.GPUs)
	}
	return project, nil
}

func packLaunchedRun(file string, cfg config.Config, s launch.Spec) (launch.Project, error) {
	return launch.PackRun(file, cfg, s, func(root, path string) bool {
		return isKeyOrResult(root, path) || s.HasOwnData && !s.SendsTables && isTableFile(path)
	})
}

// describeLaunchedRun prints what weir sim says of a config before it trains.
func describeLaunchedRun(term console.Terminal, cfg config.Config) {
	printWarnings(term, cfg)
	progress := display.NewProgress(term.Err, cfg, false)
	progress.ShowsScript = cfg.Problem.IsPrepared()
	progress.PrintMethods(cfg)
	progress.PrintChoices(cfg.DescribeRun().Choices)
}

type launchKubernetesCmd struct {
	launchRunFlags
	imageFlags
	Nodes int `default:"3" placeholder:"N" help:"Number of coordinator nodes (default: 3)."`
}

// Run writes the manifests of a run.
func (c *launchKubernetesCmd) Run(term console.Terminal) error {
	s, err := c.newSpec(launch.KubernetesRun)
	if err != nil {
		return err
	}
	s.Nodes = c.Nodes
	cfg, plan, project, err := c.planRun(term, &s)
	if err != nil {
		return err
	}
	c.warnOfImageNeeds(term, cfg)
	return c.createLaunch(term, s, plan, project)
}

type launchSlurmCmd struct {
	launchRunFlags
	dataFlag
	shellFlags
	Nodes  int      `default:"1" placeholder:"N" help:"Number of coordinator nodes (default: 1, since Slurm ends a job that loses a machine)."`
	Sbatch []string `sep:"none" placeholder:"OPTION" help:"An option for the job, such as --sbatch=--time=4:00:00. May be repeated."`
}

// Run writes the job of a run.
func (c *launchSlurmCmd) Run(term console.Terminal) error {
	for _, option := range c.Sbatch {
		if !strings.HasPrefix(option, "-") || strings.Contains(option, "\n") {
			return console.Usagef("--sbatch %q: must be one option of sbatch, as in --sbatch=--time=4:00:00", option)
		}
	}
	data, err := filepath.Abs(c.Data)
	if err != nil {
		return err
	}
	s := launch.Spec{Kind: launch.SlurmRun, Nodes: c.Nodes, Data: data, SbatchOptions: c.Sbatch}
	if s.Environment, err = c.newEnvironment(); err != nil {
		return err
	}
	_, plan, project, err := c.planRun(term, &s)
	if err != nil {
		return err
	}
	if c.Parameters == 0 { // Slurm enforces the request, so an assumption could kill the job
		s.Needs.WorkerMemory = 0
	}
	return c.createLaunch(term, s, plan, project)
}

type launchSweepCmd struct {
	File  string   `arg:"" help:"The sweep, a YAML file, or the config of one run."`
	Over  []string `sep:"none" placeholder:"KEY=A,B" help:"Run every config with each of these values, as in weir sweep."`
	Seeds int      `placeholder:"N" help:"Runs of each config (default: the file's, or 3)."`
	modelFlags
	launchFlags
	imageFlags
}

// Run writes the manifests of a sweep, with a shard for each worker.
func (c *launchSweepCmd) Run(term console.Terminal) error {
	s, err := c.newSpec(launch.KubernetesSweep)
	if err != nil {
		return err
	}
	if info, err := os.Stat(c.File); err == nil && info.IsDir() || strings.HasSuffix(c.File, ".py") {
		return console.Usagef("%s: must be a YAML file; in the folder of a Flower app, weir init writes one", c.File)
	}
	if c.File, err = builtin.ResolveSweep(c.File, len(c.Over) > 0); err != nil {
		return err
	}
	spec, err := sweep.ReadSpec(c.File)
	if err != nil {
		return err
	}
	if c.Workers < 1 || c.Seeds < 0 {
		return console.Usagef("--workers and --seeds must be at least 1")
	}
	seeds := cmp.Or(c.Seeds, spec.Seeds)
	spec.Seeds = 1 // other seeds need no other files
	configs, err := spec.ExpandConfigs(c.File, c.Set, c.Over)
	if err = cmp.Or(err, c.nameLaunch(&s, strings.TrimSuffix(filepath.Base(c.File), filepath.Ext(c.File))+"-sweep")); err != nil {
		return err
	}
	if len(configs) == 0 {
		return console.Usagef("%s: has no runs", c.File)
	}
	root := builtin.FindRoot(c.File)
	packedName, err := filepath.Rel(root, c.File)
	if err != nil {
		return err
	}
	s.Shards, s.SweepArgs = min(c.Workers, len(configs)*seeds), []string{filepath.ToSlash(packedName), fmt.Sprint("--seeds=", seeds)}
	for _, set := range c.Set {
		s.SweepArgs = append(s.SweepArgs, "--set="+set)
	}
	for _, over := range c.Over {
		s.SweepArgs = append(s.SweepArgs, "--over="+over)
	}
	for _, cfg := range configs { // a simulation holds what a node and all workers would
		needs, err := c.estimateNeeds(cfg, 1, c.launchFlags)
		if err != nil {
			return err
		}
		if needs.WorkerMemory += needs.NodeMemory; needs.WorkerMemory > s.Needs.WorkerMemory {
			s.Needs = needs
		}
	}
	var files []string
	for _, r := range spec.Runs {
		files = append(files, r.Config)
	}
	project, err := launch.PackSweep(root, c.File, slices.Compact(files), configs, isKeyOrResult)
	if err != nil {
		return err
	}
	c.warnOfImageNeeds(term, configs[0])
	return c.createLaunch(term, s, launch.Plan{}, project)
}

type launchSiteCmd struct {
	Invitation string `arg:"" help:"The invitation printed by weir invite, in quotes."`
	Policy     string `required:"" placeholder:"F" help:"The site's site.yaml. To change it, repeat this command, and apply the manifests again."`
	launchFlags
	imageFlags
}

// Run writes the manifests of a site.
func (c *launchSiteCmd) Run(term console.Terminal) error {
	var invitation member.Invitation
	if err := invitation.UnmarshalText([]byte(c.Invitation)); err != nil {
		return console.Usagef("the invitation %v", err)
	}
	s, err := c.newSpec(launch.KubernetesSite)
	if err = cmp.Or(err, c.nameLaunch(&s, "site-"+invitation.Name)); err != nil {
		return err
	}
	text, err := config.ReadFile(c.Policy)
	if err != nil {
		return console.Usagef("--policy %s: %v", c.Policy, err)
	}
	if _, err := config.Decode(c.Policy, text, new(agent.SiteConfig)); err != nil {
		return err
	}
	s.Needs = launch.NewSiteNeeds(c.CPUs, c.GPUs)
	project, err := launch.PackSite(c.Policy, strings.TrimSpace(c.Invitation))
	if err != nil {
		return err
	}
	return c.createLaunch(term, s, launch.Plan{}, project)
}
