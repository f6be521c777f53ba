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
	"weir/worker"
)

// SiteFile is the name of a site's rules, in its folder.
const SiteFile = "site.yaml"

// Site has the rules of a site. Nobody but its owner changes them.
type Site struct {
	From     []string       `yaml:"from" example:"[ada:KEY]"`
	Programs string         `yaml:"programs" options:"ask,any,known"`
	Data     string         `yaml:"data" options:"own,shared"`
	Datasets string         `yaml:"datasets"`
	Runs     int            `yaml:"runs" range:"[1,24]"`
	Devices  []string       `yaml:"devices" example:"[0, 1]"`
	Env      map[string]any `yaml:"env"`
	Wrap     []string       `yaml:"wrap" example:"[weir-jail, /srv/data, --]"`
	Leaves   Leaves         `yaml:"leaves"`
	Logs     string         `yaml:"logs" options:"none,errors,all"`
}

// Leaves limits the updates that leave a site.
type Leaves struct {
	Samples int     `yaml:"samples" range:"[0,1000000000]"`
	Norm    float64 `yaml:"norm"`
}

// firstSite is the file that a new site gets. Its values are the defaults.
const firstSite = `# The rules of this site. Nobody else can change them. A change takes effect at once, also for runs under way.
from: []            # whose runs count, each as NAME:KEY, which weir login has printed; if none, every member may ask for a review
programs: ask       # ask: review each new program (weir allow) | any: all that these people sign | known: refuse what is not allowed
data: own           # own: this site is one client of a run | shared: it hosts any clients, by its cores or GPUs
datasets: data      # the only folder that built-in models may read
runs: 1             # at the same time
devices: []         # GPUs, which are dealt out among these runs
env: {}             # for trainers, such as {CHEST: /srv/chest, PATH: /opt/torch/bin:/usr/bin}
wrap: []            # before every trainer's command, such as [weir-jail, /srv/chest, /opt/torch, --]
leaves: {samples: 0, norm: 0}   # no update of fewer samples leaves, and no larger one; 0 is no limit
logs: errors        # what submitters may read: none | errors | all
`

// WriteSite writes the rules of a new site into its folder, and reports whether there were none.
func WriteSite(dir string) (bool, error) {
	path := filepath.Join(dir, SiteFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return true, atomicfile.WriteBytes(path, []byte(firstSite))
}

var signer = regexp.MustCompile(`^[\w-]+:[0-9a-f]{32}$`)

// readSite reads the text of the rules in a folder.
func readSite(dir string, text []byte) (Site, error) {
	s := Site{Programs: "ask", Data: "own", Datasets: "data", Runs: 1, Logs: "errors"}
	places, err := config.Decode(filepath.Join(dir, SiteFile), text, &s)
	if err != nil {
		return s, err
	}
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		text, single := places.Text("env." + name) // 12.10 and 0027 are not numbers here
		if !single {
			return s, places.Fault("env", "%s must be a single value: write it in quotes", name)
		}
		s.Env[name] = text
	}
	if !filepath.IsAbs(s.Datasets) {
		s.Datasets = filepath.Join(dir, s.Datasets)
	}
	switch wrong := slices.IndexFunc(s.From, func(who string) bool { return !signer.MatchString(who) }); {
	case wrong >= 0:
		return s, places.Fault(fmt.Sprintf("from[%d]", wrong), "must be NAME:KEY, as weir login has printed it for that person")
	case s.Programs == "any" && len(s.From) == 0:
		return s, places.Fault("programs", "would run what anybody signs, also a server: name the people in from")
	case len(s.Devices) > 0 && len(s.Devices) < s.Runs:
		return s, places.Fault("runs", "must be at most %d: each run gets GPUs of its own (devices)", len(s.Devices))
	}
	return s, nil
}

// trusts reports whether the site names the holder of a key.
func (s *Site) trusts(key string) bool {
	return slices.ContainsFunc(s.From, func(who string) bool { return strings.HasSuffix(who, ":"+key) })
}

// share is the site's weight where clients are divided.
func (s *Site) share() int {
	if len(s.Devices) > 0 {
		return len(s.Devices)
	}
	return runtime.GOMAXPROCS(0)
}

// rules returns those of the worker in one of the site's places for runs.
func (s *Site) rules(place int) worker.Rules {
	r := worker.Rules{Wrap: s.Wrap, Samples: s.Leaves.Samples, Norm: s.Leaves.Norm, Silent: s.Logs == "none"}
	if n, place := len(s.Devices), place%s.Runs; n > 0 {
		r.Devices = s.Devices[place*n/s.Runs : (place+1)*n/s.Runs]
	}
	return r
}

// environment lists what the site adds to the environment of workers.
func (s *Site) environment() (env []string) {
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		env = append(env, fmt.Sprint(name, "=", s.Env[name]))
	}
	return env
}
