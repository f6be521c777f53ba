package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/gofrs/flock"
	"golang.org/x/sync/errgroup"

	"weir/internal/json"
)

// release is a row of the table in docs/compatibility.md.
type release struct {
	version, commit                string
	earlierVersions, laterVersions []string // versions of the other releases
}

const releasesPage = "docs/compatibility.md"

// releaseRowPattern matches a row of the table, on the page or as a line that a commit added.
var releaseRowPattern = regexp.MustCompile("(?m)^\\+?\\| (\\d+\\.\\d+\\.\\d+) \\| `([0-9a-f]{7,40})` \\|")

// readReleases returns the releases, oldest first. Every row that the page has ever had must still
// be there, so that no commit gets past a release by dropping it or by naming another commit.
func readReleases(ctx context.Context, root string) ([]release, error) {
	page, err := os.ReadFile(filepath.Join(root, releasesPage))
	if err != nil {
		return nil, fmt.Errorf("%w: run this command in the root of the repository", err)
	}
	history, err := command{dir: root}.output(ctx, "git", "log",
		"--full-history", "-m", "--format=", "--patch", "--no-color", "--", releasesPage)
	if err != nil {
		return nil, err
	}
	var releases []release
	var versions []string
	for _, row := range releaseRowPattern.FindAllStringSubmatch(string(page), -1) {
		releases, versions = append(releases, release{version: row[1], commit: row[2]}), append(versions, row[1])
	}
	for _, row := range releaseRowPattern.FindAllStringSubmatch(history, -1) {
		if i := slices.Index(versions, row[1]); i < 0 || releases[i].commit != row[2] {
			return nil, fmt.Errorf("%s once listed release %s as commit %s: restore that row, since people use the release",
				releasesPage, row[1], row[2])
		}
	}
	if len(releases) == 0 {
		return nil, errors.New(releasesPage + " lists no release")
	}
	for i := range releases {
		r := &releases[i]
		r.earlierVersions, r.laterVersions = versions[:i], versions[i+1:]
		if _, err := (command{dir: root}).output(ctx, "git", "cat-file", "-e", r.commit+"^{commit}"); err != nil {
			return nil, fmt.Errorf("commit %s of release %s is missing: git fetch --unshallow brings it", r.commit, r.version)
		}
	}
	return releases, nil
}

// build is a weir binary with its source, which has the Python package.
type build struct {
	dir       string // has the binary weir
	sourceDir string
	python    string // the interpreter; empty if there is none
}

func (b build) binary() string { return filepath.Join(b.dir, "weir") }

// releasesFlower is the folder of the newest Flower that the releases support. Their packages and their tests' grid
// fail with a later one. .ci/run --install puts it beside the environment.
const releasesFlower = "flower-1.42.0"

// commandInDir returns a command that runs in dir, and finds this build as weir and as the Python
// package. It exports no limit of threads: until 0.4.0 a trainer ignored one, and the threads decide
// the last digits of a result.
func (b build) commandInDir(dir string) command {
	path, pythonPath := []string{b.dir, os.Getenv("PATH")}, []string{filepath.Join(b.sourceDir, "python")}
	if b.python != "" {
		path = slices.Insert(path, 1, filepath.Dir(b.python))
		pythonPath = append(pythonPath, filepath.Join(b.python, "../../..", releasesFlower))
	}
	return command{dir: dir, env: []string{
		"PATH=" + strings.Join(path, string(os.PathListSeparator)), "WEIR_BINARY=" + b.binary(),
		"PYTHONPATH=" + strings.Join(pythonPath, string(os.PathListSeparator)),
	}}
}

// runWeir runs the binary in dir, and returns its standard output.
func (b build) runWeir(ctx context.Context, dir string, args ...string) (string, error) {
	return b.commandInDir(dir).output(ctx, b.binary(), args...)
}

var errNoPython = errors.New("there is no Python environment: .ci/run --install makes one")

func findPython(given, cache string) (string, error) {
	if given == "" {
		if _, err := os.Stat(filepath.Join(cache, "python", "complete")); err != nil {
			return "", nil //nolint:nilerr // the checks that need it are left out, and say so
		}
		given = filepath.Join(cache, "python", "bin", "python")
	}
	path, err := exec.LookPath(given)
	if err != nil {
		return "", fmt.Errorf("--python: %w", err)
	}
	return filepath.Abs(path)
}

func buildCurrent(ctx context.Context, o options, dir string) (b build, err error) {
	b.dir = dir
	if b.sourceDir, err = os.Getwd(); err != nil {
		return b, err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil || o.List {
		return b, err
	}
	if o.Binary != "" {
		return b, os.Symlink(o.Binary, b.binary())
	}
	_, err = newGoCommand("").output(ctx, "go", "build", "-ldflags=-w", "-o", b.binary(), "./cmd/weir")
	return b, err
}

// releaseBuildFlags leave out debug information, which is slow to make and changes no instruction. Libraries keep
// the default flags, so that they come from Go's build cache.
var releaseBuildFlags = []string{"-buildvcs=false", "-gcflags=weir/...=-dwarf=false", "-ldflags=-s -w"}

// newGoCommand returns a command whose compiler and linker collect garbage less often. It must not run weir, whose own
// memory limits the variables would override.
func newGoCommand(dir string) command {
	return command{dir: dir, timeout: buildTimeout, env: []string{"GOGC=400", "GOMEMLIMIT=4GiB"}}
}

// newReleaseGoCommand compiles a release's source. Releases up to 0.8.0 use a JSON library that does not compile
// beside Go's encoding/json/v2. Without that package, they have the library's own code, as they had in Go 1.26.
func newReleaseGoCommand(dir string) command {
	c := newGoCommand(dir)
	module, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	if err == nil && strings.Contains(string(module), "\ngo 1.26") {
		return c.withEnv("GOEXPERIMENT=nojsonv2")
	}
	return c
}

// patchedProgram is a further program that is built from a release's source with a few lines
// replaced.
type patchedProgram struct {
	name, file     string
	replacements   []string // pairs of old and new text
	appendedSource string   // to the end of the file
	goArgs         []string // without the output, and with the package last
}

// interruptibleProgram leaves a simulation by the path of Ctrl-C, three events after the version in
// $INTERRUPT_AT. A real signal would arrive at a different point of these short runs each time, or
// after their end. Every expected result comes from the unmodified binary.
var interruptibleProgram = patchedProgram{
	name: "weir-interruptible", file: "simulate/run.go", goArgs: []string{"build", "./cmd/weir"},
	replacements: []string{
		"if steps%64 == 0 && ctx.Err() != nil {",
		"if isInterrupted(r.replica.Ledger.Version()) { return context.Canceled }\nif steps%64 == 0 && ctx.Err() != nil {",
		"import (", "import (\nhookos \"os\"\nhookstrconv \"strconv\"",
	},
	appendedSource: `
var eventsPast int

func isInterrupted(version uint64) bool {
	if at, _ := hookstrconv.ParseUint(hookos.Getenv("INTERRUPT_AT"), 10, 64); version >= at {
		eventsPast++
	}
	return eventsPast > 3
}`,
}

// scriptRunnerProgram is the release's own harness for testscripts. It takes weir from PATH instead
// of being weir, and continues after a failed line, so an allowed difference hides no later one.
var scriptRunnerProgram = patchedProgram{
	name: "cli.test", file: "cli/main_test.go", goArgs: []string{"test", "-c", "-vet=off", "./cli"},
	replacements: []string{`{"weir": Main}`, `{}`, "testscript.Params{", "testscript.Params{ContinueOnError: true,"},
}

// buildReleases builds two releases at a time, since the last packages of a build and its linker use one core.
func buildReleases(ctx context.Context, releases []release, cache string) ([]build, error) {
	builds := make([]build, len(releases))
	var group errgroup.Group
	group.SetLimit(2)
	for i, r := range releases {
		group.Go(func() (err error) {
			if builds[i], err = r.build(ctx, cache); err != nil {
				return fmt.Errorf("building release %s: %w", r.version, err)
			}
			return nil
		})
	}
	return builds, group.Wait()
}

// build returns the release's build, which it makes unless the cache has it.
func (r release) build(ctx context.Context, cache string) (build, error) {
	dir := filepath.Join(cache, r.commit)
	b := build{dir: dir, sourceDir: filepath.Join(dir, "source")}
	if err := os.MkdirAll(cache, 0o777); err != nil {
		return b, err
	}
	lock := flock.New(dir + ".lock")
	if err := lock.Lock(); err != nil {
		return b, err
	}
	defer lock.Close()
	// The stamp holds the recipe and is written last, so an unfinished or outdated build is redone.
	stamp, recipe := filepath.Join(dir, "recipe"), fmt.Sprint(interruptibleProgram, scriptRunnerProgram)
	if text, err := os.ReadFile(stamp); err == nil && string(text) == recipe {
		return b, nil
	}
	fmt.Fprintf(os.Stderr, "building release %s into %s\n", r.version, dir)
	if err := errors.Join(os.RemoveAll(dir), r.extract(ctx, b.sourceDir)); err != nil {
		return b, err
	}
	args := slices.Concat([]string{"build"}, releaseBuildFlags, []string{"-o", b.binary(), "./cmd/weir"})
	if _, err := newReleaseGoCommand(b.sourceDir).output(ctx, "go", args...); err != nil {
		return b, err
	}
	for _, v := range []patchedProgram{interruptibleProgram, scriptRunnerProgram} {
		if err := v.compile(ctx, b); err != nil {
			return b, fmt.Errorf("%s: %w", v.name, err)
		}
	}
	return b, os.WriteFile(stamp, []byte(recipe), 0o666)
}

// extract copies the release's files, or those under the paths, from git into dir.
func (r release) extract(ctx context.Context, dir string, paths ...string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	args := append([]string{"-o", "pipefail", "-c", `git archive "$@" | tar x -C "$0"`, dir, r.commit}, paths...)
	_, err := command{}.output(ctx, "bash", args...)
	return err
}

// compile builds the program through an overlay, which leaves the source as it is.
func (v patchedProgram) compile(ctx context.Context, b build) error {
	original, patched := filepath.Join(b.sourceDir, v.file), filepath.Join(b.dir, v.name+".go")
	content, err := os.ReadFile(original)
	if err != nil {
		return err
	}
	text := string(content)
	for replacement := range slices.Chunk(v.replacements, 2) {
		if strings.Count(text, replacement[0]) != 1 {
			return fmt.Errorf("%s does not have %q exactly once: adapt the variant to this release", v.file, replacement[0])
		}
		text = strings.Replace(text, replacement[0], replacement[1], 1)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{original: patched}})
	if err != nil {
		return err
	}
	err = errors.Join(os.WriteFile(patched, []byte(text+v.appendedSource), 0o666), os.WriteFile(patched+".json", overlay, 0o666))
	if err != nil {
		return err
	}
	const unoptimizedCLI = "-gcflags=weir/cli=-dwarf=false -N -l" // either patch makes Go compile this large package again
	flags := slices.Concat(releaseBuildFlags, []string{unoptimizedCLI, "-overlay", patched + ".json", "-o", filepath.Join(b.dir, v.name)})
	args := slices.Insert(slices.Clone(v.goArgs), len(v.goArgs)-1, flags...)
	_, err = newReleaseGoCommand(b.sourceDir).output(ctx, "go", args...)
	return err
}
