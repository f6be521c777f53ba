// Command upgrade checks the two promises of docs/compatibility.md, without building a release:
//
//	go run ./tests/upgrade                  the short form, as .ci/run upgrade
//	go run ./tests/upgrade --full           every check
//	go run ./tests/upgrade --run api/keys   the checks whose names match
//
// A check's name begins with its group:
//
//	stored     today's build continues the folders that a release has stored
//	gate       a test fails when a gate of internal/semantics is forced on
//	api        the newest release's Go and Python names, commands, flags, keys and configs, read from git
//	program    a user's shell script gives the facts that it gave with that release
//	generated  the same for the programs of families.go
//
// A difference fails unless allowed.txt lists it with a reason.
package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"syscall"

	"github.com/alecthomas/kong"
)

// packageFolder is relative to the root of the repository, in which the command runs.
const packageFolder = "tests/upgrade"

type options struct {
	Full    bool   `help:"Also run the slow checks."`
	Seed    uint64 `default:"1" help:"Seed of the short form's sample of the checks, and of the full form's order."`
	Run     string `placeholder:"REGEXP" help:"Run only the checks whose names match, also slow ones."`
	List    bool   `help:"Print the names of the checks instead of running them."`
	Times   int    `default:"1" help:"How often each check runs."`
	Jobs    int    `help:"Checks that run at once (default: three for each core, since clusters mostly wait)."`
	Source  string `type:"existingdir" placeholder:"DIR" help:"Another checkout to test or to record, such as a release."`
	Binary  string `type:"existingfile" help:"The source's binary, instead of building it."`
	Python  string `placeholder:"PROGRAM" help:"A Python with numpy and torch (default: that of .ci/run --install)."`
	Keep    string `type:"path" placeholder:"DIR" help:"New folder for the runs and logs, which then stay."`
	Record  bool   `help:"Store the outcomes of the programs, and the missing folders of --release, instead of checking them."`
	Release string `placeholder:"VERSION" help:"With --record, the release that the source is (default: the newest)."`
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
	work := o.Keep
	if work == "" {
		if work, err = os.MkdirTemp(findTempDir(), "upgrade"); err != nil {
			return err
		}
		defer os.RemoveAll(work)
	} else if err := os.Mkdir(work, 0o777); err != nil {
		return fmt.Errorf("--keep: %w", err)
	}
	checks, err := collectChecks(ctx, o, work)
	if err != nil {
		return err
	}
	var allowed allowList
	if !o.Record {
		if allowed, err = readAllowed(checks); err != nil {
			return err
		}
	}
	checks = slices.DeleteFunc(checks, func(c check) bool {
		return !pattern.MatchString(c.name) || c.slow && !o.Full && o.Run == ""
	})
	if len(checks) == 0 {
		return fmt.Errorf("--run %s: no check matches; --full --list prints their names", o.Run)
	}
	if o.List {
		for _, c := range checks {
			fmt.Println(c.name)
		}
		return nil
	}
	if o.Full { // checks that wait then run beside those that compute
		rand.New(rand.NewPCG(o.Seed, 0)).Shuffle(len(checks), reflect.Swapper(checks))
	}
	if o.Jobs < 1 {
		o.Jobs = 3 * runtime.GOMAXPROCS(0)
	}
	r := runner{workDir: work, maxParallelChecks: o.Jobs, verbose: o.Verbose, keepsFolders: o.Keep != "", allowed: allowed, out: os.Stdout}
	return errors.Join(r.runAll(ctx, slices.Repeat(checks, max(1, o.Times))), ctx.Err())
}

func readAllowed(checks []check) (allowList, error) {
	changelog, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return nil, err
	}
	allowed, err := parseAllowed(allowListText, string(changelog))
	if err != nil {
		return nil, err
	}
	return allowed, allowed.requireKnownChecks(checks)
}

// isSampled decides by the name, so a new check does not change the sample of the others.
func isSampled(name string, seed uint64, divisor byte) bool {
	sum := sha256.Sum256(fmt.Append(nil, seed, name))
	return sum[0]%divisor == 0
}

// findTempDir prefers a folder in memory: a node syncs every log entry, and would wait for a disk.
func findTempDir() string {
	const memory, minFree = "/dev/shm", 4 << 30
	var fs syscall.Statfs_t
	if os.Getenv("TMPDIR") == "" && syscall.Statfs(memory, &fs) == nil && fs.Bavail*uint64(fs.Bsize) >= minFree {
		return memory
	}
	return os.TempDir()
}

// collectChecks builds the source, and returns all checks.
func collectChecks(ctx context.Context, o options, work string) ([]check, error) {
	releases, err := readReleases(ctx, ".")
	if err != nil {
		return nil, err
	}
	today, err := makeBuild(ctx, o, filepath.Join(work, "today"))
	if err != nil {
		return nil, err
	}
	var versions []string
	for _, r := range releases {
		versions = append(versions, r.version)
	}
	o.Release = cmp.Or(o.Release, versions[len(versions)-1])
	var checks []check
	if !o.Record || o.Release == versions[len(versions)-1] {
		checks = listProgramChecks(today, o)
	}
	checks = append(checks, listStoredChecks(today, versions, o)...)
	if !o.Record {
		newest := comparison{release: releases[len(releases)-1], today: today}
		newest.old = build{sourceDir: filepath.Join(work, "release"), python: today.python}
		if err := newest.release.extract(ctx, newest.old.sourceDir); err != nil {
			return nil, err
		}
		gateChecks, err := listGateChecks(today, listStoredFolders(versions), filepath.Join(work, "forced"))
		if err != nil {
			return nil, err
		}
		checks = slices.Concat(checks, newest.listAPIChecks(), gateChecks)
	}
	for i, c := range checks {
		if c.needsPython && today.python == "" {
			checks[i].run = func(context.Context, string) ([]difference, error) { return nil, errNoPython }
		}
	}
	return checks, nil
}
