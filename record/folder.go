package record

import (
	"bytes"
	"errors"
	"fmt"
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

// File names in a run folder.
const (
	ConfigFile   = "config.yaml"
	ClusterFile  = "cluster.yaml" // lists the processes of weir up
	ReportFile   = "report.html"  // written by package report
	versionsFile = "versions.csv"
	updatesFile  = "updates.csv"
	summaryFile  = "summary.json"
	modelFile    = "model.safetensors"
)

// ErrHoldsRun is wrapped by the error that Create returns for a folder that already holds a run.
var ErrHoldsRun = errors.New("the folder already holds a run")

// flushInterval limits how many rows a killed process loses. Once it has elapsed, the next version
// flushes all buffered rows.
const flushInterval = time.Second

// Run writes the folder of a run in progress. It is not safe for concurrent use.
type Run struct {
	Dir    string
	Config []byte // content of config.yaml; Rewind saves it if it has changed

	versionsTable         *csvTable
	updatesTable          *csvTable
	versionColumns        []column // this and updateColumns mark the columns that the run withholds
	updateColumns         []column
	clientsTable          *csvTable // nil until the first client-side evaluation
	lastClientEvalVersion uint64    // the version that the clients evaluated last
	metricColumns         []string  // the metric columns of versions.csv, in order
	lastFlushTime         time.Time
	mayHaveRows           bool  // rows have been written, or may exist from before Reopen
	writeErr              error // first write error; no rows are written after it, so the record has no gaps
}

// Begin creates the folder of a new run and writes config, the resolved YAML, into it. It returns
// ErrHoldsRun if the folder contains any file of a run.
func Begin(dir string, config []byte) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return fmt.Errorf("creating the run folder: %w", err)
	}
	for _, name := range slices.Concat([]string{ConfigFile}, tableFiles, []string{summaryFile, modelFile, modelsFolder, ReportFile}) {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s: %w (%s): choose another with --out, or resume an interrupted run with --resume %s", dir,
				ErrHoldsRun, name, dir)
		}
	}
	if err := atomicfile.WriteBytes(filepath.Join(dir, ConfigFile), config); err != nil {
		return fmt.Errorf("creating the run folder: %w", err)
	}
	return nil
}

// Create calls Begin, then opens the CSV files in the same folder for writing.
func Create(dir string, config []byte) (*Run, error) {
	if err := Begin(dir, config); err != nil {
		return nil, err
	}
	r, err := openRun(dir, config)
	if err != nil {
		return nil, errors.Join(err, removeCreatedFiles(dir))
	}
	r.mayHaveRows = false
	if err := r.Flush(); err != nil { // flush the headers, so that even a run killed immediately is readable
		r.Close() //nolint:errcheck // it would repeat the error of Flush
		return nil, errors.Join(err, removeCreatedFiles(dir))
	}
	return r, nil
}

// Abandon closes the folder and, if the run has no rows, removes the files that Create made.
func (r *Run) Abandon() error {
	err := r.Close()
	if r.mayHaveRows {
		return err
	}
	return removeCreatedFiles(r.Dir)
}

// removeCreatedFiles removes the files that Create made in dir.
func removeCreatedFiles(dir string) error {
	var all error
	for _, name := range append(slices.Clone(tableFiles), CodeFile, ConfigFile) {
		if err := os.Remove(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			all = errors.Join(all, err)
		}
	}
	return errors.Join(all, os.RemoveAll(filepath.Join(dir, modelsFolder)))
}

// Reopen opens the run in dir for appending after its last complete row. Call Rewind to remove rows
// that will be written again.
func Reopen(dir string) (*Run, error) {
	config, err := os.ReadFile(filepath.Join(dir, ConfigFile))
	if err == nil {
		err = atomicfile.RemoveTempFiles(dir)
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
	r := &Run{Dir: dir, Config: config, mayHaveRows: true}
	r.versionColumns, r.updateColumns = markWithheldColumns(versionColumns, config), markWithheldColumns(updateColumns, config)
	var err error
	if r.versionsTable, err = openTable(filepath.Join(dir, versionsFile), columnNames(versionColumns)); err != nil {
		return nil, err
	}
	if r.updatesTable, err = openTable(filepath.Join(dir, updatesFile), columnNames(updateColumns)); err != nil {
		return nil, errors.Join(err, r.versionsTable.close())
	}
	isKnown := func(column string) bool {
		return strings.HasPrefix(column, roundMetricPrefix) || slices.Contains(optionalUpdateColumns, column)
	}
	extraColumns := r.updatesTable.columns[r.updatesTable.numFixedColumns:]
	if unknown := slices.DeleteFunc(slices.Clone(extraColumns), isKnown); len(unknown) > 0 {
		err := fmt.Errorf("%s line 1: unknown column %q: resume the run with the newer weir release that started it",
			r.updatesTable.path, unknown[0])
		return nil, errors.Join(err, r.Close())
	}
	r.metricColumns = slices.Clone(r.versionsTable.columns[r.versionsTable.numFixedColumns:])
	return r, nil
}

// Version records a committed version. A new metric becomes a new column.
func (r *Run) Version(v VersionRow) error {
	if r.writeErr == nil {
		r.mayHaveRows = true
		r.writeErr = r.writeVersion(v)
	}
	return r.writeErr
}

func (r *Run) writeVersion(v VersionRow) error {
	err := r.addMetricColumns(v)
	if err == nil {
		t := r.versionsTable
		err = t.writeLine(appendVersionRow(t.lineBuf[:0], &v, r.versionColumns[:t.numFixedColumns], r.metricColumns))
	}
	if now := time.Now(); err == nil && now.Sub(r.lastFlushTime) >= flushInterval {
		r.lastFlushTime = now
		err = r.Flush()
	}
	if err != nil {
		return fmt.Errorf("recording version %d: %w", v.Version, err)
	}
	return nil
}

func (r *Run) addMetricColumns(v VersionRow) error {
	var added []string
	for _, m := range v.Metrics {
		if slices.Contains(r.metricColumns, m.Name) || slices.Contains(added, m.Name) {
			continue
		}
		if slices.Contains(columnNames(versionColumns), m.Name) {
			return fmt.Errorf("%s has a built-in column called %s: a metric needs another name", versionsFile, m.Name)
		}
		added = append(added, m.Name)
	}
	if added == nil {
		return nil
	}
	if err := r.versionsTable.addColumns(added); err != nil {
		return err
	}
	r.metricColumns = append(r.metricColumns, added...)
	return nil
}

// Update records an update that reached the coordinator.
func (r *Run) Update(u UpdateRow) error {
	if r.writeErr != nil {
		return r.writeErr
	}
	r.mayHaveRows = true
	if err := r.writeUpdate(&u); err != nil {
		r.writeErr = fmt.Errorf("recording an update of client %d: %w", u.Client, err)
	}
	return r.writeErr
}

// roundMetricPrefix keeps the columns of per-round metrics from clashing with built-in columns.
const roundMetricPrefix = "round_"

func (r *Run) writeUpdate(u *UpdateRow) error {
	t := r.updatesTable
	var metrics problem.Metrics
	if u.Reported != nil {
		metrics = *u.Reported
	}
	var added []string
	optional := u.listOptionalValues()
	for i, name := range optionalUpdateColumns {
		if optional[i] != 0 && !slices.Contains(t.columns, name) {
			added = append(added, name)
		}
	}
	for _, m := range metrics {
		if name := roundMetricPrefix + m.Name; !slices.Contains(t.columns, name) && !slices.Contains(added, name) {
			added = append(added, name)
		}
	}
	if added != nil {
		if err := t.addColumns(added); err != nil {
			return err
		}
	}
	line := appendRow(t.lineBuf[:0], r.updateColumns[:t.numFixedColumns], u)
	for _, name := range t.columns[t.numFixedColumns:] {
		line = append(line, ',')
		if i := slices.Index(optionalUpdateColumns, name); i >= 0 && optional[i] != 0 {
			line = appendFloat(line, optional[i])
		} else if v, has := metrics.Get(strings.TrimPrefix(name, roundMetricPrefix)); has && strings.HasPrefix(name, roundMetricPrefix) {
			line = appendFloat(line, v)
		}
	}
	return t.writeLine(append(line, '\n'))
}

// Rewind truncates versions.csv and updates.csv to the given numbers of rows. It also removes the
// summary, which would no longer match the rows.
func (r *Run) Rewind(versions, updates int) error {
	err := errors.Join(r.versionsTable.truncateToRows(versions), r.updatesTable.truncateToRows(updates))
	if err == nil {
		err = os.Remove(filepath.Join(r.Dir, summaryFile))
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = r.saveConfigIfChanged()
	}
	if err != nil {
		return fmt.Errorf("rewinding the record: %w", err)
	}
	return nil
}

// saveConfigIfChanged rewrites config.yaml if r.Config differs from it.
func (r *Run) saveConfigIfChanged() error {
	path := filepath.Join(r.Dir, ConfigFile)
	if old, err := os.ReadFile(path); err != nil || bytes.Equal(old, r.Config) {
		return err
	}
	return atomicfile.WriteBytes(path, r.Config)
}

// Flush writes all buffered rows to the files.
func (r *Run) Flush() error {
	err := errors.Join(r.versionsTable.flush(), r.updatesTable.flush())
	if r.clientsTable != nil {
		err = errors.Join(err, r.clientsTable.flush())
	}
	return err
}

// Sync flushes and fsyncs all rows. Call it before writing a checkpoint, so that the record is
// never behind the checkpoint.
func (r *Run) Sync() error {
	err := errors.Join(r.versionsTable.sync(), r.updatesTable.sync())
	if r.clientsTable != nil {
		err = errors.Join(err, r.clientsTable.sync())
	}
	return err
}

// Finish writes the model and summary.json, and closes the folder.
func (r *Run) Finish(s Summary, m Model) error {
	if err := r.Close(); err != nil {
		return err
	}
	os.Remove(filepath.Join(r.Dir, ReportFile)) //nolint:errcheck // an existing report shows the run as in progress
	err := m.writeFinalModel(filepath.Join(r.Dir, modelFile), s.ModelDigest)
	if err != nil {
		return fmt.Errorf("writing the model: %w", err)
	}
	if err := writeSites(r.Dir, &s); err != nil {
		return fmt.Errorf("writing the results by site: %w", err)
	}
	s.Build, s.BestModel = build.Version(), r.Best()
	s.addDescription(r.Config)
	if err := writeSummary(filepath.Join(r.Dir, summaryFile), s); err != nil {
		return fmt.Errorf("writing the summary: %w", err)
	}
	return nil
}

// Close flushes and closes the CSV files. It may be called twice.
func (r *Run) Close() error {
	err := errors.Join(r.versionsTable.close(), r.updatesTable.close())
	if r.clientsTable != nil {
		err = errors.Join(err, r.clientsTable.close())
	}
	return err
}
