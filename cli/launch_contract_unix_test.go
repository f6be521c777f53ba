//go:build unix

package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/suite"
	"weir/trainer"
)

// The contract of launch.Backend, with scripted answers of ssh, Slurm and kubectl, in virtual time. Only the
// labs of tests/launch show that the answers are true.

// scriptedCluster answers the commands of one back end.
type scriptedCluster interface {
	run(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error
	// countWorkers returns the number of workers that run, or are queued to.
	countWorkers() int
	isEmpty() bool
	// locateState returns the folder of a process, which may not exist.
	locateState(id string) string
	// endRun ends the processes as a finished run does.
	endRun()
	// loseMachine cuts off the machine of the second worker.
	loseMachine()
}

// contractKind is a back end, and the commands at which its changes can fail late.
type contractKind struct {
	spec               launch.Spec
	newCluster         func(*testing.T, *launch.Launch) scriptedCluster
	lastStart, lastAdd string
}

var contractKinds = []contractKind{
	{
		launch.Spec{Kind: launch.SSHRun, Machines: []launch.Machine{{Destination: "a", Address: "127.0.0.1"}, {Destination: "b"}}},
		newScriptedSSH, "--id worker-1 ", "--id worker-2 ",
	},
	{launch.Spec{Kind: launch.SlurmRun}, newScriptedSlurm, "release", "release"},
	{launch.Spec{Kind: launch.KubernetesRun, Image: "weir:1"}, newScriptedKubernetes, "apply --filename=/", "rollout"},
}

// contractRun is a launch of one node, two workers and six clients.
type contractRun struct {
	contractKind
	*testing.T
	launch  *launch.Launch
	cluster scriptedCluster
	term    console.Terminal
	fault   commandFault
}

// commandFault changes the next command whose line has some text.
type commandFault struct {
	text  string
	apply func(in io.Reader, out io.Writer, run func(io.Reader, io.Writer) error) error
}

func newContractRun(t *testing.T, kind contractKind) *contractRun {
	r := &contractRun{contractKind: kind, T: t, term: console.Terminal{Out: io.Discard, Err: io.Discard}}
	s, prefix := kind.spec, ""
	if s.Name, s.Nodes, s.Needs.CPUs = "run", 1, 1; s.Image != "" {
		prefix = "run-"
	}
	cfg, err := config.New("clients.count=6")
	r.require(err)
	plan, err := launch.NewPlan(prefix, 1, 2, 6)
	r.require(err)
	project, err := packLaunchedRun(filepath.Join(t.TempDir(), "run.yaml"), cfg, s)
	r.require(err)
	r.launch, err = launch.Create(t.TempDir(), s, plan, project, findLauncher(s.Kind).WriteFiles)
	r.require(err)
	r.cluster = kind.newCluster(t, r.launch)
	return r
}

func (r *contractRun) require(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// openBackend reads the launch's folder again, as every command does.
func (r *contractRun) openBackend() launch.Backend {
	l, err := launch.Open(r.launch.Dir)
	r.require(err)
	r.launch = l
	fault := r.fault
	r.fault = commandFault{}
	isDue := make(chan bool, 1)
	isDue <- fault.apply != nil
	close(isDue)
	return findLauncher(l.Kind).NewBackend(l, r.term,
		func(ctx context.Context, env []string, in io.Reader, out io.Writer, name string, args ...string) error {
			run := func(in io.Reader, out io.Writer) error { return r.cluster.run(ctx, env, in, out, name, args...) }
			if line := strings.Join(args, " "); strings.Contains(line, fault.text) && !strings.Contains(line, "--dry-run") && <-isDue {
				return fault.apply(in, out, run)
			}
			return run(in, out)
		})
}

// loseAnswer lets a command take effect, and then fail.
func (r *contractRun) loseAnswer(text string) {
	r.fault = commandFault{text, func(in io.Reader, out io.Writer, run func(io.Reader, io.Writer) error) error {
		return errors.Join(run(in, out), errors.New("the connection is lost"))
	}}
}

// cutStream lets only the first bytes of a command's output or input arrive, without an error. wasCut reports
// whether there were more.
func (r *contractRun) cutStream(text string, isInput bool, size int) (wasCut *bool) {
	wasCut = new(bool)
	r.fault = commandFault{text, func(in io.Reader, out io.Writer, run func(io.Reader, io.Writer) error) error {
		var whole bytes.Buffer
		if isInput {
			_, err := whole.ReadFrom(in)
			*wasCut = whole.Len() > size
			return errors.Join(err, run(io.LimitReader(&whole, int64(size)), out))
		}
		err := run(in, &whole)
		*wasCut = whole.Len() > size
		out.Write(whole.Next(size)) //nolint:errcheck // the receiver reports it
		return err
	}}
	return wasCut
}

// slowWriter stalls for longer than an exited program's output stays open, and then takes small pieces.
type slowWriter struct {
	out        io.Writer
	hasStalled bool
}

func (w *slowWriter) Write(p []byte) (int, error) {
	for piece := range slices.Chunk(p, cutInterval) {
		if _, err := w.out.Write(piece); err != nil {
			return 0, err
		}
		if !w.hasStalled {
			w.hasStalled = true
			time.Sleep(1500 * time.Millisecond)
		}
	}
	return len(p), nil
}

func (r *contractRun) slowOutput(text string) {
	r.fault = commandFault{text, func(in io.Reader, out io.Writer, run func(io.Reader, io.Writer) error) error {
		return run(in, &slowWriter{out: out})
	}}
}

func (r *contractRun) start() { r.require(r.openBackend().Start(r.Context())) }

func (r *contractRun) addWorker() error {
	if r.launch.Traits().NamesMachines {
		return r.openBackend().Scale(r.Context(), launch.Resize{Add: []string{"c"}})
	}
	return r.openBackend().Scale(r.Context(), launch.Resize{Workers: 3})
}

// writeClientFiles gives each client of the first two workers a file, whose name is format with its id.
func (r *contractRun) writeClientFiles(format string, size int) {
	for _, w := range r.launch.Plan.Workers {
		for id := range w.Clients.All() {
			path := filepath.Join(r.cluster.locateState(w.ID), fmt.Sprintf(format, id))
			r.require(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, bytes.Repeat([]byte{byte(id)}, size), 0o600)))
		}
	}
}

func (r *contractRun) checkClientFile(path string, id uint32, size int) {
	if got, _ := os.ReadFile(path); !bytes.Equal(got, bytes.Repeat([]byte{byte(id)}, size)) {
		r.Fatalf("%s has %d bytes, want %d", path, len(got), size)
	}
}

func (r *contractRun) finish(stateBytes int) {
	r.start()
	dir := filepath.Join(r.cluster.locateState(r.launch.Plan.Nodes[0]), "run")
	r.require(errors.Join(os.CopyFS(dir, os.DirFS("testdata/released/eaef009d/simulation")), os.WriteFile(dir+"/report.html", nil, 0o600)))
	r.writeClientFiles("clients/%d.state", stateBytes)
	r.cluster.endRun()
}

func (r *contractRun) fetch() error {
	b := r.openBackend()
	c := launchFetchCmd{Out: r.launch.Dir + "-results"}
	_, err := c.fetchResults(r.Context(), r.term, r.launch, b, launch.Finished)
	return err
}

func (r *contractRun) delete() error {
	b := r.openBackend()
	return new(launchDeleteCmd).deleteState(r.Context(), r.term, r.launch, b)
}

func (r *contractRun) requireDeleteRefuses() {
	if err := r.delete(); !strings.Contains(fmt.Sprint(err), "not fetched") || r.cluster.isEmpty() {
		r.Fatalf("delete: %v", err)
	}
}

func (r *contractRun) requireDelivery(stateBytes int) {
	for id := range uint32(6) {
		r.checkClientFile(fmt.Sprintf("%s-results/clients/%d.state", r.launch.Dir, id), id, stateBytes)
	}
	r.require(r.delete())
}

// requireWorkers checks the cluster, the launch's folder, and that each worker has its clients' files.
func (r *contractRun) requireWorkers(count, stateBytes int) {
	if r.openBackend(); r.cluster.countWorkers() != count || len(r.launch.Plan.Workers) != count {
		r.Fatalf("%d workers run, and the launch has %v, want %d", r.cluster.countWorkers(), r.launch.Plan.Workers, count)
	}
	for _, w := range r.launch.Plan.Workers {
		for id := range w.Clients.All() {
			r.checkClientFile(fmt.Sprintf("%s/client-%d.state", r.cluster.locateState(w.ID), id), id, stateBytes)
		}
	}
}

const (
	smallStateBytes = 600
	largeStateBytes = 15_000 // three exceed one read of a pipe, and fit into its buffer
	cutInterval     = 300
)

// cutEverywhere calls attempt with growing sizes, until nothing is cut. Only the full form cuts often.
func (r *contractRun) cutEverywhere(attempt func(size int) (wasCut bool)) {
	step := cutInterval
	if !strings.Contains(r.Name(), "_Full") {
		step = 512 + 1024 // between two files, where package tar sees no fault
	}
	size := 0
	for attempt(size) {
		size += step
	}
	if size == 0 {
		r.Fatal("nothing was cut")
	}
}

func cutMove(r *contractRun, command string, isInput bool) {
	r.start()
	r.writeClientFiles("client-%d.state", smallStateBytes)
	r.cutEverywhere(func(size int) bool {
		wasCut := r.cutStream(command, isInput, size)
		if err := r.addWorker(); (err != nil) != *wasCut {
			r.Fatalf("after %d bytes: %v", size, err)
		} else if err != nil {
			r.requireWorkers(2, smallStateBytes)
			r.requireDeleteRefuses()
		}
		return *wasCut
	})
	r.requireWorkers(3, smallStateBytes)
}

var contractScenarios = []struct {
	name string
	// needsTransfers is set if the scenario needs machines with files of their own.
	needsTransfers, isLong, isInRealTime bool
	play                                 func(r *contractRun)
}{
	{name: "a first start that fails leaves nothing", play: func(r *contractRun) {
		r.loseAnswer(r.lastStart)
		if err := r.openBackend().Start(r.Context()); !errors.As(err, new(*launch.UndoneError)) || !r.cluster.isEmpty() {
			r.Fatalf("the cluster is empty: %v, after %v", r.cluster.isEmpty(), err)
		}
		if r.start(); r.cluster.countWorkers() != 2 {
			r.Errorf("the second start runs %d workers", r.cluster.countWorkers())
		}
	}},
	{name: "a resize that fails leaves the old workers", play: func(r *contractRun) {
		r.start()
		r.writeClientFiles("client-%d.state", smallStateBytes)
		r.loseAnswer(r.lastAdd)
		if err := r.addWorker(); !errors.As(err, new(*launch.UndoneError)) {
			r.Fatal(err)
		}
		r.requireWorkers(2, smallStateBytes)
	}},
	{name: "delete refuses while results are unfetched", play: func(r *contractRun) {
		r.finish(smallStateBytes)
		r.requireDeleteRefuses()
		r.require(r.fetch())
		r.requireDelivery(smallStateBytes)
	}},
	{name: "delete fetches again what an earlier release has fetched", isLong: true, play: func(r *contractRun) {
		r.finish(smallStateBytes)
		r.require(r.fetch())
		results := r.launch.ReadResults()
		results.IsVerified = false
		r.require(errors.Join(r.launch.RecordResults(results), os.RemoveAll(results.Dir+"/clients")))
		r.require(r.delete())
		r.checkClientFile(results.Dir+"/clients/5.state", 5, smallStateBytes)
	}},
	{name: "a lost machine gives missing results", needsTransfers: true, play: func(r *contractRun) {
		r.finish(smallStateBytes)
		r.cluster.loseMachine()
		if err := r.openBackend().Fetch(r.Context(), r.TempDir(), launch.Finished); !errors.As(err, new(*launch.MissingResults)) {
			r.Fatal(err)
		}
		r.require(r.fetch())
		r.requireDeleteRefuses()
	}},
	{name: "a fetch that is cut fails", needsTransfers: true, isLong: true, play: func(r *contractRun) {
		r.finish(smallStateBytes)
		r.cutEverywhere(func(size int) bool {
			wasCut := r.cutStream("results "+r.launch.Plan.Workers[1].ID, false, size)
			if err := r.fetch(); errors.Is(err, launch.ErrIncomplete) != *wasCut {
				r.Fatalf("after %d bytes: %v", size, err)
			} else if err != nil {
				r.requireDeleteRefuses()
			}
			return *wasCut
		})
		r.requireDelivery(smallStateBytes)
	}},
	{name: "a move whose sender is cut fails", needsTransfers: true, isLong: true, play: func(r *contractRun) {
		cutMove(r, "step hand-over", false)
	}},
	{name: "a move whose receiver is cut fails", needsTransfers: true, isLong: true, play: func(r *contractRun) {
		cutMove(r, "step receive", true)
	}},
	{name: "a slow fetch is complete", needsTransfers: true, isLong: true, isInRealTime: true, play: func(r *contractRun) {
		r.finish(largeStateBytes)
		r.slowOutput("results " + r.launch.Plan.Workers[1].ID)
		r.require(r.fetch())
		r.requireDelivery(largeStateBytes)
	}},
	{name: "a slow move is complete", needsTransfers: true, isLong: true, isInRealTime: true, play: func(r *contractRun) {
		r.start()
		r.writeClientFiles("client-%d.state", 3*largeStateBytes)
		r.slowOutput("step hand-over")
		r.require(r.addWorker())
		r.requireWorkers(3, 3*largeStateBytes)
	}},
}

func TestAPauseNamesTheWorkersThatLostARound(t *testing.T) {
	t.Parallel()
	r := newContractRun(t, contractKinds[0])
	r.require((&launchStartCmd{Drain: new(10 * time.Minute)}).saveDrainTimeout(r.launch))
	var said strings.Builder
	r.term.Err = &said
	hasFlag := false
	r.fault = commandFault{"--drain=600s", func(in io.Reader, out io.Writer, run func(io.Reader, io.Writer) error) error {
		hasFlag = true
		return run(in, out)
	}}
	r.start()
	r.require(os.WriteFile(r.cluster.locateState("worker-1")+".log", []byte("drain timed out before all rounds were finished\n"), 0o600))
	r.require(r.openBackend().Pause(r.Context()))
	if !hasFlag || !strings.Contains(said.String(), "warning: worker-1 stopped within a round") {
		t.Errorf("the workers have --drain: %v; the pause said %q", hasFlag, &said)
	}
	said.Reset()
	r.start()
	if r.require(r.openBackend().Pause(r.Context())); said.Len() > 0 {
		t.Errorf("the next pause said %q", &said)
	}
}

func TestAPauseAdvisesNoLongerWaitForAStuckScript(t *testing.T) {
	t.Parallel()
	r := newContractRun(t, contractKinds[0])
	var said strings.Builder
	r.term.Err = &said
	r.start()
	r.launch.IsFromRun = true
	r.require(r.launch.Save())
	for _, w := range r.launch.Plan.Workers {
		r.require(os.WriteFile(r.cluster.locateState(w.ID)+".log", []byte("drain timed out before all rounds were finished\n"), 0o600))
	}
	logs := filepath.Join(r.cluster.locateState("worker-1"), "trainers")
	r.require(os.MkdirAll(logs, 0o700))
	for client := range r.launch.Plan.Workers[1].Clients.All() {
		file := filepath.Join(logs, fmt.Sprint(client, trainer.StuckSuffix))
		r.require(os.WriteFile(file, []byte("train.py:7: NameError: name 'los' is not defined\n"), 0o600))
	}
	r.require(r.openBackend().Pause(r.Context()))
	if !strings.Contains(said.String(), "warning: worker-0 stopped within a round") {
		t.Errorf("only the scripts of worker-1 are stuck, but the pause said %q", &said)
	}
}

func TestAnUnusableDrainTimeoutIsRefused(t *testing.T) {
	for kind, drain := range map[launch.Kind]time.Duration{launch.SSHRun: 0, launch.SlurmRun: time.Hour, launch.KubernetesRun: time.Hour} {
		err := (&launchStartCmd{Drain: &drain}).saveDrainTimeout(&launch.Launch{Dir: t.TempDir(), Spec: launch.Spec{Kind: kind}})
		if err == nil || !strings.HasPrefix(err.Error(), "--drain") {
			t.Errorf("%s, %v: got %v", kind, drain, err)
		}
	}
}

func TestLaunchContract(t *testing.T) { playContract(t, false) }

func TestLaunchContract_Long(t *testing.T) {
	suite.Long(t)
	playContract(t, true)
}

func TestLaunchContract_Full(t *testing.T) {
	suite.Full(t)
	playContract(t, true)
}

func playContract(t *testing.T, isLong bool) {
	t.Parallel()
	for _, kind := range contractKinds {
		for _, s := range contractScenarios {
			if s.needsTransfers && kind.spec.Traits().SharesFiles || s.isLong != isLong {
				continue
			}
			t.Run(string(kind.spec.Kind)+"/"+s.name, func(t *testing.T) {
				t.Parallel()
				if play := func(t *testing.T) { s.play(newContractRun(t, kind)) }; s.isInRealTime {
					play(t)
				} else {
					synctest.Test(t, play)
				}
			})
		}
	}
}

func globFiles(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	return names
}
