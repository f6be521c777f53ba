package agent

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/service"
)

// The audit folder of a site records what ran on its data. weir never removes anything from it.
const (
	auditLogFile        = "audit/log.jsonl" // one AuditEntry per line
	auditProgramsFolder = "audit/programs"  // the files of each program, by review ID
	auditConfigsFolder  = "audit/configs"   // the config of each run, by bundle digest
)

// AuditEntry is one event in a site's audit log.
type AuditEntry struct {
	Time    time.Time `json:"time"`
	Event   string    `json:"event"` // allowed, started or ended
	Run     uint64    `json:"run"`
	Name    string    `json:"name"`
	By      string    `json:"by"`
	Key     string    `json:"key"` // the key that signed the run
	Bundle  string    `json:"bundle"`
	Review  string    `json:"review"`
	Command []string  `json:"command,omitempty"` // empty for a built-in model
	Code    string    `json:"code,omitempty"`    // the copy of the program's files, relative to the site's folder
	Config  string    `json:"config"`            // the copy of the run's config, likewise

	// The remaining fields are set only for the event started.
	Approval string   `json:"approval,omitempty"` // review, or trusted if site.yaml waives the review
	Build    string   `json:"build,omitempty"`
	Datasets string   `json:"datasets,omitempty"`
	Wrap     []string `json:"wrap,omitempty"`

	Group []string `json:"group,omitempty"` // for the event group: the site's new group
}

func (r *Review) newAuditEntry(event string) AuditEntry {
	e := AuditEntry{
		Time: time.Now().UTC().Truncate(time.Second), Event: event, Run: r.Run, Name: r.Name, By: r.By, Key: r.Key, Bundle: r.Bundle,
		Review: r.ID, Command: r.Code.Command, Config: auditConfigsFolder + "/" + r.Bundle + ".yaml",
	}
	if len(r.Code.Command) > 0 {
		e.Code = auditProgramsFolder + "/" + r.ID
	}
	return e
}

// archive copies the program and the config of a run into the audit folder, and then logs e. It
// must be called before the program has run, since a trainer can modify its own files.
func (r *Review) archive(dir string, e *AuditEntry) error {
	err := atomicfile.Copy(r.ConfigPath(dir), filepath.Join(dir, e.Config), 0o700)
	if err == nil && e.Code != "" {
		err = r.copyProgram(dir, filepath.Join(dir, e.Code))
	}
	if err == nil {
		err = appendAuditEntry(dir, e)
	}
	if err != nil {
		return fmt.Errorf("writing the site's audit log: %w", err)
	}
	return nil
}

// copyProgram copies the reviewed files to a folder, unless an earlier run has done so.
func (r *Review) copyProgram(dir, to string) error {
	if _, err := os.Stat(to); err == nil {
		return nil
	}
	partial := to + ".part"
	err := errors.Join(os.RemoveAll(partial), os.MkdirAll(partial, 0o700))
	for _, f := range r.Code.Files {
		if err == nil {
			err = atomicfile.Copy(filepath.Join(r.FilesFolder(dir), f.Name), filepath.Join(partial, f.Name), 0o700)
		}
	}
	if err == nil {
		err = os.Rename(partial, to)
	}
	return errors.Join(err, os.RemoveAll(partial), atomicfile.SyncDir(filepath.Dir(to)))
}

// appendAuditEntry appends a line to the audit log, and syncs it to disk.
func appendAuditEntry(dir string, e *AuditEntry) error {
	line, err := json.Marshal(e)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(dir, auditLogFile), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	last := []byte{'\n'}
	if info, err := f.Stat(); err == nil && info.Size() > 0 {
		f.ReadAt(last, info.Size()-1) //nolint:errcheck // a failed read leaves the newline in last
	}
	if last[0] != '\n' { // a full disk has cut off the previous line, which must not spoil this one
		line = append([]byte{'\n'}, line...)
	}
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Sync(), f.Close())
}

// recordRunStartInAuditLog records that a run is about to use the site's data, and notes the time
// in o.
func (a *agent) recordRunStartInAuditLog(r *service.Run, o *siteRunState) error {
	e := o.newAuditEntry("started")
	e.Approval, e.Build, e.Datasets, e.Wrap = "trusted", r.Build, strings.Join(a.site.Datasets, ", "), a.site.Wrap
	if o.isApproved(a.Dir) {
		e.Approval = "review"
	}
	err := o.archive(a.Dir, &e)
	if err == nil {
		o.Started = time.Now().UnixMilli()
	}
	return err
}

// ReadAuditLog returns the entries of the audit log of the site in dir, oldest first, and the
// numbers of the lines that are damaged.
func ReadAuditLog(dir string) (entries []AuditEntry, damagedLines []int, err error) {
	text, err := os.ReadFile(filepath.Join(dir, auditLogFile))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	number := 0
	for line := range bytes.Lines(text) {
		var e AuditEntry
		if number++; json.Unmarshal(line, &e) != nil {
			damagedLines = append(damagedLines, number)
		} else {
			entries = append(entries, e)
		}
	}
	return entries, damagedLines, err
}
