package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"weir/aggregate"
	"weir/cli/console"
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/ledger"
	"weir/problem/waterfill"
	"weir/record"
	"weir/report"
)

// folderRun is a run in a folder on this machine: new, resumed, or finished and being summarised.
type folderRun struct {
	cfg          config.Config
	dir          string
	rerunCommand string          // the command line that runs the config again
	dataFlag     string          // the --data flag for follow-up commands, or ""
	folderLock   *dirlock.Folder // this process's lock on dir
	runRecord    *record.Run
	resumed      bool
	inSweep      bool          // the run is part of a sweep
	flowerServer *flowerServer // the live ServerApp of a Flower app, or nil
}

// loadFinishedRun returns the folderRun for the record of a finished run.
func loadFinishedRun(l *record.Loaded) (*folderRun, error) {
	command, path := "up", filepath.Join(l.Dir, record.ConfigFile)
	if l.Summary.Kind == "sim" {
		command = "sim"
	}
	cfg, err := config.Load(path, nil)
	return &folderRun{cfg: cfg, dir: l.Dir, rerunCommand: formatCommand(command, path, nil)}, err
}

// formatCommand returns the command line that runs a config with the given overrides.
func formatCommand(command, path string, sets []string) string {
	text := "weir " + command + " " + shellQuote(path)
	for _, set := range sets {
		text += " --set " + shellQuote(set)
	}
	return text
}

var shellSafePattern = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellQuote quotes a word for a POSIX shell, if it needs quoting.
func shellQuote(word string) string {
	if shellSafePattern.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// createRunFolder creates and locks the folder of a new run: out, or else the next of NAME-1,
// NAME-2, ... in parent. Runs that start at the same time get different folders.
func createRunFolder(out, parent, name string) (*dirlock.Folder, error) {
	if out != "" {
		folder, err := dirlock.Lock(out)
		if errors.Is(err, dirlock.ErrLocked) || errors.Is(err, syscall.ENOTDIR) {
			return nil, console.Usagef("--out %v: choose another", err)
		}
		return folder, err
	}
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, err
	}
	for {
		dir, err := nextRunFolder(parent, name)
		if err != nil {
			return nil, err
		}
		if err := os.Mkdir(dir, 0o777); errors.Is(err, os.ErrExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		folder, err := dirlock.Lock(dir)
		if !errors.Is(err, dirlock.ErrLocked) { // a run with --out of the same name may have locked it first
			return folder, err
		}
	}
}

const runsFolder = "runs"

// lockFolderForResume locks the folder of a run that is to be resumed with the given overrides. It
// rejects a run that has finished, is still running, or whose input files have changed.
func lockFolderForResume(dir string, cfg config.Config, sets []string) (*dirlock.Folder, error) {
	folder, err := dirlock.Lock(dir)
	if errors.Is(err, dirlock.ErrLocked) {
		return nil, console.Usagef("--resume %s: the run is still going on: another process has locked its folder", dir)
	}
	if err != nil {
		return nil, err
	}
	if err = cmp.Or(checkPrivacyUnchanged(dir, cfg), checkPrivateResume(dir, cfg), checkResumable(dir, cfg.Stop, sets)); err == nil {
		var file string
		if file, err = (fileDigests{}).findChangedInputFile(dir, cfg); file != "" && !isPresent(file) {
			err = console.Usagef("--resume %s: %s is missing, and no file near the run has its content: restore it, or name its folder with --data",
				dir, file)
		} else if file != "" {
			err = console.Usagef("--resume %s: %s has changed since the run began: restore it, or start a new run with %s", dir,
				filepath.Base(file), filepath.Join(dir, "config.yaml"))
		}
	}
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return folder, nil
}

// checkPrivacyUnchanged rejects stop conditions that would change the plan of a private run.
func checkPrivacyUnchanged(dir string, cfg config.Config) error {
	if !cfg.Privacy.Enabled() {
		return nil
	}
	original, err := config.LoadRun(filepath.Join(dir, record.ConfigFile), nil)
	if err == nil && original.Privacy != cfg.Privacy {
		err = console.Usagef("--resume %s: privacy.rounds follows stop.versions, and must not change, because the noise was planned for it; "+
			"a new run spends a new budget", dir)
	}
	return err
}

// checkResumable rejects a run that has finished, or that its stop conditions would end at once.
// The overrides may have changed those conditions.
func checkResumable(dir string, stop config.Stop, sets []string) error {
	by, err := record.StoppedBy(dir)
	if err != nil || by == "" && len(sets) == 0 {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, record.ReportFile)); err != nil && record.OnCluster(dir) {
		return nil // killed while collecting the record, since the report is written last
	}
	s, _, err := record.ReadSummary(dir) // a killed run has no summary
	if err != nil {
		return err
	}
	state, next := "the run is over, stopped by "+by, ""
	if by == "" {
		state = fmt.Sprint("the run is at version ", s.Versions)
	}
	changed := slices.ContainsFunc(sets, func(set string) bool { return strings.HasPrefix(set, "stop."+by) })
	switch {
	case by == ledger.StoppedAfterEvaluation:
		next = "to train, start a new run without evaluate.only"
	case by == "diverged" || by == ledger.StoppedByBudget || by == ledger.StoppedByScripts ||
		record.OnCluster(dir) && by != "" && !config.IsStopCondition(by):
		next = "start a new run from " + filepath.Join(dir, record.ConfigFile)
	case stop.Versions > 0 && uint64(stop.Versions) <= s.Versions:
		next = fmt.Sprintf("go on to a later one, such as --set stop.versions=%d", 2*s.Versions)
	case stop.Rounds > 0 && uint64(stop.Rounds)*uint64(s.Clients) <= s.Updates.Committed:
		next = fmt.Sprintf("go on for longer, such as --set stop.rounds=%d", 2*int(s.Updates.Committed)/max(1, s.Clients))
	case stop.Time > 0 && stop.Time.Seconds() <= s.VirtualSeconds:
		next = fmt.Sprintf("go on to a later time, such as --set stop.time=%v", 2*stop.Time)
	case !changed:
		next = fmt.Sprintf("to resume it, change stop.%s with --set", by)
	default:
		return nil
	}
	return console.Usagef("--resume %s: %s; %s", dir, state, next)
}

// nextRunFolder returns parent/name-N, where N is one more than the highest number in use.
func nextRunFolder(parent, name string) (string, error) {
	entries, err := os.ReadDir(parent)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	last := 0
	for _, e := range entries {
		if n, ok := parseFolderNumber(e.Name(), name); ok {
			last = max(last, n)
		}
	}
	return filepath.Join(parent, name+"-"+strconv.Itoa(last+1)), nil
}

// parseFolderNumber returns the N of a folder called name-N.
func parseFolderNumber(folder, name string) (int, bool) {
	if len(folder) <= len(name)+1 || folder[:len(name)+1] != name+"-" {
		return 0, false
	}
	n, err := strconv.Atoi(folder[len(name)+1:])
	return n, err == nil && n > 0
}

// printWarnings prints the warnings of a config or a cluster file: valid but doubtful settings.
func printWarnings(term console.Terminal, cfg interface{ Warnings() []error }) {
	for _, w := range cfg.Warnings() {
		fmt.Fprintf(term.Err, "weir: warning: %v\n", w)
	}
}

// printSummary prints the results of the run and suggests the next command.
func (j *folderRun) printSummary(term console.Terminal, l *record.Loaded, quiet, asJSON bool) error {
	s := l.Summary
	for _, w := range s.Warnings {
		fmt.Fprintf(term.Err, "weir: warning: %s\n", w)
	}
	if asJSON {
		text, err := os.ReadFile(filepath.Join(j.dir, "summary.json"))
		if err != nil {
			return err
		}
		_, err = term.Out.Write(text)
		return err
	}
	if quiet {
		_, err := fmt.Fprintln(term.Out, j.dir)
		return err
	}
	out := term.Out
	span := console.FormatSeconds(s.WallSeconds)
	if s.Kind == "sim" {
		span = fmt.Sprintf("%s of virtual time (%s here)", console.FormatSeconds(s.VirtualSeconds), span)
	}
	fmt.Fprintf(out, "%s: %s in %s, %s\n", s.Name, words.Count(int(s.Versions), "version"), span, s.DescribeStop())
	if err := printSites(out, &s); err != nil {
		return err
	}
	for _, name := range s.Headlines() {
		m := s.Metrics[name]
		if math.IsNaN(m.Best) && len(s.Sites) > 0 {
			fmt.Fprintf(out, "  %-19s final %s; no evaluation covers all sites, so none is the best\n", name, console.FormatNumber(m.Final))
			continue
		}
		if s.Proof() != "" {
			fmt.Fprintf(out, "  %-19s %s at the end, best %s at version %d\n",
				name, console.FormatNumber(m.Final), console.FormatNumber(m.Best), m.AtBestVersion)
			continue
		}
		fmt.Fprintf(out, "  %-19s best %s at version %d, final %s, mean of the last %s %s\n",
			name, console.FormatNumber(m.Best), m.AtBestVersion, console.FormatNumber(m.Final),
			formatLast10Count(m), console.FormatNumber(m.Last10Mean))
	}
	if line := formatClassMetrics(&s); line != "" {
		fmt.Fprintf(out, "  %-19s %s\n", "final model", line)
	}
	for _, name := range s.Measures {
		if m := s.Metrics[name]; m.Neutral {
			fmt.Fprintf(out, "  %-19s final %s\n", name, console.FormatNumber(m.Final))
		}
	}
	for _, name := range s.Headlines() {
		if c, each := s.ByClient[name]; each && (c.Deviation > 0 || !isFlowerApp(j.cfg)) { // an app's central metrics count as client 0's
			fmt.Fprintf(out, "  %-19s worst %s, median %s, best %s, deviation %s\n", "by client",
				console.FormatNumber(c.Worst), console.FormatNumber(c.Median),
				console.FormatNumber(c.Best), console.FormatNumber(c.Deviation))
			break
		}
	}
	if b := s.BestModel; b != nil {
		fmt.Fprintf(out, "  %-19s %s, of version %d\n", "best model", filepath.Join(j.dir, b.File), b.Version)
	}
	if _, training := s.Metrics["train_accuracy"]; training || s.Metrics["train_r2"].Evaluations > 0 && len(s.Measures) == 0 {
		fmt.Fprintln(out, "  measured on the training data, since the set has no test part; evaluate.split: validation holds a sixth of it out")
	}
	if s.Privacy != nil {
		fmt.Fprintf(out, "  %-19s %s\n", "privacy", replaceUnprintable(s.Privacy.Guarantee()))
		fmt.Fprintf(out, "  %-19s %s\n", "", replaceUnprintable(s.Privacy.Verdict()))
	}
	if s.Privacy.HidesUpdates() {
		fmt.Fprintf(out, "  %-19s %s down; the sizes of updates are withheld\n", "bytes", words.Bytes(s.Bytes.Down))
	} else {
		fmt.Fprintf(out, "  %-19s %s up, %s down\n", "bytes", words.Bytes(s.Bytes.Up), words.Bytes(s.Bytes.Down))
	}
	fmt.Fprintf(out, "  %-19s mean %s, at most %d versions\n", "staleness", console.FormatNumber(s.Staleness.Mean), s.Staleness.Max)
	if s.Clipping != nil {
		fmt.Fprintf(out, "  %-19s %s\n", "clipped", report.DescribeClipping(s.Clipping))
	}
	if s.WindowSeconds > 0 {
		fmt.Fprintf(out, "  %-19s %s between commits\n", "window", console.FormatSeconds(s.WindowSeconds))
	}
	if c, err := report.Compare([]*record.Loaded{l}, nil); err == nil && c.Runs[0].DescribeBottleneck() != "" {
		fmt.Fprintf(out, "  %-19s %s\n", "waited", c.Runs[0].DescribeBottleneck())
	}
	shows := "loss and accuracy against time and bytes, staleness, who took part, and who computed when"
	if _, isGame := j.cfg.Problem.Config.(waterfill.Config); isGame {
		shows = "the residual beside the certified rate, water levels, who disturbs whom, and who computed when"
	}
	if j.cfg.Privacy.Enabled() {
		shows = "the privacy guarantee, staleness, who took part, and who computed when"
	}
	_, isBlock := j.cfg.Aggregate.Weights.(aggregate.Block)
	if !isBlock && !math.IsNaN(s.Bias.TotalVariation) { // block weights average nothing, and NaN means unknown
		fmt.Fprintf(out, "  %-19s %s (0: clients are weighted by their data; 1: not at all)\n", "bias", console.FormatNumber(s.Bias.TotalVariation))
	}
	fmt.Fprintf(out, "%s shows %s\n", filepath.Join(j.dir, "report.html"), shows)
	fact, next := report.DescribeNonConvergence(l)
	if fact != "" {
		fmt.Fprintf(out, "%s %s\n", s.Name, fact)
	}
	// A diverged or interrupted run prints its own next step. A run of sites cannot be repeated here.
	if s.StoppedBy != "diverged" && s.StoppedBy != "interrupt" && len(s.Sites) == 0 {
		fmt.Fprintln(out, "next: "+cmp.Or(next, j.suggestFlowerNextCommand(), j.suggestNextCommand()))
	}
	return nil
}

// formatLast10Count returns how many evaluations a metric's Last10Mean averages.
func formatLast10Count(m record.Metric) string {
	if m.Evaluations >= 10 {
		return "ten"
	}
	return strconv.Itoa(m.Evaluations)
}

// suggestNextCommand suggests a comparison with an earlier run that solved the same problem in
// another way, or else a second run to compare this run with.
func (j *folderRun) suggestNextCommand() string {
	siblings := listEarlierRuns(j.dir, j.cfg.Name)
	for _, dir := range slices.Backward(siblings) {
		if areRunsComparable(dir, j.dir) {
			return "weir report " + shellQuote(dir) + " " + shellQuote(j.dir)
		}
	}
	own, other := aggregate.Policies.NameOf(j.cfg.Aggregate.Policy), "adaptive"
	switch {
	case own != "fedavg":
		other = "fedavg"
	case !j.cfg.Accepts("aggregate.kind=adaptive"):
		other = "fedfix"
	}
	if !j.cfg.Accepts("aggregate.kind=" + other) { // another setting requires the current policy
		return fmt.Sprint(j.rerunCommand, " --set seed=", j.cfg.Seed+1, j.dataFlag)
	}
	const flag = " --set aggregate.kind="
	return strings.Replace(j.rerunCommand, flag+own, "", 1) + flag + other + j.dataFlag
}

// areRunsComparable reports whether two runs have the same problem and stop conditions but
// different configs, and are both simulated or both on a cluster.
func areRunsComparable(a, b string) bool {
	first, err := config.Load(filepath.Join(a, record.ConfigFile), nil)
	second, err2 := config.Load(filepath.Join(b, record.ConfigFile), nil)
	return errors.Join(err, err2) == nil && record.OnCluster(a) == record.OnCluster(b) && first.Stop == second.Stop &&
		reflect.DeepEqual(first.Problem, second.Problem) && string(first.YAML()) != string(second.YAML())
}

// listEarlierRuns lists the sibling folders of dir with the same name and a lower number, in order.
func listEarlierRuns(dir, name string) []string {
	parent := filepath.Dir(dir)
	own, ok := parseFolderNumber(filepath.Base(dir), name)
	entries, err := os.ReadDir(parent)
	if !ok || err != nil {
		return nil
	}
	var numbers []int
	for _, e := range entries {
		if n, ok := parseFolderNumber(e.Name(), name); ok && n < own {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	folders := make([]string, len(numbers))
	for i, n := range numbers {
		folders[i] = filepath.Join(parent, name+"-"+strconv.Itoa(n))
	}
	return folders
}
