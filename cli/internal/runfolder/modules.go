package runfolder

import (
	"maps"
	"os"
	"time"

	"weir/config"
	"weir/internal/sourcecode"
	"weir/record"
)

// ModuleList is a temporary file in which the programs of a run list the modules that they load. Without
// it, a run's code has every file that they could load.
type ModuleList struct {
	Path     string // empty if there is no list
	programs sourcecode.Programs
	caller   CallerCode
	inputs   sourcecode.InputSearch
}

// NewModuleList returns the list for a run on this machine. The caller must remove it.
func NewModuleList(cfg config.Config, caller CallerCode) ModuleList {
	m := ModuleList{programs: listPrograms(cfg, caller), caller: caller}
	m.inputs = sourcecode.InputSearch{Programs: m.programs, Began: time.Now(), IsPrivate: cfg.Privacy.Enabled()}
	if len(m.programs) == 0 {
		return m
	}
	if f, err := os.CreateTemp("", "weir-modules-"); err == nil {
		m.Path = f.Name()
		f.Close()
	}
	return m
}

// Remove removes the file.
func (m ModuleList) Remove() {
	os.Remove(m.Path) //nolint:errcheck // in the system's temporary folder
}

// AmendCode makes the loaded modules the newest code of the run in dir. A resumed run also keeps what it
// had loaded before.
func (m ModuleList) AmendCode(dir string, isResumed bool) error {
	paths := sourcecode.ReadModuleList(m.Path)
	code, err := record.ReadCode(dir)
	if err != nil || len(paths) == 0 || len(code.Revisions) == 0 {
		return err
	}
	newest, loaded := &code.Revisions[len(code.Revisions)-1], m.programs.HashLoaded(paths)
	// An edit during the run must not count as the code that ran, even if it has removed an import.
	isEdited := !newest.Sources.Includes(selectKnown(loaded, newest.Sources))
	for name, digest := range newest.Sources {
		if loaded[name] != "" || m.caller[name] != "" || isResumed || isEdited {
			loaded[name] = digest
		}
	}
	unloaded, presumed := m.programs.HashUnloaded(loaded), m.programs.ListPresumed(paths)
	m.inputs.RunDir = dir
	inputs := m.inputs.Hash(paths)
	for name, digest := range newest.Inputs {
		if inputs[name] != "" && inputs[name] != digest {
			digest = sourcecode.EditedInput
		}
		inputs[name] = digest
	}
	if maps.Equal(loaded, newest.Sources) && len(unloaded)+len(presumed)+len(inputs) == 0 {
		return nil
	}
	newest.Inputs = inputs
	newest.Sources, newest.Unloaded, newest.Presumed, newest.Digest = loaded, unloaded, presumed, loaded.Sum()
	return code.Write(dir)
}

// selectKnown returns the part of d whose names are in known.
func selectKnown(d, known sourcecode.Digests) sourcecode.Digests {
	d = maps.Clone(d)
	maps.DeleteFunc(d, func(name, _ string) bool { return known[name] == "" })
	return d
}
