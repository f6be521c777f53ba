package launch

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/internal/atomicfile"
	"weir/internal/json"
)

// The files of a launch's folder.
const (
	SpecFile      = "weir-launch.json"
	manifestsFile = "manifests.yaml"
	jobFile       = "job.sbatch"
	clusterFile   = "cluster.yaml"
	keysFolder    = "keys"
	projectFile   = "project.tar.gz"
	resultsFile   = "results.json"
)

// DefaultParent holds the folders of launches without --out.
const DefaultParent = "launches"

// Kind is what a launch starts, and where.
type Kind string

// The kinds of launches.
const (
	KubernetesRun   Kind = "kubernetes"
	KubernetesSweep Kind = "kubernetes sweep"
	KubernetesSite  Kind = "kubernetes site"
	SlurmRun        Kind = "slurm"
)

// Spec is what the user has asked for. It cannot change under one name.
type Spec struct {
	Kind    Kind
	Name    string
	Project string // digest of the config and the files that travel with it
	Source  string // the project's folder on this machine
	Nodes   int
	Needs   Needs
	// IsPrivate keeps everything but the model on the workers.
	IsPrivate bool
	// NodesReadData is set if the nodes evaluate.
	NodesReadData bool

	Image, Namespace    string
	DataClaim, Download string
	SweepArgs           []string // the arguments of weir sweep; the first is relative to the project
	Shards              int

	Data          string   // folder of the data sets under Slurm
	SbatchOptions []string // further lines of the job script
}

// specFormat is the version of SpecFile. Release 0.5.0 wrote version 1 without a number.
const specFormat = 1

var errLaterFormat = errors.New("continue with the release of weir that wrote it, or a later one")

// Launch is the content of a launch's folder.
type Launch struct {
	Dir    string `json:"-"`
	Format int
	ID     string
	Spec
	Plan Plan
	// MaxWorkers is the most workers that the run has had. Removed workers may still hold results.
	MaxWorkers int
}

// Backend controls a launch that has been submitted.
type Backend interface {
	// Wait returns when the run has ended. The error is a *Failure if it has not ended well.
	Wait(ctx context.Context) error
	// Fetch copies the results into dir: those of a run as scripts/cluster collect unpacks them.
	Fetch(ctx context.Context, dir string, stage Stage) error
	// RunOperatorCommand runs weir status or weir nodes stop where it reaches the nodes.
	RunOperatorCommand(ctx context.Context, command OperatorCommand) error
	// Scale changes the number of workers. Clients keep their state.
	Scale(ctx context.Context, workers int) error
	// HasState reports whether Delete would destroy anything that the run has stored.
	HasState(ctx context.Context) (bool, error)
	// Delete ends all processes, and removes their state.
	Delete(ctx context.Context) error
}

// Stage is how far a run has come when its results are fetched.
type Stage int

// The stages.
const (
	Running Stage = iota
	Failed
	Finished
)

// OperatorCommand is a command that talks to a run's nodes.
type OperatorCommand int

// The operator's commands.
const (
	ShowStatus OperatorCommand = iota
	StopRun
)

// buildArgs returns the arguments of the command, for a machine that has the run's files at these paths.
func (c OperatorCommand) buildArgs(configPath, clusterPath, keysDir string, nodeAddresses []string) []string {
	if c == StopRun {
		return []string{"nodes", "stop", "--config=" + configPath, "--cluster=" + clusterPath, "--keys=" + keysDir}
	}
	args := []string{"status", "--keys=" + keysDir}
	for _, address := range nodeAddresses {
		args = append(args, "--at=https://"+address)
	}
	return args
}

// Failure says why a run that was started cannot finish.
type Failure struct{ Why string }

func (f *Failure) Error() string { return f.Why }

// pollInterval is how often a backend asks its cluster, and maxSilence how long it tolerates no answer.
const (
	pollInterval = 2 * time.Second
	maxSilence   = 2 * time.Minute
)

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// NewBackend returns the backend of a launch, which reports its progress to term.
func (l *Launch) NewBackend(term console.Terminal) Backend {
	if l.Kind == SlurmRun {
		return &slurm{Launch: l, term: term}
	}
	return &kubernetes{Launch: l, term: term}
}

// maxNameLength leaves room for the suffixes of objects in the 63 characters of a label.
const maxNameLength = 32

var (
	separatorPattern = regexp.MustCompile(`[^a-z0-9]+`)
	namePattern      = regexp.MustCompile(`^[a-z]`)
)

// ConvertName returns a run's name in the form that Kubernetes accepts.
func ConvertName(run string) (string, error) {
	name := strings.Trim(separatorPattern.ReplaceAllString(strings.ToLower(run), "-"), "-")
	if !namePattern.MatchString(name) || len(name) > maxNameLength {
		return "", console.Usagef("the name %q must begin with a letter, and have at most %d characters: choose one with --name",
			run, maxNameLength)
	}
	return name, nil
}

// Create makes the folder of a launch, and writes its manifests or its job. It refuses a folder that
// holds another launch, and changes nothing in one that holds the same.
func Create(dir string, s Spec, p Plan, project Project) (*Launch, error) {
	s.Project, s.Source = project.digest, project.source
	l := &Launch{Dir: dir, Format: specFormat, Spec: s, Plan: p, MaxWorkers: len(p.Workers)}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 { // a folder that cannot be read cannot be written either
		old, err := Open(dir)
		if errors.Is(err, errLaterFormat) {
			return nil, err
		} else if err != nil {
			return nil, console.Usagef("--out %s: is neither empty nor the folder of a launch", dir)
		}
		if s.Kind != KubernetesSite || old.Kind != s.Kind || old.Name != s.Name { // a site keeps its state when it changes
			if slices.Contains(project.earlierDigests, old.Project) {
				l.Project = old.Project
			}
			if moved := builtin.UnpackAgain(old.Source + "/."); moved != "" && moved == l.Source { // each build has its own folder
				l.Source = old.Source
			}
			return old, old.checkUnchanged(l)
		}
		l.ID = old.ID
		return l, l.writeFiles(project)
	}
	if l.ID = fmt.Sprintf("%.4x", sha256.Sum256([]byte(rand.Text()))); s.Kind == KubernetesSite {
		l.ID = "site" // so that its claim is found again from another machine
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o777), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	if err := l.writeFiles(project); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return l, nil
}

func (l *Launch) writeFiles(project Project) error {
	if err := os.WriteFile(l.joinPath(".gitignore"), []byte("*\n"), 0o600); err != nil { // the folder holds keys
		return err
	}
	write := l.writeKubernetesFiles
	if l.Kind == SlurmRun {
		write = l.writeSlurmFiles
	}
	if err := write(project); err != nil {
		return err
	}
	return l.saveLaunch()
}

// checkUnchanged returns an error unless asked is the launch that the folder holds.
func (l *Launch) checkUnchanged(asked *Launch) error {
	own, err := json.Marshal(l.Spec)
	other, otherErr := json.Marshal(asked.Spec)
	what := "other flags"
	switch {
	case err != nil || otherErr != nil:
		return errors.Join(err, otherErr)
	case l.Project != asked.Project:
		what = "another config or other files"
	case !bytes.Equal(own, other):
	case len(l.Plan.Workers) != len(asked.Plan.Workers):
		return console.Usagef("%s has %d workers: change that with weir launch scale %s --workers %d",
			l.Name, len(l.Plan.Workers), l.Dir, len(asked.Plan.Workers))
	default:
		return nil
	}
	return console.Usagef("%s was made with %s: give this one its own --name, or remove the old one with weir launch delete %s",
		l.Name, what, l.Dir)
}

// Open reads the folder of a launch.
func Open(dir string) (*Launch, error) {
	l := &Launch{Dir: dir, Format: 1}
	text, err := os.ReadFile(l.joinPath(SpecFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, console.Usagef("%s: is not a folder that weir launch has made, such as %s/NAME", dir, DefaultParent)
	}
	if err == nil {
		err = json.Unmarshal(text, l)
	}
	if l.Format > specFormat { // the number comes first, so it is known even if other fields have changed
		err = fmt.Errorf("has launch format %d, and this weir reads up to %d: %w", l.Format, specFormat, errLaterFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.joinPath(SpecFile), err)
	}
	return l, nil
}

func (l *Launch) saveLaunch() error {
	text, err := json.MarshalIndent(l)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(l.joinPath(SpecFile), text)
}

func (l *Launch) joinPath(names ...string) string {
	return filepath.Join(append([]string{l.Dir}, names...)...)
}

// planResize returns a copy of the launch with another number of workers.
func (l *Launch) planResize(workers int) (*Launch, []Move, error) {
	clients := 0
	for _, w := range l.Plan.Workers {
		clients += w.Clients.Len()
	}
	if err := checkWorkerCount(workers, clients); err != nil {
		return nil, nil, err
	}
	resized := *l
	next, moves, err := Reassign(l.Plan.Workers, l.Plan.listWorkerNames(workers))
	resized.Plan.Workers, resized.MaxWorkers = next, max(l.MaxWorkers, workers)
	return &resized, moves, err
}

// PrintNextSteps says how to submit the launch.
func (l *Launch) PrintNextSteps(out io.Writer, quote func(string) string) {
	submit := "kubectl apply -f " + quote(l.joinPath(manifestsFile))
	if l.Kind == SlurmRun {
		submit = "sbatch " + quote(l.joinPath(jobFile))
	}
	if fmt.Fprintf(out, "next: %s\n", submit); l.Kind != KubernetesSite {
		fmt.Fprintf(out, "      weir launch wait %s\n", quote(l.Dir))
	}
}

// Results describes the last fetch of a launch's results.
type Results struct {
	Dir string // empty before the first fetch
	// IsFinal says that the run had finished or failed, and that all its files have arrived.
	IsFinal bool
}

// ReadResults returns what the last fetch has recorded.
func (l *Launch) ReadResults() (r Results) {
	if text, err := os.ReadFile(l.joinPath(resultsFile)); err != nil || json.Unmarshal(text, &r) != nil {
		return Results{}
	}
	return r
}

// RecordResults remembers a fetch.
func (l *Launch) RecordResults(r Results) (err error) {
	if r.Dir, err = filepath.Abs(r.Dir); err != nil {
		return err
	}
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(l.joinPath(resultsFile), text)
}
