// Package cli is the command line of weir. To build a weir with custom algorithms, write a program
// that imports the packages that register them, and calls Main.
//
// Results go to stdout, progress and errors to stderr. With --json, stdout holds one JSON document
// and nothing else. An error says what is wrong and what would be right. The exit status is 0 for
// success, 1 for a failure or an interrupt, and 2 for an invalid command line or config.
package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"

	"github.com/alecthomas/kong"

	"weir/cli/console"
	"weir/config"
	"weir/coordinator/quorum"
	"weir/internal/build"
	"weir/internal/capacity"
	"weir/internal/supervise"
	"weir/service/member"
	"weir/trainer"
	"weir/transport"
	"weir/worker"
)

const (
	exitOK         = 0
	exitFailure    = 1
	exitUsage      = supervise.ExitPermanent // 2
	exitTerminated = supervise.ExitTerminated
)

// commands lists the subcommands of weir, each in its own file, grouped as in help --all.
type commands struct {
	Init     initCmd     `cmd:"" group:"runs" help:"Write a starter config, and a PyTorch trainer to edit."`
	Run      runCmd      `cmd:"" group:"runs" help:"Train one script on several machines, or simulate them."`
	Sim      simCmd      `cmd:"" group:"runs" help:"Simulate a run on a virtual clock."`
	Sweep    sweepCmd    `cmd:"" group:"runs" help:"Compare configs, or values of a key, over several seeds."`
	Report   reportCmd   `cmd:"" group:"runs" help:"Make a report of one run, or compare several."`
	Evaluate evaluateCmd `cmd:"" group:"runs" help:"Measure a trained model, on this machine or at every site."`
	Apply    applyCmd    `cmd:"" group:"runs" help:"Apply a built-in model to the rows of a table."`
	Runs     runsCmd     `cmd:"" group:"runs" help:"List the runs in a folder, and how to resume unfinished ones."`
	Trace    traceCmd    `cmd:"" group:"runs" help:"Write a timeline of every round for Perfetto or OpenTelemetry."`
	Config   configCmd   `cmd:"" group:"runs" help:"List and explain every key of a config."`
	Data     dataCmd     `cmd:"" group:"runs" help:"List, check and download data sets."`
	Check    checkCmd    `cmd:"" group:"runs" help:"Check that a trainer's rounds are reproducible."`

	Up     upCmd     `cmd:"" group:"cluster" help:"Run a whole cluster on this machine."`
	Status statusCmd `cmd:"" group:"cluster" help:"Show the state of a running cluster, and its stragglers."`
	Top    topCmd    `cmd:"" group:"cluster" help:"Show a running cluster live in the terminal."`
	Logs   logsCmd   `cmd:"" group:"cluster" help:"Show the logs of a cluster on this machine."`
	Stop   stopCmd   `cmd:"" group:"cluster" help:"Stop a run on this machine cleanly, as Ctrl-C does."`

	Serve   serveCmd   `cmd:"" group:"queue" help:"Serve a queue of runs, for this machine or for a team."`
	Submit  submitCmd  `cmd:"" group:"queue" help:"Add a run to the queue."`
	Sites   sitesCmd   `cmd:"" group:"queue" help:"Add a site to a running run, or remove one."`
	Fetch   fetchCmd   `cmd:"" group:"queue" help:"Download a run and its newest model from the queue."`
	Delete  deleteCmd  `cmd:"" group:"queue" help:"Delete finished runs from the queue's servers."`
	Invite  inviteCmd  `cmd:"" group:"queue" help:"Invite a site, a person or a server to a team's service."`
	Login   loginCmd   `cmd:"" group:"queue" help:"Log in to a service with an invitation, to submit runs."`
	Join    joinCmd    `cmd:"" group:"queue" help:"Join a service as a site, and train for its runs."`
	Allow   allowCmd   `cmd:"" group:"queue" help:"Review and approve the programs submitted to this site."`
	Audit   auditCmd   `cmd:"" group:"queue" help:"List what has run on the data of this site."`
	Members membersCmd `cmd:"" group:"queue" help:"List the members of a service, or revoke one."`

	Launch      launchCmd      `cmd:"" group:"machines" help:"Launch a run on Kubernetes, under Slurm or over ssh."`
	Coordinator coordinatorCmd `cmd:"" group:"machines" help:"Run one coordinator node of a cluster."`
	Worker      workerCmd      `cmd:"" group:"machines" help:"Run one worker of a cluster, which hosts clients."`
	Nodes       nodesCmd       `cmd:"" group:"machines" help:"Add and remove coordinator nodes, or stop the run."`
	Keys        keysCmd        `cmd:"" group:"machines" help:"Create keys and certificates for the machines of a cluster."`
	Replay      replayCmd      `cmd:"" group:"machines" help:"Rebuild a run from its recorded log, and compare the digests."`

	Calibrate calibrateCmd `cmd:"" group:"predict" help:"Measure the clients' machines, from the record of a run."`
	Predict   predictCmd   `cmd:"" group:"predict" help:"Compare configs on measured machines, or find the bottleneck."`
	Tune      tuneCmd      `cmd:"" group:"predict" help:"Search for the hyperparameters that reach a target soonest."`

	Waterfill  waterfillCmd  `cmd:"" group:"more" help:"Solve a power control game by iterative water-filling."`
	Bench      benchCmd      `cmd:"" group:"more" help:"Measure how fast weir is on this machine."`
	Completion completionCmd `cmd:"" group:"more" help:"Print a shell completion script."`
	Man        manCmd        `cmd:"" group:"more" help:"Print the manual page."`
	Complete   completeCmd   `cmd:"" hidden:""`

	Version kong.VersionFlag `help:"Show the version of this binary."`
}

// commandGroups are the headings of the commands in help --all.
var commandGroups = []kong.Group{
	{Key: "runs", Title: "Simulate and compare:"},
	{Key: "cluster", Title: "Run and watch a cluster:"},
	{Key: "queue", Title: "Queue runs (experimental):"},
	{Key: "machines", Title: "Run it on several machines:"},
	{Key: "predict", Title: "Choose a policy for your machines:"},
	{Key: "more", Title: "More:"},
}

// errAlreadyReported ends a command with status 1 after the command has printed the reason itself.
var errAlreadyReported = errors.New("error already reported")

// Main runs weir with the arguments of the process, and then exits the process.
func Main() {
	if len(os.Args) > 1 && slices.Contains([]string{"coordinator", "worker", "up"}, os.Args[1]) {
		reexecWithRuntimeSettings()
	}
	supervise.Connect()
	supervise.ExitWith(run(os.Args[1:], console.Terminal{Out: os.Stdout, Err: os.Stderr}))
}

// newParser returns the parser of the command line.
func newParser(term console.Terminal, overrides ...kong.Option) *kong.Kong {
	options := []kong.Option{
		kong.Name("weir"),
		kong.Description("Asynchronous and federated training, simulated or on a cluster.\n\n" +
			"Start with your own script and weir run, or with:\n  weir sim few-sites   # or, in a clone: weir sim configs/quickstart.yaml"),
		kong.Writers(term.Out, term.Err),
		kong.Vars{"version": versionString()},
		kong.ExplicitGroups(commandGroups),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100}),
		kong.Help(printShortHelp),
	}
	parser := kong.Must(new(commands), append(options, overrides...)...)
	parser.Model.HelpFlag.Help = "Show this help."
	return parser
}

func run(args []string, term console.Terminal) int {
	var overrides []kong.Option
	if isHelpForAll(args) {
		args, overrides = []string{"--help"}, []kong.Option{kong.Help(kong.DefaultHelpPrinter)}
	}
	parsed, err := newParser(term, overrides...).Parse(expandAliases(args))
	if err != nil {
		command := "weir"
		if fault := (*kong.ParseError)(nil); errors.As(err, &fault) && fault.Context.Selected() != nil {
			command = fault.Context.Selected().FullPath()
		}
		text := missingValuePattern.ReplaceAllString(err.Error(), "needs a value")
		fmt.Fprintf(term.Err, "weir: %s (%s --help shows what there is)\n", text, command)
		return exitUsage
	}
	if err := resolveConfigNames(parsed); err != nil {
		return reportError(err, term)
	}
	ctx := catchSignals()
	parsed.BindTo(ctx, (*context.Context)(nil))
	ended := make(chan error, 1)
	go func() { ended <- parsed.Run(term) }()
	select {
	case err = <-ended:
	case <-ctx.signalledBeforeDone:
		err = context.Canceled
	}
	if supervise.IsDiskFull(err) {
		supervise.Report(supervise.Event{Kind: supervise.DiskFullExit})
	}
	return reportError(err, term)
}

// missingValuePattern matches kong's error for a flag whose value is missing at the end of the
// line.
var missingValuePattern = regexp.MustCompile(`expected .* value but got "EOL" .*`)

// expandAliases accepts the conventions of other programs: weir without arguments, weir help sim,
// weir version and weir -v.
func expandAliases(args []string) []string {
	if len(args) == 0 {
		return []string{"--help"}
	}
	switch args[0] {
	case "help":
		return append(args[1:], "--help")
	case "version", "-v":
		return []string{"--version"}
	}
	return args
}

// reportError prints err, if there is one, and returns the exit status for it.
func reportError(err error, term console.Terminal) int {
	var fault *config.Error
	var wrong console.UsageError
	switch {
	case err == nil:
		return exitOK
	case errors.Is(err, errAlreadyReported):
		return exitFailure
	case errors.Is(err, errTerminated):
		fmt.Fprintf(term.Err, "weir: %v\n", err)
		return exitTerminated
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(term.Err, "weir: interrupted")
		return exitFailure
	case errors.As(err, &fault):
		fmt.Fprintln(term.Err, err) // the message begins with the file and the line
		return exitUsage
	case errors.As(err, &wrong), isPermanentError(err):
		fmt.Fprintf(term.Err, "weir: %v\n", err)
		return exitUsage
	default:
		fmt.Fprintf(term.Err, "weir: %v\n", err)
		return exitFailure
	}
}

// isPermanentError reports whether a node or a worker would fail again with the same config and
// folder, so that a supervisor must not restart it. A folder that another process has locked is not
// a permanent error, since that process may be about to exit.
func isPermanentError(err error) bool {
	var folder *quorum.FolderError
	var refused *worker.RefusedError
	var unopened *worker.TrainerStartError
	return errors.As(err, &folder) || errors.As(err, &refused) || errors.As(err, &unopened) ||
		errors.Is(err, worker.ErrState) || errors.Is(err, worker.ErrRunFailed) ||
		errors.Is(err, member.ErrRevoked) || errors.Is(err, capacity.ErrInsufficient) ||
		errors.Is(err, transport.ErrNoKeys) || errors.Is(err, transport.ErrUnexpectedKeys) || errors.Is(err, trainer.ErrTrainingLost)
}

// versionString describes the binary: its build, Go version and platform.
func versionString() string {
	return fmt.Sprintf("%s, %s %s/%s", build.Version(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
