package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"weir/internal/atomicfile"
	"weir/internal/build"
	"weir/problem"
)

// The files of a run's folder.
const (
	ConfigFile   = "config.yaml"
	ClusterFile  = "cluster.yaml" // the processes of weir up
	ReportFile   = "report.html"  // which package report writes
	versionsFile = "versions.csv"
	updatesFile  = "updates.csv"
	summaryFile  = "summary.json"
	modelFile    = "model.safetensors"
)

// ErrHoldsRun is wrapped by the error of Create for a folder that already holds a run.
var ErrHoldsRun = errors.New("the folder already holds a run")

// flushEvery limits how many rows a killed process loses: older rows are written with the next
// version.
const flushEvery = time.Second

// Run writes the folder of a run in progress, from one goroutine at a time.
type Run struct {
	Dir    string
	Config []byte // config.yaml; Rewind writes a changed one

	versions  *table
	updates   *table
	clients   *table   // nil before the first evaluation by the clients
	validated uint64   // the version that they have evaluated last
	metrics   []string // the metric columns of versions.csv, in order
	flushed   time.Time
	begun     bool  // there are rows, or may be
	fault     error // the first write error; no row is written after it, so that the record has no gap
}

// Begin creates the folder of a new run and writes config, the resolved YAML, into it. For a folder
// with any file of a run it returns ErrHoldsRun.
func Begin(dir string, config []byte) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return fmt.Errorf("creating the run's folder: %w", err)
	}
	for _, name := range []string{ConfigFile, versionsFile, updatesFile, clientsFile, summaryFile, modelFile, modelsFolder, ReportFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s: %w (%s): choose another with --out, or go on with an interrupted run with --resume %s", dir,
				ErrHoldsRun, name, dir)
		}
	}
	if err := atomicfile.WriteBytes(filepath.Join(dir, ConfigFile), config); err != nil {
		return fmt.Errorf("creating the run's folder: %w", err)
	}
	return nil
}

// Create is Begin for a run whose rows are written into the same folder.
func Create(dir string, config []byte) (*Run, error) {
	if err := Begin(dir, config); err != nil {
		return nil, err
	}
	r, err := openRun(dir, config)
	if err != nil {
		return nil, errors.Join(err, remove(dir))
	}
	r.begun = false
	if err := r.Flush(); err != nil { // the headers, so that a run that is killed at once can be read
		r.Close() //nolint:errcheck // the same error
		return nil, errors.Join(err, remove(dir))
	}
	return r, nil
}

// Abandon removes what Create made if the run has no rows; otherwise it closes the folder.
func (r *Run) Abandon() error {
	err := r.Close()
	if r.begun {
		return err
	}
	return remove(r.Dir)
}

// remove removes what Create made in dir.
func remove(dir string) error {
	var all error
	for _, name := range []string{versionsFile, updatesFile, clientsFile, ConfigFile} {
		if err := os.Remove(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			all = errors.Join(all, err)
		}
	}
	return errors.Join(all, os.RemoveAll(filepath.Join(dir, modelsFolder)))
}

// Reopen continues the run in dir after its last complete row. Rewind removes rows that will be
// written again.
func Reopen(dir string) (*Run, error) {
	config, err := os.ReadFile(filepath.Join(dir, ConfigFile))
	if err == nil {
		err = atomicfile.Clean(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("reopening the run: %w", err)
	}
	r, err := openRun(dir, config)
	if err != nil {
		return nil, fmt.Errorf("reopening the run: %w", err)
	}
	return r, nil
}

func openRun(dir string, config []byte) (*Run, error) {
	r := &Run{Dir: dir, Config: config, begun: true}
	var err error
	if r.versions, err = openTable(filepath.Join(dir, versionsFile), names(versionColumns)); err != nil {
		return nil, err
	}
	if r.updates, err = openTable(filepath.Join(dir, updatesFile), names(updateColumns)); err != nil {
		return nil, errors.Join(err, r.versions.close())
	}
	reported := func(column string) bool { return strings.HasPrefix(column, reportedPrefix) }
	if more := slices.DeleteFunc(slices.Clone(r.updates.columns[r.updates.own:]), reported); len(more) > 0 {
		err := fmt.Errorf("%s line 1: this weir does not write the column %q: go on with the newer one that began the run",
			r.updates.path, more[0])
		return nil, errors.Join(err, r.Close())
	}
	r.metrics = slices.Clone(r.versions.columns[r.versions.own:])
	return r, nil
}

// Version records a committed version. A new metric becomes a new column.
func (r *Run) Version(v VersionRow) error {
	if r.fault == nil {
		r.begun = true
		r.fault = r.version(v)
	}
	return r.fault
}

func (r *Run) version(v VersionRow) error {
	err := r.addMetrics(v)
	if err == nil {
		err = r.versions.write(appendVersion(r.versions.line[:0], &v, versionColumns[:r.versions.own], r.metrics))
	}
	if now := time.Now(); err == nil && now.Sub(r.flushed) >= flushEvery {
		r.flushed = now
		err = r.Flush()
	}
	if err != nil {
		return fmt.Errorf("recording version %d: %w", v.Version, err)
	}
	return nil
}

func (r *Run) addMetrics(v VersionRow) error {
	var added []string
	for _, m := range v.Metrics {
		if slices.Contains(r.metrics, m.Name) || slices.Contains(added, m.Name) {
			continue
		}
		if slices.Contains(names(versionColumns), m.Name) {
			return fmt.Errorf("%s has a column of its own called %s: a metric needs another name", versionsFile, m.Name)
		}
		added = append(added, m.Name)
	}
	if added == nil {
		return nil
	}
	if err := r.versions.widen(added); err != nil {
		return err
	}
	r.metrics = append(r.metrics, added...)
	return nil
}

// Update records an update that reached the coordinator.
func (r *Run) Update(u UpdateRow) error {
	if r.fault != nil {
		return r.fault
	}
	r.begun = true
	if err := r.update(&u); err != nil {
		r.fault = fmt.Errorf("recording an update of client %d: %w", u.Client, err)
	}
	return r.fault
}

// reportedPrefix begins the column of a metric that rounds report, so that any name is free.
const reportedPrefix = "round_"

func (r *Run) update(u *UpdateRow) error {
	t := r.updates
	var metrics problem.Metrics
	if u.Reported != nil {
		metrics = *u.Reported
	}
	var added []string
	for _, m := range metrics {
		if name := reportedPrefix + m.Name; !slices.Contains(t.columns, name) && !slices.Contains(added, name) {
			added = append(added, name)
		}
	}
	if added != nil {
		if err := t.widen(added); err != nil {
			return err
		}
	}
	line := appendRow(t.line[:0], updateColumns[:t.own], u)
	for _, name := range t.columns[t.own:] {
		line = append(line, ',')
		if v, has := metrics.Get(strings.TrimPrefix(name, reportedPrefix)); has {
			line = appendFloat(line, v)
		}
	}
	return t.write(append(line, '\n'))
}

// Rewind removes all rows after the first versions and updates rows. It also removes the summary,
// which would no longer match the rows.
func (r *Run) Rewind(versions, updates int) error {
	err := errors.Join(r.versions.rewind(versions), r.updates.rewind(updates))
	if err == nil {
		err = os.Remove(filepath.Join(r.Dir, summaryFile))
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = r.reconfigure()
	}
	if err != nil {
		return fmt.Errorf("rewinding the record: %w", err)
	}
	return nil
}

// reconfigure writes the config if it has changed.
func (r *Run) reconfigure() error {
	path := filepath.Join(r.Dir, ConfigFile)
	if old, err := os.ReadFile(path); err != nil || bytes.Equal(old, r.Config) {
		return err
	}
	return atomicfile.WriteBytes(path, r.Config)
}

// Flush writes all rows to the files.
func (r *Run) Flush() error {
	err := errors.Join(r.versions.flush(), r.updates.flush())
	if r.clients != nil {
		err = errors.Join(err, r.clients.flush())
	}
	return err
}

// Sync writes all rows to disk. Call it before writing a checkpoint, so that the record never ends
// before the checkpoint.
func (r *Run) Sync() error {
	err := errors.Join(r.versions.sync(), r.updates.sync())
	if r.clients != nil {
		err = errors.Join(err, r.clients.sync())
	}
	return err
}

// Finish writes the model and summary.json, and closes the folder.
func (r *Run) Finish(s Summary, m Model) error {
	if err := r.Close(); err != nil {
		return err
	}
	os.Remove(filepath.Join(r.Dir, ReportFile)) //nolint:errcheck // one that is there says that the run goes on
	err := m.write(filepath.Join(r.Dir, modelFile), s.ModelDigest)
	if err != nil {
		return fmt.Errorf("writing the model: %w", err)
	}
	s.Build, s.BestModel = build.Version(), r.Best()
	if err := writeSummary(filepath.Join(r.Dir, summaryFile), s); err != nil {
		return fmt.Errorf("writing the summary: %w", err)
	}
	return nil
}

// Close flushes and closes the row files. It may be called twice.
func (r *Run) Close() error {
	err := errors.Join(r.versions.close(), r.updates.close())
	if r.clients != nil {
		err = errors.Join(err, r.clients.close())
	}
	return err
}

// Frozen has the rows of a run up to one moment. They can be read while the run continues.
type Frozen struct {
	Versions, Updates io.Reader
	files             []*os.File
}

// Freeze returns the rows that have been recorded so far.
func (r *Run) Freeze() (*Frozen, error) {
	if err := r.Flush(); err != nil {
		return nil, err
	}
	f := new(Frozen)
	for _, t := range []struct {
		table *table
		to    *io.Reader
	}{{r.versions, &f.Versions}, {r.updates, &f.Updates}} {
		file, err := os.Open(t.table.path)
		if err != nil {
			f.Close()
			return nil, err
		}
		f.files = append(f.files, file)
		info, err := file.Stat()
		if err != nil {
			f.Close()
			return nil, err
		}
		*t.to = io.NewSectionReader(file, 0, info.Size())
	}
	return f, nil
}

// Close closes the files.
func (f *Frozen) Close() {
	for _, file := range f.files {
		file.Close()
	}
}

// Replace replaces the rows of the run, first those of versions and then those of updates. It
// closes r, and returns a Run that continues the new rows.
func (r *Run) Replace(versions io.Reader, updates func() io.Reader) (*Run, error) {
	if err := r.Close(); err != nil {
		return nil, err
	}
	put := func(name string, rows io.Reader) error {
		return atomicfile.Write(filepath.Join(r.Dir, name), func(w io.Writer) error {
			_, err := io.Copy(w, rows)
			return err
		})
	}
	if err := put(versionsFile, versions); err != nil {
		return nil, err
	}
	if err := put(updatesFile, updates()); err != nil {
		return nil, err
	}
	return Reopen(r.Dir)
}

// Move moves the record of a finished run from the folder from to the run's folder to. The summary,
// which marks the run as over, is moved last. The config stays, so that a node can begin its record
// again if this process is killed meanwhile.
func Move(from, to string) error {
	if err := moveFiles(filepath.Join(from, modelsFolder), filepath.Join(to, modelsFolder), true); err != nil {
		return fmt.Errorf("moving a run's record: %w", err)
	}
	for _, name := range []string{versionsFile, updatesFile, clientsFile, modelFile, summaryFile} {
		err := os.Rename(filepath.Join(from, name), filepath.Join(to, name))
		if err != nil && (name != clientsFile || !errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("moving a run's record: %w", err)
		}
	}
	return nil
}
