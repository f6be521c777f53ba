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
	"weir/config"
	"weir/internal/dirlock"
	"weir/internal/words"
	"weir/problem/waterfill"
	"weir/record"
	"weir/report"
)

// job is a run that is about to start or to be resumed.
type job struct {
	cfg     config.Config
	dir     string
	command string          // runs the config again
	data    string          // the flag --data of further commands, or empty
	folder  *dirlock.Folder // dir, claimed by this process
	rec     *record.Run
	resumed bool
	sweeps  bool // it is one of a sweep's runs
}

// ended returns the job of a run that is over.
func ended(l *record.Loaded) (*job, error) {
	command, path := "up", filepath.Join(l.Dir, record.ConfigFile)
	if l.Summary.Kind == "sim" {
		command = "sim"
	}
	cfg, err := config.Load(path, nil)
	return &job{cfg: cfg, dir: l.Dir, command: repeat(command, path, nil)}, err
}

// repeat is the command that runs a config again, with the same settings.
func repeat(command, path string, sets []string) string {
	text := "weir " + command + " " + quoted(path)
	for _, set := range sets {
		text += " --set " + quoted(set)
	}
	return text
}

var plain = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// quoted is a word as a shell wants it.
func quoted(word string) string {
	if plain.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// newFolder makes the folder of a new run: out, or else the next of NAME-1, NAME-2, ... in parent.
// Runs that start at the same time get different folders.
func newFolder(out, parent, name string) (*dirlock.Folder, error) {
	if out != "" {
		folder, err := dirlock.Take(out)
		if errors.Is(err, dirlock.ErrTaken) || errors.Is(err, syscall.ENOTDIR) {
			return nil, usage("--out %v: choose another", err)
		}
		return folder, err
	}
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, err
	}
	for {
		dir, err := nextFolder(parent, name)
		if err != nil {
			return nil, err
		}
		if err := os.Mkdir(dir, 0o777); errors.Is(err, os.ErrExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		folder, err := dirlock.Take(dir)
		if !errors.Is(err, dirlock.ErrTaken) { // by an --out of the same name
			return folder, err
		}
	}
}

const runsFolder = "runs"

// reopenFolder claims the folder of a run that is to be resumed. It refuses a run that is over or
// still in progress, and one whose data has changed. Sets are those of the config.
func reopenFolder(dir string, cfg config.Config, sets []string) (*dirlock.Folder, error) {
	folder, err := dirlock.Take(dir)
	if errors.Is(err, dirlock.ErrTaken) {
		return nil, usage("--resume %s: the run is still going on: another process works in its folder", dir)
	}
	if err != nil {
		return nil, err
	}
	if err = over(dir, cfg.Stop, sets); err == nil {
		var file string
		if file, err = (digests{}).changed(dir, cfg); file != "" {
			err = usage("--resume %s: %s has changed since the run began: restore it, or begin another run with %s", dir, file,
				filepath.Join(dir, "config.yaml"))
		}
	}
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return folder, nil
}

// over refuses to resume a run that has ended, or that its stop conditions would end at once. Sets
// may have changed those.
func over(dir string, stop config.Stop, sets []string) error {
	by, err := record.StoppedBy(dir)
	if err != nil || by == "" && len(sets) == 0 {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, record.ReportFile)); err != nil && record.OnCluster(dir) {
		return nil // killed while it collected the record, whose last file is the report
	}
	s, _, err := record.ReadSummary(dir) // a killed run has none
	if err != nil {
		return err
	}
	state, next := "the run is over, stopped by "+by, ""
	if by == "" {
		state = fmt.Sprint("the run is at version ", s.Versions)
	}
	changed := slices.ContainsFunc(sets, func(set string) bool { return strings.HasPrefix(set, "stop."+by) })
	switch {
	case by == "diverged" || record.OnCluster(dir) && by != "" && !isStopCondition(by):
		next = "begin another with its " + filepath.Join(dir, record.ConfigFile)
	case stop.Versions > 0 && uint64(stop.Versions) <= s.Versions:
		next = fmt.Sprintf("go on to a later one, such as --set stop.versions=%d", 2*s.Versions)
	case stop.Time > 0 && stop.Time.Seconds() <= s.VirtualSeconds:
		next = fmt.Sprintf("go on to a later time, such as --set stop.time=%v", 2*stop.Time)
	case !changed:
		next = fmt.Sprintf("to go on, change stop.%s with --set", by)
	default:
		return nil
	}
	return usage("--resume %s: %s; %s", dir, state, next)
}

// nextFolder is the first of parent/name-1, parent/name-2, ... past all that exist.
func nextFolder(parent, name string) (string, error) {
	entries, err := os.ReadDir(parent)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	last := 0
	for _, e := range entries {
		if n, ok := folderNumber(e.Name(), name); ok {
			last = max(last, n)
		}
	}
	return filepath.Join(parent, name+"-"+strconv.Itoa(last+1)), nil
}

// folderNumber is the N of a folder called name-N.
func folderNumber(folder, name string) (int, bool) {
	if len(folder) <= len(name)+1 || folder[:len(name)+1] != name+"-" {
		return 0, false
	}
	n, err := strconv.Atoi(folder[len(name)+1:])
	return n, err == nil && n > 0
}

// warn prints the settings of a config or a cluster file that are valid but probably disappointing.
func warn(term terminal, cfg interface{ Warnings() []error }) {
	for _, w := range cfg.Warnings() {
		fmt.Fprintf(term.err, "weir: warning: %v\n", w)
	}
}

// tell prints the results of the run and suggests the next command.
func (j *job) tell(term terminal, l *record.Loaded, quiet, asJSON bool) error {
	s := l.Summary
	for _, w := range s.Warnings {
		fmt.Fprintf(term.err, "weir: warning: %s\n", w)
	}
	if asJSON {
		text, err := os.ReadFile(filepath.Join(j.dir, "summary.json"))
		if err != nil {
			return err
		}
		_, err = term.out.Write(text)
		return err
	}
	if quiet {
		_, err := fmt.Fprintln(term.out, j.dir)
		return err
	}
	out := term.out
	span := seconds(s.WallSeconds)
	if s.Kind == "sim" {
		span = fmt.Sprintf("%s of virtual time (%s here)", seconds(s.VirtualSeconds), span)
	}
	fmt.Fprintf(out, "%s: %s in %s, stopped by %s\n", s.Name, words.Count(int(s.Versions), "version"), span, s.StoppedBy)
	for _, name := range s.Headlines() {
		m := s.Metrics[name]
		if s.Proof() != "" {
			fmt.Fprintf(out, "  %-19s %s at the end, best %s at version %d\n", name, figure(m.Final), figure(m.Best), m.AtBestVersion)
			continue
		}
		fmt.Fprintf(out, "  %-19s best %s at version %d, final %s, mean of the last %s %s\n",
			name, figure(m.Best), m.AtBestVersion, figure(m.Final), newest(m), figure(m.Last10Mean))
	}
	for _, name := range s.Measures {
		if m := s.Metrics[name]; m.Neutral {
			fmt.Fprintf(out, "  %-19s final %s\n", name, figure(m.Final))
		}
	}
	for _, name := range s.Headlines() {
		if c, each := s.ByClient[name]; each {
			fmt.Fprintf(out, "  %-19s worst %s, median %s, best %s, deviation %s\n", "by client", figure(c.Worst), figure(c.Median),
				figure(c.Best), figure(c.Deviation))
			break
		}
	}
	if b := s.BestModel; b != nil {
		fmt.Fprintf(out, "  %-19s %s, of version %d\n", "best model", filepath.Join(j.dir, b.File), b.Version)
	}
	if _, training := s.Metrics["train_accuracy"]; training {
		fmt.Fprintln(out, "  measured on the training data, since the set has no test part; evaluate.split: validation holds a sixth of it out")
	}
	fmt.Fprintf(out, "  %-19s %s up, %s down\n", "bytes", words.Bytes(s.Bytes.Up), words.Bytes(s.Bytes.Down))
	fmt.Fprintf(out, "  %-19s mean %s, at most %d versions\n", "staleness", figure(s.Staleness.Mean), s.Staleness.Max)
	if s.WindowSeconds > 0 {
		fmt.Fprintf(out, "  %-19s %s between commits\n", "window", seconds(s.WindowSeconds))
	}
	if c, err := report.Compare([]*record.Loaded{l}, nil); err == nil && c.Runs[0].Waited() != "" {
		fmt.Fprintf(out, "  %-19s %s\n", "waited", c.Runs[0].Waited())
	}
	shows := "loss and accuracy against time and bytes, staleness, who took part, and who computed when"
	if _, isGame := j.cfg.Problem.Config.(waterfill.Config); isGame {
		shows = "the residual beside the certified rate, water levels, who disturbs whom, and who computed when"
	}
	_, isBlock := j.cfg.Aggregate.Weights.(aggregate.Block)
	if !isBlock && !math.IsNaN(s.Bias.TotalVariation) { // else nothing is averaged, or nobody knows
		fmt.Fprintf(out, "  %-19s %s (0: clients count by their data; 1: not at all)\n", "bias", figure(s.Bias.TotalVariation))
	}
	fmt.Fprintf(out, "%s shows %s\n", filepath.Join(j.dir, "report.html"), shows)
	fact, next := report.Unrest(l)
	if fact != "" {
		fmt.Fprintf(out, "%s %s\n", s.Name, fact)
	}
	if s.StoppedBy != "diverged" && s.StoppedBy != "interrupt" { // these messages say what to do
		fmt.Fprintln(out, "next: "+cmp.Or(next, j.next()))
	}
	return nil
}

// newest is the number of evaluations in a metric's Last10Mean.
func newest(m record.Metric) string {
	if m.Evaluations >= 10 {
		return "ten"
	}
	return strconv.Itoa(m.Evaluations)
}

// next suggests a command that uses the run: the comparison with an earlier run that solved the
// same problem in another way, or else a second run to compare it with.
func (j *job) next() string {
	siblings := earlier(j.dir, j.cfg.Name)
	for _, dir := range slices.Backward(siblings) {
		if comparable(dir, j.dir) {
			return "weir report " + quoted(dir) + " " + quoted(j.dir)
		}
	}
	own, other := aggregate.Policies.NameOf(j.cfg.Aggregate.Policy), "fedavg"
	if own == other {
		other = "fedfix"
	}
	if !j.cfg.Accepts("aggregate.kind=" + other) { // a setting needs this policy
		return fmt.Sprint(j.command, " --set seed=", j.cfg.Seed+1, j.data)
	}
	const flag = " --set aggregate.kind="
	return strings.Replace(j.command, flag+own, "", 1) + flag + other + j.data
}

// comparable reports whether two runs solved the same problem for as long, both simulated or both
// on a cluster, with different configs.
func comparable(a, b string) bool {
	first, err := config.Load(filepath.Join(a, record.ConfigFile), nil)
	second, err2 := config.Load(filepath.Join(b, record.ConfigFile), nil)
	return errors.Join(err, err2) == nil && record.OnCluster(a) == record.OnCluster(b) && first.Stop == second.Stop &&
		reflect.DeepEqual(first.Problem, second.Problem) && string(first.YAML()) != string(second.YAML())
}

// earlier lists the folders of the same name with smaller numbers, in order.
func earlier(dir, name string) []string {
	parent := filepath.Dir(dir)
	own, ok := folderNumber(filepath.Base(dir), name)
	entries, err := os.ReadDir(parent)
	if !ok || err != nil {
		return nil
	}
	var numbers []int
	for _, e := range entries {
		if n, ok := folderNumber(e.Name(), name); ok && n < own {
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
