package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"weir/config"
	"weir/internal/atomicfile"
	"weir/problem/learn/dataset"
	"weir/worker"
)

// SiteFile is the name of the settings file in a site's folder.
const SiteFile = "site.yaml"

// SiteConfig holds the settings of site.yaml. Only the site's administrator can change them.
type SiteConfig struct {
	From     []string       `yaml:"from" example:"[ada:KEY]"`
	Programs string         `yaml:"programs" options:"ask,any,known"`
	Data     string         `yaml:"data" options:"own,shared"`
	Datasets folderList     `yaml:"datasets" example:"[data, /mnt/disk]"`
	Runs     int            `yaml:"runs" range:"[1,24]"`
	Devices  []string       `yaml:"devices" example:"[0, 1]"`
	Env      map[string]any `yaml:"env"`
	Wrap     []string       `yaml:"wrap" example:"[weir-jail, /srv/data, --]"`
	Leaves   EgressLimits   `yaml:"leaves"`
	Limits   ResourceLimits `yaml:"limits"`
	Logs     string         `yaml:"logs" options:"none,types,errors,all"`
	Group    []string       `yaml:"group" example:"[bern:KEY, oslo:KEY, porto:KEY]"`
}

// folderList is one folder, or a list of folders.
type folderList []string

// AcceptsSingleValue tells config.Decode that the list may be written without brackets.
func (folderList) AcceptsSingleValue() {}

// EgressLimits holds a site's egress limits: updates that violate them are not sent.
type EgressLimits struct {
	Samples int     `yaml:"samples" range:"[0,1000000000]"`
	Norm    float64 `yaml:"norm"`

	// Columns and Person concern the tables that built-in models read. With Person, Samples counts people.
	Columns []string `yaml:"columns" example:"[age, pressure, diagnosis]"` // the only columns that a run may use; empty for all
	Person  string   `yaml:"person" example:"patient_id"`                  // the column that says whose row it is

	// Epsilon and Delta are the privacy budget of one item over all runs. An Epsilon of 0 is no budget.
	Epsilon     float64 `yaml:"epsilon" range:"[0,1000]"`
	Delta       float64 `yaml:"delta" range:"(0,1)"`
	Evaluations bool    `yaml:"evaluations"` // privacy.test: public is accepted
}

// defaultSiteYAML is the site.yaml that a new site gets. Its values are the defaults.
const defaultSiteYAML = `# Settings of this site. Only its administrator can change them. Changes apply at once, also to running runs.
from: []            # accepted submitters, each as the NAME:KEY that weir login prints; if empty, any member may request a review
programs: ask       # ask: review each new program (weir allow) | any: run all that these submitters sign | known: only approved ones
data: own           # own: this site is one client of a run | shared: it hosts any clients, in proportion to its cores or GPUs
datasets: data      # the only folder that built-in models may read, or a list of folders
runs: 1             # maximum number of concurrent runs
devices: []         # GPUs, divided among the concurrent runs
env: {}             # environment variables for trainers, such as {CHEST: /srv/chest, PATH: /opt/torch/bin:/usr/bin}
wrap: []            # sandbox: a prefix for every trainer's command, such as [weir-jail, /srv/chest, /opt/torch, --]
leaves: {samples: 0, norm: 0}   # egress limits: minimum samples and maximum norm of an update; 0 is no limit
# For tables, leaves: {columns: [age, diagnosis], person: patient_id} lists the usable columns, and makes samples count people.
# A privacy budget across runs is leaves: {epsilon: 8, delta: 1e-5}. Then run weir allow --budget.
limits: {processes: 0, devices: any, time: 0s}   # per run: trainer processes, GPUs (any | listed) and run time; 0 is no limit
logs: types         # what submitters may read: none | types (of errors, without their text) | errors (may quote data) | all
# Secure aggregation is group: [bern:KEY, oslo:KEY, porto:KEY], the same at each of these sites.
`

// WriteDefaultSite writes the default site.yaml into dir unless one exists, and reports whether it did.
func WriteDefaultSite(dir string) (bool, error) {
	path := filepath.Join(dir, SiteFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return true, atomicfile.WriteBytes(path, []byte(defaultSiteYAML))
}

var submitterPattern = regexp.MustCompile(`^[\w-]+:[0-9a-f]{32}$`)

// parseSiteConfig parses and validates the text of the site.yaml in dir.
func parseSiteConfig(dir string, text []byte) (SiteConfig, error) {
	s := SiteConfig{Programs: "ask", Data: "own", Runs: 1, Logs: "types", Limits: ResourceLimits{Devices: "any"}}
	s.Leaves.Delta = defaultBudgetDelta
	places, err := config.Decode(filepath.Join(dir, SiteFile), text, &s)
	if err != nil {
		return s, err
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		text, single := places.Text("env." + name) // the literal text: 12.10 and 0027 must not be read as numbers
		if !single {
			return s, places.Fault("env", "%s must be a single value: write it in quotes", name)
		}
		s.Env[name] = text
	}
	if len(s.Datasets) == 0 {
		s.Datasets = []string{"data"}
	}
	for i, folder := range s.Datasets {
		if !filepath.IsAbs(folder) {
			s.Datasets[i] = filepath.Join(dir, folder)
		}
	}
	if err := s.checkGroup(); err != nil {
		return s, places.Fault("group", "%v", err)
	}
	if len(s.Group) > 0 { // a trainer's log may say what the masks hide
		s.Logs = "none"
	}
	switch wrong := slices.IndexFunc(s.From, func(who string) bool { return !submitterPattern.MatchString(who) }); {
	case wrong >= 0:
		return s, places.Fault(fmt.Sprintf("from[%d]", wrong), "must be NAME:KEY, as weir login printed it for that person")
	case s.Programs == "any" && len(s.From) == 0:
		return s, places.Fault("programs", "would run code signed by any member, including a server: list the trusted submitters under from")
	case s.Leaves.Epsilon == 0 && s.Leaves.Delta != defaultBudgetDelta:
		return s, places.Fault("leaves", "delta belongs to a privacy budget: set leaves.epsilon too")
	case s.Data != "own" && s.Leaves.limitsColumns():
		return s, places.Fault("leaves", "columns and person concern a site's own tables: set data: own, or remove them")
	case len(s.Devices) > 0 && len(s.Devices) < s.Runs:
		return s, places.Fault("runs", "must be at most %d, the number of devices: each run gets its own GPUs", len(s.Devices))
	}
	return s, nil
}

// isTrusted reports whether a key is listed under from.
func (s *SiteConfig) isTrusted(key string) bool {
	return slices.ContainsFunc(s.From, func(who string) bool { return strings.HasSuffix(who, ":"+key) })
}

// allowsText reports whether a value of logs lets the text of errors leave the site.
func allowsText(logs string) bool { return logs == "errors" || logs == "all" }

// capacityWeight returns the site's weight when clients are divided: its GPUs, or else its cores.
func (s *SiteConfig) capacityWeight() int {
	if len(s.Devices) > 0 {
		return len(s.Devices)
	}
	return runtime.GOMAXPROCS(0)
}

// workerPolicy returns the settings for the worker in one of the site's run slots, counted from 0.
func (s *SiteConfig) workerPolicy(slot int) worker.SitePolicy {
	r := worker.SitePolicy{Wrap: s.Wrap, Samples: s.Leaves.Samples, Norm: s.Leaves.Norm, Silent: s.Logs == "none"}
	r.OmitsText = !allowsText(s.Logs)
	if s.Data == "own" {
		r.BinSamples = dataset.MinDisclosedRows
	}
	r.OtherData, r.Columns, r.Person = s.Datasets[1:], s.Leaves.Columns, s.Leaves.Person
	if n, slot := len(s.Devices), slot%s.Runs; n > 0 {
		r.Devices = s.Devices[slot*n/s.Runs : (slot+1)*n/s.Runs]
	}
	return r
}

// environment returns the variables that the site adds to the environment of its workers.
func (s *SiteConfig) environment() (env []string) {
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		env = append(env, fmt.Sprint(name, "=", s.Env[name]))
	}
	if s.hidesAllDevices() {
		env = append(env, "CUDA_VISIBLE_DEVICES=")
	}
	return env
}
