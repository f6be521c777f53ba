package record

import (
	"os"
	"path/filepath"
	"slices"

	"weir/internal/atomicfile"
	"weir/internal/finding"
	"weir/internal/hostnames"
	"weir/internal/json"
	"weir/internal/phase"
)

// HostsFile has the Hosts of a prepared script's run, once that has been fetched over ssh.
const HostsFile = "hosts.json"

// Hosts says on which machines a prepared script has run, and what it has done there.
type Hosts struct {
	Names hostnames.Names `json:"names"`
	// Seconds is the time from the start of weir run, or else of the first script, until the results had arrived.
	Seconds float64 `json:"seconds"`
	// Scripts count their times from that start. A machine that did not answer the fetch has none.
	Scripts []phase.History `json:"scripts"`
}

// ReadHosts returns the zero value if the run in dir has no such file.
func ReadHosts(dir string) (h Hosts) {
	if text, err := os.ReadFile(filepath.Join(dir, HostsFile)); err != nil || json.Unmarshal(text, &h) != nil {
		return Hosts{}
	}
	return h
}

// Write writes the file into a run's folder.
func (h Hosts) Write(dir string) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(filepath.Join(dir, HostsFile), text)
}

// HasMissedEnd reports whether a client's script was gone when another one left its loop.
func (h Hosts) HasMissedEnd(client int) bool {
	i := slices.IndexFunc(h.Scripts, func(s phase.History) bool { return s.Client == client })
	return slices.ContainsFunc(h.Scripts, func(other phase.History) bool {
		saving := other.Seconds[phase.Saving]
		return saving > 0 && (i < 0 || h.Scripts[i].Seconds[phase.Saving] == 0 && h.Scripts[i].To < other.To-saving)
	})
}

// ListCrashes returns a finding for each script that has crashed.
func (h Hosts) ListCrashes() (all []finding.Finding) {
	for _, script := range h.Scripts {
		if len(script.Crashes) > 0 {
			f := finding.New(finding.ScriptCrashed, finding.Evidence{"count": script.CrashCount})
			all = append(all, f.Of(uint32(script.Client)).Quoting(script.Crashes[0].Reason))
		}
	}
	return all
}
