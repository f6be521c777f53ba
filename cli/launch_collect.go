package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/launch"
	"weir/cli/internal/runfolder"
	"weir/cli/local"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/words"
	"weir/record"
	"weir/transport"
)

const (
	// incomingFolder is where a fetch unpacks its files, so that a failed attempt changes no result.
	incomingFolder = ".incoming"
	// collectedListFile names, on one line each, the files and folders that collect has written.
	collectedListFile = ".collected"
	// earlierRunsFolder receives a collected run when another one is collected into its folder.
	earlierRunsFolder = "earlier"
)

// collector makes a run folder of the files that a launch has fetched.
type collector struct {
	Dir string

	shown *finding.Shown // those that need no repeating; may be nil
	// earlier are the findings that another command has printed. They are only counted.
	earlier launch.EarlierFindings
	// amend completes the assembled run before it moves into Dir; it may be nil.
	amend func(incoming string) error
	// omitsMethods leaves out the policy and the choices, which the start has printed.
	omitsMethods bool
	// mayBeExtended is set for a launch that was updated, and has not finished since.
	mayBeExtended bool
}

// collectRun assembles what has arrived in the incomingFolder, and moves it into c.Dir.
func (c *collector) collectRun(term console.Terminal) error {
	incoming := filepath.Join(c.Dir, incomingFolder)
	defer os.RemoveAll(incoming) //nolint:errcheck // the machines still have these files
	origins, err := takeOrigins(filepath.Join(incoming, local.FetchedFolder))
	if err != nil {
		return err
	}
	if err := local.AssembleFetched(incoming); err != nil {
		return c.keepFetchedFiles(incoming, err)
	}
	if err := errors.Join(moveProjectPaths(incoming, origins), runfolder.FollowMovedFiles(incoming, "", io.Discard)); err != nil {
		return err
	}
	loaded, err := record.Open(incoming)
	if err == nil && c.hasFinishedRecord(loaded) {
		fmt.Fprintf(term.Out, "%v, so %s keeps the run that has ended at version %d\n", errPendingExtension, c.Dir, loaded.Summary.Versions)
		logs, _ := fs.Glob(os.DirFS(incoming), "*.log") // the pattern is valid
		for _, name := range logs {
			err = errors.Join(err, os.Rename(filepath.Join(incoming, name), filepath.Join(c.Dir, name)))
		}
		return cmp.Or(err, errPendingExtension)
	}
	if err == nil {
		err = c.makeRoom(term, incoming, loaded.Setting("name"))
	}
	if err != nil {
		return c.keepFetchedFiles(incoming, err)
	}
	if c.amend != nil {
		if err := c.amend(incoming); err != nil {
			return err
		}
	}
	if err := c.moveIn(incoming); err != nil {
		return err
	}
	if loaded, err = local.WriteReport(c.Dir); err != nil {
		return err
	}
	if !c.omitsMethods {
		printRecordedDescription(term.Err, &loaded.Summary)
	}
	c.printWarnings(term.Err, &loaded.Summary)
	state := "is unfinished at"
	switch {
	case checkRunResult(loaded.Summary) != nil:
		state = "has failed at"
	case hasEnded(loaded.Summary):
		state = "has ended at"
	}
	_, err = fmt.Fprintf(term.Out, "the run %s %s version %d: weir report %s\n",
		loaded.Setting("name"), state, loaded.Summary.Versions, display.ShellQuote(c.Dir))
	return err
}

// errPendingExtension says that a folder keeps its finished run, although the cluster has reopened that run.
var errPendingExtension = errors.New("the extension has made no version yet")

// hasFinishedRecord reports whether c.Dir has the finished run of which fetched is an extension without any progress.
func (c *collector) hasFinishedRecord(fetched *record.Loaded) bool {
	if !c.mayBeExtended || hasEnded(fetched.Summary) || len(c.listCollected()) == 0 {
		return false
	}
	earlier, err := record.Open(c.Dir)
	return err == nil && config.IsStopCondition(earlier.Summary.StoppedBy) && earlier.Setting("name") == fetched.Setting("name") &&
		earlier.Summary.Versions == fetched.Summary.Versions
}

func (c *collector) printWarnings(out io.Writer, s *record.Summary) {
	shown, omitted := cmp.Or(c.shown, new(finding.Shown)), 0
	for _, f := range s.ListFindings() {
		if c.earlier.Has(f) && f.Kind != finding.MetricsDiffer && shown.Add(f) {
			omitted++
		}
	}
	for _, warning := range runfolder.ListNewWarnings(s, shown) {
		fmt.Fprintln(out, warning)
	}
	if omitted > 0 {
		fmt.Fprintf(out, "the report also has %s\n", words.Count(omitted, "earlier warning"))
	}
}

// keepFetchedFiles saves the logs and the nodes' records of what cannot become a run folder, since
// they show why. They go into a folder of their own if c.Dir holds a collected run.
func (c *collector) keepFetchedFiles(incoming string, cause error) error {
	to := c.Dir
	if runfolder.PathExists(c.Dir, collectedListFile) {
		to = filepath.Join(c.Dir, "failed")
	}
	entries, err := os.ReadDir(incoming)
	for _, e := range entries {
		if name := e.Name(); name == local.FetchedFolder || strings.HasSuffix(name, ".log") {
			err = errors.Join(err, mergeInto(filepath.Join(incoming, name), filepath.Join(to, name)))
		}
	}
	if err != nil {
		return fmt.Errorf("%s; saving the logs in %s: %w", cause.Error(), to, err)
	}
	return fmt.Errorf("%w; the logs are in %s", cause, to)
}

var errForeignFile = errors.New("the folder has a file that collect must not replace")

// makeRoom prepares c.Dir for the run with the given name. It moves another collected run aside, and
// never replaces a file that collect did not write.
func (c *collector) makeRoom(term console.Terminal, incoming, name string) error {
	collected := c.listCollected()
	entries, err := os.ReadDir(incoming)
	if err != nil {
		return err
	}
	names := []string{record.ReportFile}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	for _, n := range names {
		if n != local.FetchedFolder && !strings.HasSuffix(n, ".log") && runfolder.PathExists(c.Dir, n) && !slices.Contains(collected, n) {
			fmt.Fprintf(term.Err, "weir: warning: %s has its own %s, so it gets only the logs and the nodes' records: for a run folder, choose another --out\n",
				c.Dir, n)
			return errForeignFile
		}
	}
	if len(collected) == 0 {
		return nil
	}
	if earlier, err := record.Open(c.Dir); err == nil && earlier.Setting("name") != name {
		return c.moveAside(term, collected, transport.Token(earlier.Setting("name")))
	}
	for _, stale := range record.ResultFiles { // the run may have been resumed since
		if slices.Contains(collected, stale) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.Dir, stale)))
		}
	}
	return err
}

// listCollected returns the names in c.Dir that earlier calls have written.
func (c *collector) listCollected() []string {
	text, _ := os.ReadFile(filepath.Join(c.Dir, collectedListFile)) // a new folder has no list
	return slices.DeleteFunc(strings.Fields(string(text)), func(name string) bool { return !filepath.IsLocal(name) })
}

// moveAside moves a collected run into a new folder below earlierRunsFolder.
func (c *collector) moveAside(term console.Terminal, collected []string, name string) error {
	to, err := runfolder.NextRunFolder(filepath.Join(c.Dir, earlierRunsFolder), name)
	if err == nil {
		err = os.MkdirAll(to, 0o777)
	}
	for _, n := range append(collected, collectedListFile) {
		if err == nil && runfolder.PathExists(c.Dir, n) {
			err = os.Rename(filepath.Join(c.Dir, n), filepath.Join(to, n))
		}
	}
	if err == nil {
		fmt.Fprintf(term.Out, "the run that %s held is now in %s\n", c.Dir, to)
	}
	return err
}

// moveIn moves the assembled run into c.Dir.
func (c *collector) moveIn(incoming string) error {
	entries, err := os.ReadDir(incoming)
	if err != nil {
		return err
	}
	names := append(c.listCollected(), record.ReportFile)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	slices.Sort(names)
	list := strings.Join(slices.Compact(names), "\n") + "\n"
	if err := atomicfile.WriteBytes(filepath.Join(c.Dir, collectedListFile), []byte(list)); err != nil {
		return err
	}
	for _, name := range launch.OutputFolders { // a script's folders keep their times, and may be empty
		if runfolder.PathExists(incoming, name) {
			if err := launch.MoveTree(filepath.Join(incoming, name), filepath.Join(c.Dir, name)); err != nil {
				return err
			}
		}
	}
	return mergeInto(incoming, c.Dir)
}

// mergeInto moves a file, or every file in a folder, and replaces files of the same names.
func mergeInto(from, to string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if err := os.MkdirAll(filepath.Dir(target), 0o777); err != nil {
			return err
		}
		return os.Rename(path, target)
	})
}

// takeOrigins reads and removes the files ID.origin. Each has two lines: the project's folder on that
// process's machine, and the folder on this machine from which it was copied.
func takeOrigins(dir string) (map[string]string, error) {
	origins := map[string]string{}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); strings.HasSuffix(path, ".origin") {
			text, readErr := os.ReadFile(path)
			err = errors.Join(err, readErr, os.Remove(path))
			if there, here, found := strings.Cut(strings.TrimSpace(string(text)), "\n"); found {
				origins[there] = here
			}
		}
	}
	return origins, err
}

// moveProjectPaths makes the config of the run in dir refer to the project's files on this machine.
func moveProjectPaths(dir string, origins map[string]string) error {
	path := filepath.Join(dir, record.ConfigFile)
	text, err := config.ReadFile(path)
	if err != nil {
		return err
	}
	text, err = config.MoveRunPaths(text, func(_, path string) string {
		for _, there := range slices.Backward(launch.ListSortedKeys(origins)) { // a folder comes before its parent
			here := origins[there]
			if rest, found := runfolder.CutPathPrefix(path, there); found && runfolder.PathExists(here, "") {
				return here + rest
			}
		}
		return path
	})
	if text == nil {
		return err
	}
	return atomicfile.WriteBytes(path, text)
}
