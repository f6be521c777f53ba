package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/cli/internal/launch/slurm"
	"weir/config"
	"weir/internal/build"
	"weir/service/bundle"
)

// launchStepCmd has the commands that pods, Slurm jobs and the machines of ssh run. Archives go to stdout.
type launchStepCmd struct {
	Unpack   stepUnpackCmd   `cmd:""`
	Idle     stepIdleCmd     `cmd:""`
	Results  stepResultsCmd  `cmd:""`
	Folder   stepFolderCmd   `cmd:""`
	HandOver stepHandOverCmd `cmd:""`
	Receive  stepReceiveCmd  `cmd:""`
	Probe    stepProbeCmd    `cmd:""`
	Place    stepPlaceCmd    `cmd:""`
	Task     stepTaskCmd     `cmd:""`
	End      stepEndCmd      `cmd:""`
	Install  stepInstallCmd  `cmd:""`
	LinkOwn  stepLinkOwnCmd  `cmd:""`
	Await    stepAwaitCmd    `cmd:""`
	Reach    stepReachCmd    `cmd:""`
	Build    stepBuildCmd    `cmd:""`

	Scripts     stepScriptsCmd     `cmd:""`
	Phases      stepPhasesCmd      `cmd:""`
	ScriptFiles stepScriptFilesCmd `cmd:""`
	Written     stepWrittenCmd     `cmd:""`
	Undo        stepUndoCmd        `cmd:""`
	Link        stepLinkCmd        `cmd:""`
	Parameters  stepParametersCmd  `cmd:""`
	Package     stepPackageCmd     `cmd:""`
	Listen      stepListenCmd      `cmd:""`
	Connect     stepConnectCmd     `cmd:""`
	Copies      stepCopiesCmd      `cmd:""`
	Ranks       stepRanksCmd       `cmd:""`
	GiveFiles   stepGiveFilesCmd   `cmd:""`
	TakeFiles   stepTakeFilesCmd   `cmd:""`
}

type stepCopiesCmd struct {
	Verb    string           `arg:"" enum:"missing,receive,link"`
	Store   launch.CopyStore `arg:""`
	Project string           `arg:""`
}

// Run does one step for the files of --copy that stdin lists.
func (c *stepCopiesCmd) Run(term console.Terminal) error {
	files, contents, err := launch.ReadCopyList(os.Stdin)
	switch {
	case err != nil:
	case c.Verb == "missing":
		_, err = fmt.Fprint(term.Out, c.Store.MarkMissing(files, c.Project))
	case c.Verb == "receive":
		err = c.Store.Receive(files, contents)
	default:
		err = c.Store.LinkInto(files, c.Project)
	}
	return err
}

type stepListenCmd struct {
	Addresses []string `arg:""`
}

// Run holds the ports of a node until stdin ends.
func (c *stepListenCmd) Run(ctx context.Context, term console.Terminal) error {
	return launch.HoldPorts(ctx, os.Stdin, term.Out, c.Addresses)
}

type stepConnectCmd struct {
	Addresses []string `arg:""`
}

// Run prints for each address whether this machine can connect to it.
func (c *stepConnectCmd) Run(ctx context.Context, term console.Terminal) error {
	_, err := fmt.Fprintln(term.Out, strings.Join(launch.TryPorts(ctx, c.Addresses), "\n"))
	return err
}

type stepPackageCmd struct {
	Dir string `arg:""`
}

// Run unpacks weir's Python package.
func (c *stepPackageCmd) Run() error { return launch.UnpackPackage(c.Dir) }

type stepInstallCmd struct {
	Dir string `arg:""`
	Own string `type:"path"` // the folder of the machine's own files
}

// Run unpacks the project on stdin.
func (c *stepInstallCmd) Run() error {
	if c.Own == "" {
		return launch.ReceiveProject(os.Stdin, c.Dir)
	}
	if err := launch.UnlinkOwnFiles(c.Own, filepath.Join(c.Dir, bundle.FilesFolder)); err != nil {
		return err
	}
	return launch.ReceiveProject(os.Stdin, c.Dir)
}

type stepLinkOwnCmd struct {
	Dir string `arg:""`
	Own string `arg:"" type:"path"`
}

// Run links the machine's own files into the project.
func (c *stepLinkOwnCmd) Run() error {
	return launch.LinkOwnFiles(c.Own, filepath.Join(c.Dir, bundle.FilesFolder))
}

type stepAwaitCmd struct {
	Dir    string `arg:""`
	Digest string
}

// Run holds a pod back until it has a project that was too large for its manifests.
func (c *stepAwaitCmd) Run(ctx context.Context, term console.Terminal) error {
	fmt.Fprintln(term.Err, "waiting for weir launch start or wait to upload the project")
	return launch.AwaitProject(ctx, c.Dir, c.Digest)
}

type stepReachCmd struct {
	Cluster string `arg:""`
	Wait    time.Duration
}

// Run fails unless this machine can connect to a node.
func (c *stepReachCmd) Run(ctx context.Context) error {
	return launch.AwaitNodes(ctx, c.Cluster, c.Wait)
}

type stepBuildCmd struct{}

// Run prints what equal builds for different systems have in common.
func (stepBuildCmd) Run(term console.Terminal) error {
	_, err := fmt.Fprintln(term.Out, build.Version())
	return err
}

type stepUnpackCmd struct {
	Parts string `arg:""`
	Dir   string `arg:""`
}

// Run unpacks the project in a new pod.
func (c *stepUnpackCmd) Run() error { return launch.UnpackProject(c.Parts, c.Dir) }

type stepIdleCmd struct{}

// maxIdleTime ends a pod that an interrupted command has left behind.
const maxIdleTime = 12 * time.Hour

// Run keeps a pod alive while files are copied.
func (stepIdleCmd) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-time.After(maxIdleTime):
	}
	return nil
}

type stepResultsCmd struct {
	ID      string `arg:""`
	Dir     string `arg:""`
	Project string
	Private bool
	Wait    time.Duration

	WithoutFiles, WithoutModels bool
}

// Run archives the results of a process.
func (c *stepResultsCmd) Run(ctx context.Context, term console.Terminal) error {
	launch.AwaitRecord(ctx, c.Dir, c.Wait)
	if c.WithoutModels {
		return launch.WriteResultsWithoutModels(term.Out, c.ID, c.Dir)
	}
	if c.WithoutFiles {
		return launch.WriteResultsWithoutFiles(term.Out, c.ID, c.Dir)
	}
	return launch.WriteResults(term.Out, c.ID, c.Dir, c.Project, c.Private)
}

type stepFolderCmd struct {
	Dir string `arg:""`
}

// Run archives a folder.
func (c *stepFolderCmd) Run(term console.Terminal) error { return launch.WriteFolder(term.Out, c.Dir) }

type stepHandOverCmd struct {
	Dir     string           `arg:""`
	Clients config.ClientIDs `arg:""`
}

// Run archives the files of clients that move to another worker.
func (c *stepHandOverCmd) Run(term console.Terminal) error {
	return launch.HandOverClients(term.Out, c.Dir, c.Clients)
}

type stepReceiveCmd struct {
	Dir string `arg:""`
}

// Run extracts the files of clients from stdin.
func (c *stepReceiveCmd) Run() error {
	umask(0o077)
	return launch.ExtractArchive(os.Stdin, c.Dir)
}

// withSlurmTask calls use with the launch, and with this process's place in its job.
func (a launchArg) withSlurmTask(use func(slurm.Job, slurm.Task) error) error {
	l, err := launch.Open(a.Dir)
	if err != nil {
		return err
	}
	task, err := slurm.ReadTask()
	if err != nil {
		return err
	}
	return use(slurm.NewJob(l), task)
}

type stepProbeCmd struct{ launchArg }

// Run prints the addresses of this task's nodes.
func (c *stepProbeCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withSlurmTask(func(j slurm.Job, t slurm.Task) error { return j.ProbeMachine(ctx, term.Out, t) })
}

type stepPlaceCmd struct{ launchArg }

// Run writes a job's cluster file for the addresses on stdin.
func (c *stepPlaceCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(l *launch.Launch, _ launch.Backend) error {
		defer printStartNote(term, l)
		return slurm.NewJob(l).PlaceNodes(ctx, os.Stdin)
	})
}

type stepTaskCmd struct{ launchArg }

// Run runs the processes of one task.
func (c *stepTaskCmd) Run(ctx context.Context) error {
	return c.withSlurmTask(func(j slurm.Job, t slurm.Task) error { return j.RunTask(ctx, t) })
}

type stepEndCmd struct{ launchFetchCmd }

// Run makes the run folder at the end of a job, and gives the job its exit status.
func (c *stepEndCmd) Run(ctx context.Context, term console.Terminal) error {
	return c.withBackend(term, func(l *launch.Launch, b launch.Backend) error {
		job := slurm.NewJob(l)
		if job.RequeueBrokenJob(ctx) {
			return nil
		}
		return c.reportOutcome(ctx, term, l, b, job.CheckLastJob())
	})
}
