package launch

import (
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/words"
	"weir/problem/program"
	"weir/service/agent"
	"weir/service/bundle"
)

// Project is a copy of the files that a launch needs, so that later edits do not reach it.
type Project struct {
	write               func(io.Writer) error // writes a tar archive, which a start model can make too large for memory
	digest              string
	source              string   // the folder that the files come from
	leftOut             []string // the files and folders that are not copied
	trainer, startModel string
	sourceConfig        []byte // of a run, with this machine's paths
	configFile          ConfigFile
	// Warning says what the processes may lack.
	Warning string

	Invitation string // of a site; it is a secret, and so no part of the archive
}

// MaxProjectBytes is the size up to which a project travels in manifests. It spares etcd, which stores every part twice.
const MaxProjectBytes = 8 << 20

// PodData is where a pod has the claim with the data.
const PodData = "/data"

// ExcludeFunc reports whether a file below root must stay on this machine.
type ExcludeFunc func(root, path string) bool

func newProject(source string, write func(io.Writer) error) (Project, error) {
	digest := sha256.New()
	err := write(digest)
	return Project{write: write, digest: fmt.Sprintf("%x", digest.Sum(nil)), source: source}, err
}

// PackRun packs a config with its files and its start model. Under Slurm the processes see this
// machine's files, so those that git ignores become links.
func PackRun(file string, cfg config.Config, s Spec, isExcluded ExcludeFunc) (Project, error) {
	root, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return Project{}, err
	}
	if p, isProgram := cfg.Problem.Config.(program.Config); isProgram {
		root = string(p.Folder)
	}
	selection := bundle.Selection{IsShared: s.Traits().SharesFiles, IsExcluded: func(path string) bool { return isExcluded(root, path) }}
	selection.SentApart, selection.MayLackNamedFiles = s.Copies, s.Roles != nil // such machines have files of their own
	var warning string
	if selection.Model, warning, err = findStartModel(string(cfg.Problem.Start), root, s); err != nil {
		return Project{}, err
	}
	b, err := bundle.PackForLaunch(file, cfg, selection)
	if unsent := (*bundle.UnsentFileError)(nil); s.IsFromRun && errors.As(err, &unsent) {
		return Project{}, adviseOnUnsentFile(root, unsent)
	} else if s.IsFromRun && errors.Is(err, bundle.ErrTooLarge) {
		return Project{}, console.Usagef("%v, or send them with --copy PATH, which has no such limit", err)
	} else if err != nil {
		return Project{}, console.Usagef("%v", err)
	}
	b.Order.Nonce = "" // equal projects have equal archives
	project := Project{
		write: b.Write, source: root, leftOut: b.LeftOut, trainer: FindTrainer(cfg), startModel: selection.Model, Warning: warning,
		sourceConfig: cfg.Written(), configFile: readConfigFile(file),
	}
	project.digest, err = digestWritten(b, selection.IsShared)
	return project, err
}

// adviseOnUnsentFile speaks to the user of weir run, who has written no config.
func adviseOnUnsentFile(root string, unsent *bundle.UnsentFileError) error {
	where, advice := unsent.Key, "add --copy "+words.ShellQuote(unsent.Name)+", or give its absolute path on the machines"
	if where == "problem.command" {
		where = "the command"
	}
	if _, missing := os.Stat(filepath.Join(root, unsent.Name)); missing != nil {
		advice = "name a path in another folder, or an absolute one"
	} else if venv, _, _ := strings.Cut(unsent.Name, "/bin/"); isVirtualEnvironment(filepath.Join(root, venv)) {
		advice = "call it by its name, and activate the machines' own environment, as in --setup '. ~/venv/bin/activate'"
	}
	return console.Usagef("%s names %s, which the machines do not get, because it is ignored by git, a link, or in runs/: %s",
		where, unsent.Name, advice)
}

func isVirtualEnvironment(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "pyvenv.cfg"))
	return err == nil
}

// FindTrainer returns the program that a config's problem.command starts, or "".
func FindTrainer(cfg config.Config) string {
	if p, isProgram := cfg.Problem.Config.(program.Config); isProgram && len(p.Command) > 0 {
		return p.Command[0]
	}
	return ""
}

// findStartModel returns problem.start if it travels. A file that is missing here may be on the cluster,
// or under Slurm be written by an earlier job.
func findStartModel(start, root string, s Spec) (model, warning string, err error) {
	if start == "" || s.DataClaim != "" && strings.HasPrefix(start, PodData+"/") {
		return "", "", nil
	}
	info, err := os.Stat(start)
	name, _ := filepath.Rel(root, start) // an empty name is not local
	switch {
	case err == nil && info.Mode().IsRegular():
		return start, "", nil
	case err == nil:
		return "", "", nil
	case filepath.IsLocal(name) && !s.Traits().SharesFiles:
		return "", "", console.Usagef("problem.start: %v", err)
	}
	return "", "problem.start: this machine has no " + start + ", so the cluster must have it when the run starts", nil
}

// SaveProject writes the compressed archive into the launch's folder, and returns its size.
func (l *Launch) SaveProject(project Project) (int64, error) {
	err := atomicfile.Write(l.JoinPath(ProjectFile), func(w io.Writer) error {
		zip := gzip.NewWriter(w)
		return errors.Join(project.write(zip), zip.Close())
	})
	if err != nil {
		return 0, err
	}
	info, err := os.Stat(l.JoinPath(ProjectFile))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// DescribeLeftOut names what the launch has not copied of a project, or returns "".
func (l *Launch) DescribeLeftOut(project Project) string {
	names := slices.DeleteFunc(slices.Clone(project.leftOut), func(name string) bool {
		return name == DefaultParent || name == "runs" && l.HasClientPerSlot() // weir run's own results
	})
	if len(names) == 0 {
		return ""
	}
	// Keys and results are many files in deep folders, and would hide the rest.
	slices.SortStableFunc(names, func(a, b string) int { return strings.Count(a, "/") - strings.Count(b, "/") })
	if l.IsFromRun { // its folder is removed when it ends
		return fmt.Sprintf("not copied: %s (--copy PATH sends one)", MaskLines(words.ShortList(names)))
	}
	what := "not copied"
	if l.Traits().SharesFiles {
		what = "only linked, or left out"
	}
	return fmt.Sprintf("%s: %s (see %s)", what, MaskLines(words.ShortList(names)), l.JoinPath(leftOutFile))
}

// PackSweep packs a sweep's file, the files of its configs, and what those configs need. All of
// them must be below root.
func PackSweep(root, file string, configFiles []string, configs []config.Config, isExcluded ExcludeFunc) (Project, error) {
	inRoot := filepath.Join(root, filepath.Base(file)) // a bundle has the files below this path's folder
	root, rootErr := filepath.Abs(root)
	dir, err := filepath.Abs(filepath.Dir(file))
	if err := cmp.Or(rootErr, err); err != nil {
		return Project{}, err
	}
	paths := []string{filepath.Join(dir, filepath.Base(file))}
	for _, name := range configFiles {
		if filepath.IsAbs(name) {
			return Project{}, console.Usagef("%s: must be a path relative to %s, since the files travel together", name, file)
		}
		paths = append(paths, filepath.Join(dir, name))
	}
	selection := bundle.Selection{
		MaxBytes: MaxProjectBytes, MayLackNamedFiles: true, IsExcluded: func(path string) bool { return isExcluded(root, path) },
	}
	var leftOut []string
	for _, cfg := range configs {
		b, err := bundle.PackForLaunch(inRoot, cfg, selection)
		if err != nil {
			return Project{}, err
		}
		paths, leftOut = append(paths, b.ListPaths()...), append(leftOut, b.LeftOut...)
	}
	files := map[string]string{}
	for _, p := range paths {
		name, err := filepath.Rel(root, p)
		if err != nil || !filepath.IsLocal(name) {
			return Project{}, console.Usagef("%s: must be in the folder of %s, or below it", p, file)
		}
		files[path.Join(bundle.FilesFolder, filepath.ToSlash(name))] = p
	}
	project, err := newProject(root, func(w io.Writer) error { return WriteArchive(w, files) })
	project.leftOut = slices.Compact(slices.Sorted(slices.Values(leftOut)))
	return project, err
}

// PackSite packs a site's policy.
func PackSite(policy, invitation string) (Project, error) {
	project, err := newProject("", func(w io.Writer) error { return WriteArchive(w, map[string]string{agent.SiteFile: policy}) })
	project.Invitation = invitation
	return project, err
}

// ListSortedKeys returns the keys of m in their order.
func ListSortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// InstallInFolder extracts the project into the launch's own folder, for processes that see it.
func (l *Launch) InstallInFolder(project Project) error {
	return PipeData(project.write, func(r io.Reader) error { return installFiles(r, l.JoinPath(ProjectFolder), true) })
}
