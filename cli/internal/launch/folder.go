package launch

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"weir/cli/console"
	"weir/cli/internal/builtin"
	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/json"
	"weir/internal/words"
	"weir/record"
)

// The files of a launch's folder.
const (
	SpecFile         = "weir-launch.json"
	ClusterFile      = "cluster.yaml"
	KeysFolder       = "keys"
	OperatorKeys     = "operator" // in KeysFolder
	leftOutFile      = "left-out.txt"
	ProjectFile      = "project.tar.gz"
	SourceConfigFile = "source.yaml"
	resultsFile      = "results.json"
)

// What the processes have in their launch's folder, on a shared file system or on each machine.
const (
	ProjectFolder = "project"
	StateFolder   = "state"
	BinaryFile    = "weir"
)

// DefaultParent holds the folders of launches without --out.
const DefaultParent = "launches"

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

	Machines    []Machine `json:",omitempty"` // over ssh, of the first workers and of the nodes
	FirstPort   int       `json:",omitzero"`  // of each node; 0 keeps the default ports
	HasOwnData  bool      `json:",omitzero"`  // the clients cannot change their machines
	SendsTables bool      `json:",omitzero"`  // tables travel although the sites have their own data
	Roles       *Roles    `json:",omitempty"` // over ssh, in place of Machines
	// MaxClients is positive if each slot of a machine is a client of a prepared script. It is then clients.maximum.
	MaxClients int `json:",omitzero"`
	// IsFromRun marks a launch of weir run, from release 0.9.0 on. Its machines get weir's Python package.
	IsFromRun bool `json:",omitzero"`
	// IsDDP marks the launch of a script for torchrun.
	IsDDP bool `json:",omitzero"`
	// Copies are the paths of --copy, relative to Source.
	Copies []string `json:",omitempty"`
}

// HasClientPerSlot reports whether clients come and go with their machines.
func (s Spec) HasClientPerSlot() bool { return s.MaxClients > 0 }

// SpecFormat is the version of the folder. Release 0.5.0 wrote version 1 without a number. Such a launch
// may run that release's weir, so it must depend on no later step. Up to version 2, Spec.Project also
// covered weir's own text. Version 4 adds Spec.Roles and Spec.SendsTables.
const SpecFormat = 4

// ErrLaterFormat is the error for a folder that a later release has written.
var ErrLaterFormat = errors.New("continue with the release of weir that wrote it, or a later one")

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
	// MovedNodes has the machines of the nodes that have replaced lost ones. Any other node-N runs on machine N.
	MovedNodes map[string]Machine `json:",omitempty"`
	// LostMachines were given up. They are asked for their files, but need not answer.
	LostMachines []string `json:",omitempty"`
	// DrainSeconds is how long a stopped worker continues its rounds, over ssh. 0 keeps the worker's default.
	DrainSeconds int `json:",omitzero"`

	Trainer    string     `json:",omitempty"` // the program that problem.command starts
	StartModel string     `json:",omitempty"` // the file on this machine from which problem.start was copied
	ConfigFile ConfigFile `json:",omitzero"`
	// IsUpdated says that the run's code was replaced, so its nodes continue after an error.
	IsUpdated bool `json:",omitzero"`
	// UpdateDigest is then the digest of the project's archive, unless the back end has none.
	UpdateDigest string `json:",omitempty"`
	// IsUploaded says that the project is too large for manifests, so pods wait for a command to send it.
	IsUploaded bool `json:",omitzero"`
	// RecordsExits is false up to release 0.8.0, whose workers do not note how a prepared script has exited.
	RecordsExits bool `json:",omitzero"`
	// Out is the absolute folder that weir run has chosen for the results.
	Out string `json:",omitempty"`
	// Invocation is that command, for the record of its run.
	Invocation string `json:",omitempty"`

	// CommandStart is when the command that has made the launch began, if it is this one.
	CommandStart time.Time `json:"-"`

	shown *finding.Shown
}

// ShownFindings returns the findings that this command has shown of the launch's run.
func (l *Launch) ShownFindings() *finding.Shown {
	l.shown = cmp.Or(l.shown, new(finding.Shown))
	return l.shown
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

// Create makes the folder of a launch, and has write add the files of its back end. It refuses a folder that
// holds another launch, and changes nothing in one that holds the same.
func Create(dir string, s Spec, p Plan, project Project, write func(*Launch, Project) error) (*Launch, error) {
	s.Project, s.Source = project.digest, project.source
	l := &Launch{Dir: dir, Format: SpecFormat, Spec: s, Plan: p, MaxWorkers: len(p.Workers)}
	l.RecordsExits = s.HasClientPerSlot()
	l.Trainer, l.StartModel, l.ConfigFile = project.trainer, project.startModel, project.configFile
	if entries, _ := os.ReadDir(dir); len(entries) > 0 { // a folder that cannot be read cannot be written either
		old, err := Open(dir)
		if errors.Is(err, ErrLaterFormat) {
			return nil, err
		} else if err != nil {
			return nil, console.Usagef("--out %s: is neither empty nor the folder of a launch", dir)
		}
		// No machine has anything of a launch that was never started, which may have come unasked with the files for
		// scripts/cluster. Nor does a run with roles depend on its launch.
		if old.Traits().NamesMachines && !old.HasSubmission() || old.Roles != nil && s.Roles != nil {
			l.ID = old.ID
			if s.Traits().Subject == Site {
				l.ID = siteID
			}
			if err := errors.Join(old.removeOwnFiles(), l.inheritFrom(old)); err != nil {
				return nil, err
			}
			return l, l.writeFiles(project, write)
		}
		if s.Traits().Subject != Site || old.Kind != s.Kind || old.Name != s.Name { // a site keeps its state when it changes
			if moved := builtin.UnpackAgain(old.Source + "/."); moved != "" && moved == l.Source { // each build has its own folder
				l.Source = old.Source
			}
			return old, old.checkUnchanged(l)
		}
		l.ID = old.ID
		return l, l.writeFiles(project, write)
	}
	l.ID = fmt.Sprintf("%.4x", sha256.Sum256([]byte(rand.Text())))
	if s.Traits().Subject == Site {
		l.ID = siteID
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(dir), 0o777), os.MkdirAll(dir, 0o700)); err != nil {
		return nil, err
	}
	if err := l.writeFiles(project, write); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return l, nil
}

// removeOwnFiles removes what a launch has written of its project, except its SpecFile.
func (l *Launch) removeOwnFiles() (err error) {
	for _, name := range []string{ClusterFile, KeysFolder, ProjectFile, SourceConfigFile, record.CodeFile} {
		err = errors.Join(err, os.RemoveAll(l.JoinPath(name)))
	}
	return err
}

func (l *Launch) writeFiles(project Project, write func(*Launch, Project) error) error {
	if err := os.WriteFile(l.JoinPath(".gitignore"), []byte("*\n"), 0o600); err != nil { // the folder holds keys
		return err
	}
	if err := os.WriteFile(l.JoinPath(leftOutFile), []byte(strings.Join(append(project.leftOut, ""), "\n")), 0o666); err != nil {
		return err
	}
	if project.sourceConfig != nil {
		if err := os.WriteFile(l.JoinPath(SourceConfigFile), project.sourceConfig, 0o666); err != nil {
			return err
		}
	}
	if err := write(l, project); err != nil {
		return err
	}
	return l.Save()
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
	text, err := os.ReadFile(l.JoinPath(SpecFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, console.Usagef("%s: is not a folder that weir launch has made, such as %s/NAME", dir, DefaultParent)
	}
	if err == nil {
		err = json.Unmarshal(text, l)
	}
	if l.Format > SpecFormat { // the number comes first, so it is known even if other fields have changed
		err = fmt.Errorf("has launch format %d, and this weir reads up to %d: %w", l.Format, SpecFormat, ErrLaterFormat)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.JoinPath(SpecFile), err)
	}
	return l, nil
}

// Save writes the launch's SpecFile.
func (l *Launch) Save() error {
	text, err := json.MarshalIndent(l)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(l.JoinPath(SpecFile), text)
}

// JoinPath returns a path in the launch's folder.
func (l *Launch) JoinPath(names ...string) string {
	return filepath.Join(append([]string{l.Dir}, names...)...)
}

// QuotePath is JoinPath as a word for a shell.
func (l *Launch) QuotePath(names ...string) string { return words.ShellQuote(l.JoinPath(names...)) }

// PlanResize returns a copy of the launch with the named workers.
func (l *Launch) PlanResize(names []string) (*Launch, []Move, error) {
	resized := *l
	next, moves, err := Reassign(l.Plan.Workers, names)
	resized.Plan.Workers, resized.MaxWorkers = next, max(l.MaxWorkers, len(names))
	return &resized, moves, err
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
	if text, err := os.ReadFile(l.JoinPath(resultsFile)); err != nil || json.Unmarshal(text, &r) != nil {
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
	return atomicfile.WriteBytes(l.JoinPath(resultsFile), text)
}

// ReopenResults notes that the run continues, so that an earlier fetch is no longer complete.
func (l *Launch) ReopenResults() error {
	if r := l.ReadResults(); r.IsFinal {
		return l.RecordResults(Results{Dir: r.Dir})
	}
	return nil
}

// Machine is where a worker runs over ssh.
type Machine struct {
	Destination string
	Address     string `json:",omitempty"` // at which the other machines reach its node
	Slots       int    `json:",omitzero"`  // its trainer processes, from a host file
}
