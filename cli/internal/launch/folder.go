package launch

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/internal/words"
	"weir/record"
)

// The files of a launch's folder.
const (
	SpecFile         = "weir-launch.json"
	manifestsFile    = "manifests.yaml"
	jobFile          = "job.sbatch"
	clusterFile      = "cluster.yaml"
	keysFolder       = "keys"
	operatorKeys     = "operator" // in keysFolder
	leftOutFile      = "left-out.txt"
	projectFile      = "project.tar.gz"
	sourceConfigFile = "source.yaml"
	resultsFile      = "results.json"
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
	SSHRun          Kind = "ssh"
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
	Environment

	Image, Namespace    string
	DataClaim, Download string
	SweepArgs           []string // the arguments of weir sweep; the first is relative to the project
	Shards              int
	StorageClass        string `json:",omitempty"`
	PodPatch            string `json:",omitempty"` // YAML

	Data          string   // folder of the data sets under Slurm and ssh
	SbatchOptions []string // further lines of the job script

	Machines   []Machine `json:",omitempty"` // over ssh, of the first workers and of the nodes
	FirstPort  int       `json:",omitzero"`  // of each node; 0 keeps the default ports
	HasOwnData bool      `json:",omitzero"`  // the clients cannot change their machines
}

// specFormat is the version of the folder. Release 0.5.0 wrote version 1 without a number. Such a launch
// may run that release's weir, so it must depend on no later step. Up to version 2, Spec.Project also
// covered weir's own text.
const specFormat = 3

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
	// AddedMachines follow Machines: worker-N runs on machine N of both lists together.
	AddedMachines []Machine `json:",omitempty"`

	Trainer    string `json:",omitempty"` // the program that problem.command starts
	StartModel string `json:",omitempty"` // the file on this machine from which problem.start was copied
	// IsUpdated says that the run's code was replaced, so its nodes continue after an error.
	IsUpdated bool `json:",omitzero"`
	// UpdateDigest is then the digest of the project's archive, unless the back end has none.
	UpdateDigest string `json:",omitempty"`
	// IsUploaded says that the project is too large for manifests, so pods wait for a command to send it.
	IsUploaded bool `json:",omitzero"`
}

// siteID is the id of every site, so that its claim is found again from another machine.
const siteID = "site"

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
	l.Trainer, l.StartModel = project.trainer, project.startModel
	if entries, _ := os.ReadDir(dir); len(entries) > 0 { // a folder that cannot be read cannot be written either
		old, err := Open(dir)
		if errors.Is(err, errLaterFormat) {
			return nil, err
		} else if err != nil {
			return nil, console.Usagef("--out %s: is neither empty nor the folder of a launch", dir)
		}
		// No machine has anything of such a launch, which may have come unasked with the files for scripts/cluster.
		if old.Kind == SSHRun && !old.hasSubmission() {
			if l.ID = old.ID; s.Kind == KubernetesSite {
				l.ID = siteID
			}
			if err := old.removeOwnFiles(); err != nil {
				return nil, err
			}
			return l, l.writeFiles(project)
		}
		if s.Kind != KubernetesSite || old.Kind != s.Kind || old.Name != s.Name { // a site keeps its state when it changes
			if old.Format < specFormat && project.isOfOldLaunch != nil && project.isOfOldLaunch(old) {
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
		l.ID = siteID
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o777), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	if err := l.writeFiles(project); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return l, nil
}

// removeOwnFiles removes what a launch that was never started has written, except its SpecFile.
func (l *Launch) removeOwnFiles() (err error) {
	for _, name := range []string{clusterFile, keysFolder, projectFile, sourceConfigFile, record.CodeFile} {
		err = errors.Join(err, os.RemoveAll(l.joinPath(name)))
	}
	return err
}

func (l *Launch) writeFiles(project Project) error {
	if err := os.WriteFile(l.joinPath(".gitignore"), []byte("*\n"), 0o600); err != nil { // the folder holds keys
		return err
	}
	var write func(Project) error
	switch l.Kind {
	case SlurmRun:
		write = SlurmJob{l}.writeSlurmFiles
	case SSHRun:
		write = l.writeSSHFiles
	default:
		write = l.writeKubernetesFiles
	}
	if err := os.WriteFile(l.joinPath(leftOutFile), []byte(strings.Join(append(project.leftOut, ""), "\n")), 0o666); err != nil {
		return err
	}
	if project.sourceConfig != nil {
		if err := os.WriteFile(l.joinPath(sourceConfigFile), project.sourceConfig, 0o666); err != nil {
			return err
		}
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

func (l *Launch) quotePath(names ...string) string { return words.ShellQuote(l.joinPath(names...)) }

// planResize returns a copy of the launch with the named workers.
func (l *Launch) planResize(names []string) (*Launch, []Move, error) {
	resized := *l
	next, moves, err := Reassign(l.Plan.Workers, names)
	resized.Plan.Workers, resized.MaxWorkers = next, max(l.MaxWorkers, len(names))
	return &resized, moves, err
}

// PrintNextSteps says how to submit the launch.
func (l *Launch) PrintNextSteps(out io.Writer) {
	switch {
	case l.Kind == SSHRun || l.IsUploaded:
		fmt.Fprintf(out, "next: %s\n", l.FormatCommand("start"))
	case l.Kind == SlurmRun:
		fmt.Fprintf(out, "next: sbatch %s\n", l.quotePath(jobFile))
	default:
		fmt.Fprintf(out, "next: kubectl apply -f %s\n", l.quotePath(manifestsFile))
	}
	if l.Kind != KubernetesSite {
		fmt.Fprintf(out, "      %s\n", l.FormatCommand("wait"))
	}
}

// Results describes the last fetch of a launch's results.
type Results struct {
	Dir string // empty before the first fetch
	// IsFinal says that the run had finished or failed, and that all its files have arrived.
	IsFinal bool
	// HasSavedFiles is false after a fetch of release 0.5.0, which could omit the trainers' own files.
	HasSavedFiles bool
	// IsVerified is false after a fetch of release 0.6.0 or earlier, which could lose the end of a transfer.
	IsVerified bool
	// Missing says whose files have not arrived.
	Missing string `json:",omitempty"`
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

// reopenResults notes that the run continues, so that an earlier fetch is no longer complete.
func (l *Launch) reopenResults() error {
	if r := l.ReadResults(); r.IsFinal {
		return l.RecordResults(Results{Dir: r.Dir})
	}
	return nil
}
