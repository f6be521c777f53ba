package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"weir/aggregate"
	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/flower"
	"weir/cli/internal/runfolder"
	"weir/config"
	"weir/internal/ending"
	"weir/internal/words"
	"weir/problem"
	"weir/problem/program"
	"weir/problem/waterfill"
	"weir/record"
	"weir/report"
	"weir/report/causes"
)

// suggestFlowerNextCommand returns the overrides that are worth trying after a Flower app has run
// as in Flower, or else "".
func suggestFlowerNextCommand(j *runfolder.Run) string {
	if _, asInFlower := j.Config.Aggregate.Weights.(aggregate.Samples); !asInFlower || !flower.IsApp(j.Config) {
		return ""
	}
	asynchronous := "aggregate.memory=mean"
	if j.Config.Combines() {
		asynchronous = "aggregate.kind=fedbuff"
	}
	return fmt.Sprintf("%s --set %s    # asynchronous: no round waits for its slowest client\n"+
		"      %[1]s --set compress.kind=topk    # compressed updates", j.RerunCommand, asynchronous)
}

// printWarnings prints the warnings of a config or a cluster file: valid but doubtful settings.
func printWarnings(term console.Terminal, cfg interface{ Warnings() []error }) {
	for _, w := range cfg.Warnings() {
		fmt.Fprintf(term.Err, "weir: warning: %v\n", w)
	}
}

// printHeadlineMetrics prints the best and the last evaluation.
func printHeadlineMetrics(out io.Writer, l *record.Loaded) {
	s := l.Summary
	evaluated, isOutdated := l.FindOutdatedEvaluation()
	if isOutdated {
		fmt.Fprintf(out, "  the last evaluation is of %s; the saved model is %s\n",
			report.NameVersion(l, evaluated), report.NameVersion(l, s.Versions))
	}
	final, atEnd := "final", "at the end"
	if isOutdated {
		final, atEnd = "last", "at "+report.NameVersion(l, evaluated)
	}
	for _, name := range s.Headlines() {
		m := s.Metrics[name]
		if math.IsNaN(m.Best) && len(s.Sites) > 0 {
			fmt.Fprintf(out, "  %-19s %s %s; no evaluation covers all sites, so none is the best\n", name, final, console.FormatNumber(m.Final))
			continue
		}
		if s.Proof() != "" {
			fmt.Fprintf(out, "  %-19s %s %s, best %s at version %d\n",
				name, console.FormatNumber(m.Final), atEnd, console.FormatNumber(m.Best), m.AtBestVersion)
			continue
		}
		fmt.Fprintf(out, "  %-19s best %s at %s, %s %s%s\n", name, console.FormatNumber(m.Best),
			report.NameVersion(l, m.AtBestVersion), final, console.FormatNumber(m.Final), formatRecentMean(&s, m))
	}
	if line := formatClassMetrics(&s); line != "" {
		fmt.Fprintf(out, "  %-19s %s\n", final+" model", line)
	}
	for _, name := range s.Measures {
		if m := s.Metrics[name]; m.Neutral {
			fmt.Fprintf(out, "  %-19s %s %s\n", name, final, console.FormatNumber(m.Final))
		}
	}
}

// printThroughput compares the run with its fastest client alone.
func printThroughput(out io.Writer, l *record.Loaded) {
	if g := l.Summary.Gain; g != nil {
		fmt.Fprintf(out, "  %-19s %s; only --compare measures the time to the same loss\n", "gain", g.Describe())
		fmt.Fprintf(out, "  %-19s %s\n", "", g.DescribeMoreMachines())
	}
	t := report.MeasureThroughput(l)
	if t == nil || report.IsPrepared(l) { // weir run --compare measures its gain
		return
	}
	fmt.Fprintf(out, "  %-19s %s\n", "throughput", t.Describe())
	for _, fact := range t.Interpret() {
		fmt.Fprintf(out, "  %-19s %s\n", "", fact)
	}
}

// printIncidents says what incidents have cost, which explains a low throughput.
func printIncidents(out io.Writer, l *record.Loaded) {
	names := record.ReadHosts(l.Dir).Names
	for _, phrase := range toPlainText(report.DescribeCostlyIncidents(l)) {
		fmt.Fprintf(out, "  %-19s %s\n", "an incident cost", display.ReplaceUnprintable(names.Replace(phrase)))
	}
}

// printSummary prints the results of the run and suggests the next command.
func printSummary(term console.Terminal, j *runfolder.Run, l *record.Loaded, quiet, asJSON bool) error {
	s := l.Summary
	for _, w := range runfolder.ListNewWarnings(&s, &j.Shown) {
		fmt.Fprintf(term.Err, "weir: %s\n", w)
	}
	if asJSON {
		text, err := os.ReadFile(filepath.Join(j.Dir, "summary.json"))
		if err != nil {
			return err
		}
		_, err = term.Out.Write(text)
		return err
	}
	if quiet {
		_, err := fmt.Fprintln(term.Out, j.Dir)
		return err
	}
	out := term.Out
	span := console.FormatSeconds(s.WallSeconds)
	if s.Kind == "sim" {
		span = fmt.Sprintf("%s of virtual time (%s here)", console.FormatSeconds(s.VirtualSeconds), span)
	} else if clock := l.NameClock(); clock != "time" {
		span += " of " + clock
	}
	fmt.Fprintf(out, "%s: %s in %s, %s\n", s.Name, words.Count(int(s.Versions), "version"), span, s.DescribeStop())
	if printDDP(out, &s); s.DDP != nil && !s.DDP.IsLocal { // weir has carried nothing
		return nil
	}
	if err := printSites(out, &s); err != nil {
		return err
	}
	printHeadlineMetrics(out, l)
	for _, name := range s.Headlines() {
		// A Flower app's central metrics count as client 0's, and prepared scripts validate on the same data.
		areAlike := flower.IsApp(j.Config) || j.Config.Problem.IsPrepared()
		if c, each := s.ByClient[name]; each && (c.Deviation > 0 || !areAlike) {
			fmt.Fprintf(out, "  %-19s worst %s, median %s, best %s, deviation %s\n", "by client",
				console.FormatNumber(c.Worst), console.FormatNumber(c.Median),
				console.FormatNumber(c.Best), console.FormatNumber(c.Deviation))
			break
		}
	}
	if j.Config.Stop.Steps > 0 && s.VirtualSeconds > 0 && s.Steps > 0 {
		fmt.Fprintf(out, "  %-19s %d of %d; %s\n", "steps", s.Steps, j.Config.Stop.Steps, report.DescribeSampleRate(l))
	}
	for _, change := range l.Code.DescribeChanges() {
		fmt.Fprintf(out, "  %-19s %s\n", "code", display.ReplaceUnprintable(change))
	}
	if b := s.BestModel; b != nil {
		fmt.Fprintf(out, "  %-19s %s, of %s\n", "best model", filepath.Join(j.Dir, b.File), report.NameVersion(l, b.Version))
	}
	if _, training := s.Metrics["train_accuracy"]; training || s.Metrics["train_r2"].Evaluations > 0 && len(s.Measures) == 0 {
		fmt.Fprintln(out, "  measured on the training data, since the set has no test part; evaluate.split: validation holds a sixth of it out")
	}
	if s.Privacy != nil {
		fmt.Fprintf(out, "  %-19s %s\n", "privacy", display.ReplaceUnprintable(s.Privacy.Guarantee()))
		fmt.Fprintf(out, "  %-19s %s\n", "", display.ReplaceUnprintable(s.Privacy.Verdict()))
	}
	if s.Privacy.HidesUpdates() {
		fmt.Fprintf(out, "  %-19s %s down; the sizes of updates are withheld\n", "bytes", words.Bytes(s.Bytes.Down))
	} else {
		fmt.Fprintf(out, "  %-19s %s up, %s down%s\n", "bytes", words.Bytes(s.Bytes.Up), words.Bytes(s.Bytes.Down), formatCompression(&s))
	}
	fmt.Fprintf(out, "  %-19s mean %s, at most %d versions\n", "staleness", console.FormatNumber(s.Staleness.Mean), s.Staleness.Max)
	if d := s.Staleness.Discount; report.HasDiscounts(l) && d.Min < 1 {
		fmt.Fprintf(out, "  %-19s mean %s, strongest %s (1: none)\n", "discount", console.FormatNumber(d.Mean), console.FormatNumber(d.Min))
	}
	if n := s.Updates.Dropouts; n > 0 {
		fmt.Fprintf(out, "  %-19s %s lost\n", "dropouts", words.Count(int(n), "round"))
	}
	if s.Clipping != nil {
		fmt.Fprintf(out, "  %-19s %s\n", "clipped", report.DescribeClipping(s.Clipping))
	}
	if s.WindowSeconds > 0 && s.Versions > 0 {
		fmt.Fprintf(out, "  %-19s %s; a version came every %s on average\n", "window",
			formatWindow(s.WindowSeconds), formatWindow(s.VirtualSeconds/float64(s.Versions)))
	}
	if lag := s.DownloadLag; lag != nil && lag.Distance > 0 {
		fmt.Fprintf(out, "  %-19s %.0f%% of the distance that the server's model has travelled\n", "download lag", 100*lag.Fraction)
	}
	printThroughput(out, l)
	printIncidents(out, l)
	if c, err := report.Compare([]*record.Loaded{l}, nil); err == nil && c.Runs[0].DescribeBottleneck() != "" {
		fmt.Fprintf(out, "  %-19s %s\n", "waited", c.Runs[0].DescribeBottleneck())
		if remedy := adviseDownloads(j.Config, c.Runs[0].Waits); remedy != "" {
			fmt.Fprintf(out, "  %-19s %s\n", "", remedy)
		}
		if command := formatPredictCommand(j, l); command != "" {
			fmt.Fprintf(out, "  %-19s %s\n", "what would help", command)
		}
	}
	shows := "loss and accuracy against time and bytes, staleness, who took part, and who computed when"
	if _, isGame := j.Config.Problem.Config.(waterfill.Config); isGame {
		shows = "the residual beside the certified rate, water levels, who disturbs whom, and who computed when"
	}
	if s.DDP != nil {
		shows = "the bytes, and who computed and waited when"
	}
	if j.Config.Privacy.Enabled() {
		shows = "the privacy guarantee, staleness, who took part, and who computed when"
	}
	if report.HasBias(l) && s.DDP == nil {
		fmt.Fprintf(out, "  %-19s %s (0: clients are weighted by their data; 1: not at all)\n", "bias", console.FormatNumber(s.Bias.TotalVariation))
		if b := s.Bias.OfWeights; b != nil {
			fmt.Fprintf(out, "  %-19s that counts unequal local steps; the weights alone give %s\n", "", console.FormatNumber(*b))
		}
	}
	fmt.Fprintf(out, "%s shows %s\n", filepath.Join(j.Dir, "report.html"), shows)
	fact, next := report.DescribeNonConvergence(l)
	if fact != "" {
		fmt.Fprintf(out, "%s %s\n", s.Name, fact)
	}
	// A diverged, failed or interrupted run prints its own next step. A run of sites cannot be repeated here.
	hasOwnStep := s.StoppedBy == ending.Diverged || s.StoppedBy == ending.Interrupt || s.StoppedBy == ending.Error
	if !hasOwnStep && len(s.Sites) == 0 && s.DDP == nil {
		fmt.Fprintln(out, "next: "+cmp.Or(next, suggestFlowerNextCommand(j), suggestNextCommand(j)))
	}
	return nil
}

// adviseDownloads names a setting that shrinks the downloads of a run that has mostly waited for them, or returns "".
func adviseDownloads(cfg config.Config, waits *causes.Shares) string {
	if waits.Phases[causes.Download] <= 0.5 || !cfg.Compress.Down.IsLossless() || !cfg.Accepts("compress.down.format=int8") {
		return ""
	}
	return "versions are sent uncompressed: compress.down.format makes them smaller, by rounding the model"
}

// formatPredictCommand returns the commands that simulate changes on a run's recorded times, or "" if
// they do not take the run.
func formatPredictCommand(j *runfolder.Run, l *record.Loaded) string {
	if l.TrainsDuringTransfers() || j.Config.Staleness.Cutoff > 0 || len(l.Summary.Headlines()) == 0 || len(l.Summary.Sites) > 0 {
		return ""
	}
	metric, flags := l.Summary.Headlines()[0], j.DataFlag
	if needed := problem.TargetMean(metric); l.Summary.Versions < uint64(needed) {
		return ""
	} else if l.Summary.Metrics[metric].Evaluations <= needed {
		flags += " --set evaluate.every=1"
	}
	machines := display.ShellQuote(filepath.Join(j.Dir, "measured.yaml"))
	return fmt.Sprintf("weir calibrate %s -o %s && weir predict %[2]s %s --what-if%s",
		display.ShellQuote(j.Dir), machines, display.ShellQuote(filepath.Join(j.Dir, record.ConfigFile)), flags)
}

// formatWindow keeps the milliseconds of a window, which the user may have written.
func formatWindow(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
	if d > time.Second && d < time.Minute && d%time.Second != 0 {
		return d.String()
	}
	return console.FormatSeconds(seconds)
}

// formatCompression says how much the run's compressors have saved, or returns "".
func formatCompression(s *record.Summary) string {
	const minRatio = 1.1 // a model that is too small for compression saves only some zeros
	format := func(section, name string, sent, dense uint64) string {
		ratio := float64(dense) / float64(sent)
		if sent == 0 || ratio < minRatio || !slices.ContainsFunc(s.Methods, func(m config.Method) bool { return m.Section == section }) {
			return ""
		}
		return fmt.Sprintf("; %s compressed %s times", name, console.FormatNumber(ratio))
	}
	return format("compress", "uploads", s.Bytes.Up, s.Bytes.UpUncompressed) +
		format("compress.down", "downloads", s.Bytes.Down, s.Bytes.DownUncompressed)
}

// formatRecentMean describes a metric's Last10Mean, unless that says nothing.
func formatRecentMean(s *record.Summary, m record.Metric) string {
	if !s.HasRecentMean(m) {
		return ""
	}
	count := "ten"
	if m.Evaluations < 10 {
		count = fmt.Sprintf("%d evaluations:", m.Evaluations)
	}
	return fmt.Sprintf(", mean of the last %s %s", count, console.FormatNumber(m.Last10Mean))
}

// suggestNextCommand suggests a comparison with the earlier run that solved the same problem in
// the most similar way, or else a second run to compare this run with.
func suggestNextCommand(j *runfolder.Run) string {
	siblings := runfolder.ListEarlierRuns(j.Dir, j.Config.Name)
	const maxComparedSiblings = 20
	closest, fewest := "", math.MaxInt
	for i, dir := range slices.Backward(siblings) {
		if n := countVariedSections(dir, j.Dir); n > 0 && n < fewest {
			closest, fewest = dir, n
		}
		if fewest == 1 || closest != "" && len(siblings)-i >= maxComparedSiblings {
			break
		}
	}
	if closest != "" {
		return "weir report " + display.ShellQuote(closest) + " " + display.ShellQuote(j.Dir)
	}
	if p, isProgram := j.Config.Problem.Config.(program.Config); isProgram && p.Isolate { // its user wants a model, and no comparison
		return suggestLoading(j.Dir)
	}
	own, other := aggregate.Policies.NameOf(j.Config.Aggregate.Policy), "adaptive"
	switch {
	case own != "fedavg":
		other = "fedavg"
	case !j.Config.Accepts("aggregate.kind=adaptive"):
		other = "fedfix"
	}
	if !j.Config.Accepts("aggregate.kind=" + other) { // another setting requires the current policy
		return fmt.Sprint(j.RerunCommand, " --set seed=", j.Config.Seed+1, j.DataFlag)
	}
	const flag = " --set aggregate.kind="
	return strings.Replace(j.RerunCommand, flag+own, "", 1) + flag + other + j.DataFlag
}

// suggestLoading says how to load a run's model. The run has saved only the tensors that it has trained.
func suggestLoading(dir string) string {
	if runfolder.PathExists(dir, record.FirstStageFolder) {
		return "load the script's own checkpoint: the models in " + filepath.Join(dir, record.FirstStageFolder) + " lack its later training"
	}
	if record.LacksAverage(dir) {
		return "load the script's own checkpoint: weir's models lack its moving average"
	}
	which, argument := "final", ""
	if runfolder.PathExists(dir, filepath.Join("models", "best.safetensors")) {
		which, argument = "best", `, "best"`
	}
	line := fmt.Sprintf("build the model as the script does, with any frozen weights, and load the %s model with weir.read(%q).load_into(model%s)",
		which, dir, argument)
	if runfolder.PathExists(dir, record.ExportFolder) {
		line += "\n      or load " + filepath.Join(dir, record.ExportFolder) + " with from_pretrained"
		if which == "best" {
			line += ", which has the final model"
		}
	} else if hosts := record.ReadHosts(dir); hosts.HasMissedEnd(0) { // only client 0 exports
		line += fmt.Sprintf("\n      for a Hugging Face model, then call save_pretrained: %s was lost, and so has written no %s/",
			hosts.Names.NameClient(0), record.ExportFolder)
	}
	return line
}

// countVariedSections counts the sections in which the user has set two runs apart. It returns 0 unless
// they have the same problem and stop conditions, and are both simulated or both on a cluster.
func countVariedSections(a, b string) int {
	first, err := config.Load(filepath.Join(a, record.ConfigFile), nil)
	second, err2 := config.Load(filepath.Join(b, record.ConfigFile), nil)
	if errors.Join(err, err2) != nil || record.OnCluster(a) != record.OnCluster(b) || first.Stop != second.Stop ||
		!reflect.DeepEqual(first.Problem, second.Problem) || string(first.YAML()) == string(second.YAML()) {
		return 0
	}
	sections := map[string]bool{}
	for _, d := range config.CompareSettings([]config.Config{first, second}) {
		if section, _, _ := strings.Cut(d.Key, "."); d.IsWritten {
			sections[section] = true
		}
	}
	return max(1, len(sections))
}
