// Command upgrade checks that an upgrade from each release to this source tree breaks nothing:
//
//	go run ./tests/upgrade                     the short form, as .ci/run upgrade: the newest release
//	go run ./tests/upgrade --full              every check of every release
//	go run ./tests/upgrade --run resume/table  the checks whose names match
//
// The releases are those of docs/compatibility.md. Their binaries, tests, configs and schemas come
// from git, so a commit cannot change what is expected together with the behaviour. A difference
// fails unless allowed.txt lists it with a reason.
//
// A check is named RELEASE/GROUP/CASE. The groups are:
//
//	api      exported Go names (apidiff), Python signatures, and the release's example module
//	script   the release's testscripts, with today's binary
//	pytest   the release's Python tests, with today's package and binary
//	example  the same for the tests of its examples
//	new      today's build starts a run of a config that the release accepted
//	join     today's worker, then today's node, take over in a cluster that the release started
//	resume   the release starts a run and today's build finishes it, with the release's digest;
//	         also a team's service with its sites, and a site's privacy budget
//	program  a user's shell script gives the same facts with both builds: launches, sites that come
//	         and go, sweeps after an edit
//	roll     a running cluster is upgraded process by process, and downgraded again
//	recorded the release gives the stored outcomes of the generated programs
//
// A check named generated/FAMILY/CELL runs such a program with today's build, and compares it with
// the stored outcomes of all releases: families.go.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"
)

type options struct {
	Full    bool   `help:"Also run the slow checks, and those of the older releases."`
	Seed    uint64 `default:"1" help:"Seed of the short form's sample of the checks, and of the full form's order."`
	Run     string `placeholder:"REGEXP" help:"Run only the checks whose names match: slow ones and those of older releases too."`
	List    bool   `help:"Print the names of the checks instead of running them."`
	Times   int    `default:"1" help:"How often each check runs."`
	Jobs    int    `help:"Checks that run at once (default: three for each core, since clusters mostly wait)."`
	Binary  string `type:"existingfile" help:"Today's binary, instead of building it."`
	Python  string `placeholder:"PROGRAM" help:"A Python with numpy, torch and pytest (default: that of .ci/run --install)."`
	Keep    string `type:"path" placeholder:"DIR" help:"New folder for the runs and logs, which then stay."`
	Record  bool   `help:"Store the outcomes of the checks RELEASE/recorded/, instead of comparing them."`
	Verbose bool   `short:"v" help:"Print every check, with its time."`
}

func main() {
	var o options
	k := kong.Parse(&o, kong.Name("upgrade"), kong.Description("Checks this source tree against the releases."))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	k.FatalIfErrorf(checkUpgrades(ctx, o))
}

func checkUpgrades(ctx context.Context, o options) error {
	pattern, err := regexp.Compile(o.Run)
	if err != nil {
		return fmt.Errorf("--run: %w", err)
	}
	releases, err := readReleases(ctx, ".")
	if err != nil {
		return err
	}
	newest := releases[len(releases)-1]
	versions := append(slices.Clip(newest.earlierVersions), newest.version)
	allowed, err := parseAllowed(allowListText, newest.version)
	if err != nil {
		return err
	}
	releases = selectReleases(releases, o)
	maps.DeleteFunc(allowed, func(name string, _ []string) bool {
		version, _, _ := strings.Cut(name, "/")
		return slices.Contains(versions, version) && !slices.ContainsFunc(releases, func(r release) bool { return r.version == version })
	})
	work := o.Keep
	if work == "" {
		if work, err = os.MkdirTemp(findTempDir(), "upgrade"); err != nil {
			return err
		}
		defer os.RemoveAll(work)
	} else if err := os.Mkdir(work, 0o777); err != nil {
		return fmt.Errorf("--keep: %w", err)
	}
	checks, err := collectChecks(ctx, o, releases, work)
	if err != nil {
		return err
	}
	if err := allowed.requireKnownChecks(checks); err != nil {
		return err
	}
	checks = slices.DeleteFunc(checks, func(c check) bool {
		return !pattern.MatchString(c.name) || c.slow && !o.Full && o.Run == ""
	})
	if len(checks) == 0 {
		return fmt.Errorf("--run %s: no check matches; --full --list prints their names", o.Run)
	}
	var isRunElsewhere map[string]bool
	if !o.Full && o.Run == "" {
		isRunElsewhere = hashOwnTests(os.DirFS("."))
	}
	checks = dropDuplicates(checks, isRunElsewhere, os.Stderr)
	if o.List {
		for _, c := range checks {
			fmt.Println(c.name)
		}
		return nil
	}
	if o.Full {
		// Checks that wait then run beside those that compute, and a break shows early, whichever release it concerns.
		rand.New(rand.NewPCG(o.Seed, 0)).Shuffle(len(checks), reflect.Swapper(checks))
	}
	if o.Jobs < 1 {
		o.Jobs = 3 * runtime.GOMAXPROCS(0)
	}
	r := runner{workDir: work, maxParallelChecks: o.Jobs, verbose: o.Verbose, keepsFolders: o.Keep != "", allowed: allowed, out: os.Stdout}
	return errors.Join(r.runAll(ctx, slices.Repeat(checks, max(1, o.Times))), ctx.Err())
}

// selectReleases returns the releases that must be built. The short form has only the newest, so
// that its time does not grow with each release.
func selectReleases(releases []release, o options) []release {
	if !o.Full && o.Run == "" {
		return releases[len(releases)-1:]
	}
	hasAlternatives := strings.Contains(regexp.MustCompile(`\(.*\)`).ReplaceAllString(o.Run, ""), "|")
	named := slices.IndexFunc(releases, func(r release) bool { return strings.HasPrefix(o.Run, r.version+"/") })
	switch {
	case hasAlternatives:
		return releases
	case named >= 0:
		return releases[named : named+1]
	case strings.HasPrefix(o.Run, generatedGroup):
		return nil
	}
	return releases
}

// schemaSampleDivisor makes the short form resume and join one in this many runs for single keys.
const schemaSampleDivisor = 4

// isSampled decides by the name, so a new check does not change the sample of the others.
func isSampled(name string, seed uint64, divisor byte) bool {
	sum := sha256.Sum256(fmt.Append(nil, seed, name))
	return sum[0]%divisor == 0
}

// schemaCheckPattern matches the checks that resume or join the run for one value of a key.
var schemaCheckPattern = regexp.MustCompile(`^[^/]+/(resume|join)/[a-z]+\.[^/]+=`)

// findTempDir prefers a folder in memory: a node syncs every log entry, and would wait for a disk.
func findTempDir() string {
	const memory, minFree = "/dev/shm", 4 << 30
	var fs syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(memory, &fs) == nil && fs.Bavail*uint64(fs.Bsize) >= minFree {
		return memory
	}
	return os.TempDir()
}

// releasePair is a release and today's build, which its checks compare.
type releasePair struct {
	release
	old, current build
	inputsDir    string // folder of the configs, trainers and data that both builds read
}

// collectChecks builds what is not cached, and returns the checks of the releases.
func collectChecks(ctx context.Context, o options, releases []release, work string) ([]check, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	cache = filepath.Join(cache, "weir-ci")
	python, err := findPython(o.Python, cache)
	if err != nil {
		return nil, err
	}
	today, err := buildCurrent(ctx, o, filepath.Join(work, "today"))
	if err != nil {
		return nil, err
	}
	today.python = python
	builds, err := buildReleases(ctx, releases, filepath.Join(cache, "releases"))
	if err != nil {
		return nil, err
	}
	stored := &outcomeStore{dir: filepath.Join("tests/upgrade", generatedFolder)}
	checks := listGeneratedChecks(today, stored, o.Seed) // first, because some wait for a minute
	for i, r := range releases {
		p := &releasePair{release: r, old: builds[i], current: today, inputsDir: filepath.Join(work, r.version, "inputs")}
		p.old.python = python
		cases, err := p.collectCases(ctx)
		if err != nil {
			return nil, fmt.Errorf("listing the configs of release %s: %w", r.version, err)
		}
		for _, c := range slices.Concat(p.apiChecks(), p.releaseTestChecks(), p.resumeChecks(), p.outputChecks(), p.programChecks(),
			p.caseChecks(cases), p.recordedChecks(stored, o.Record)) {
			c.name = r.version + "/" + c.name
			c.slow = c.slow || schemaCheckPattern.MatchString(c.name) && !isSampled(c.name, o.Seed, schemaSampleDivisor)
			checks = append(checks, c)
		}
	}
	for i, c := range checks {
		if c.needsPython && python == "" {
			checks[i].run = func(context.Context, string) ([]difference, error) { return nil, errNoPython }
		}
	}
	return checks, nil
}
