package fleet

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"weir/fleet/speed"
	"weir/kind"
)

// Config is the clients section of a run's config: the clients and their simulated machines.
type Config struct {
	Count       int           `yaml:"count" range:"[1,10000000]" doc:"number of clients"`
	Concurrency int           `yaml:"concurrency" method:"+" most:"clients.count" doc:"concurrency: number of clients that train at the same time; 0 is all"`
	Minimum     int           `yaml:"minimum" most:"clients.count" doc:"minimum number of clients needed to start a cluster run; others may join later; 0 is all"`
	Maximum     int           `yaml:"maximum" before:"0" range:"[0,10000000]" doc:"maximum number of clients: further sites, with the numbers from clients.count on, may join the running run; 0 allows none"`
	Arrivals    []int         `yaml:"arrivals" method:"+" unit:"versions" range:"[1,1000000000]" doc:"arrivals of further clients: the version after which each joins, in a simulation or at the earliest on a cluster"`
	OwnData     bool          `yaml:"own_data" doc:"cross-silo data: each machine has only its own clients' data, states their sizes, and evaluates on them; weir submit sets it for sites with their own data"`
	Speed       Speed         `yaml:"speed" doc:"simulated compute speed: how long the clients' rounds take"`
	Durations   []float64     `yaml:"durations" unit:"seconds" range:"(0,1000000000]" doc:"exact cycle time (assignment to arrival) of each client, instead of speed and link"`
	Link        Link          `yaml:"link" doc:"simulated network link between a client and the coordinator"`
	Dropout     float64       `yaml:"dropout" range:"[0,1)" doc:"dropout probability of a client in each round"`
	Away        kind.Duration `yaml:"away" doc:"mean downtime of a client after a dropout"`
	File        kind.Path     `yaml:"file" example:"measured.yaml" doc:"file of machine timings measured by weir calibrate, instead of speed, link and dropout"`
	Digest      string        `yaml:"digest" doc:"digest of the timings in clients.file; a run's config stores it, and rejects a file with other timings"`

	Machines *Machines // the content of File
}

// Capacity returns the number of clients that the run may ever have.
func (c Config) Capacity() int { return max(c.Count, c.Maximum) }

// CountExpected returns the number of clients that start the run, or whose arrival is planned.
func (c Config) CountExpected() int { return c.Count + len(c.Arrivals) }

// Speed chooses the distribution of the clients' speeds.
type Speed struct {
	speed.Distribution `yaml:"kind" doc:"distribution of the clients' round durations"`

	Samples int `yaml:"samples" range:"[0,)" doc:"reference workload: samples processed in the configured round time, so that more work takes longer, which for a trainer is the samples that it reports; with 0, round time does not depend on the work"`
}

// Link is the network between a client and the coordinator. Zero rates are unlimited.
type Link struct {
	Up      Rate          `yaml:"up" doc:"bandwidth from a client; 0 is unlimited"`
	Down    Rate          `yaml:"down" doc:"bandwidth to a client; 0 is unlimited"`
	Latency kind.Duration `yaml:"latency" doc:"one-way latency of a message"`
}

// DefaultConfig returns 100 clients with widely varying speeds, 10 of which train at a time.
func DefaultConfig() Config {
	return Config{Count: 100, Concurrency: 10, Speed: Speed{Distribution: speed.Default}, Away: 10e9}
}

// Rate is a bandwidth in bits per second, written as 10Mbit, 1.5Gbit or 56kbit. 0 is unlimited.
type Rate float64

// Time returns the transfer time of the given number of bytes in nanoseconds, excluding latency.
func (r Rate) Time(bytes int) int64 {
	if r == 0 {
		return 0
	}
	return int64(float64(bytes) * 8e9 / float64(r))
}

// Rounded returns the rate rounded to four significant digits, the precision of a measurement.
func (r Rate) Rounded() Rate {
	v, err := strconv.ParseFloat(strconv.FormatFloat(float64(r), 'g', 4, 64), 64)
	if err != nil || math.IsInf(v, 0) {
		return 0 // unlimited
	}
	return Rate(v)
}

var rateUnits = []struct {
	suffix string
	factor float64
}{{"Gbit", 1e9}, {"Mbit", 1e6}, {"kbit", 1e3}, {"bit", 1}}

func (r Rate) String() string {
	if r == 0 {
		return "0"
	}
	for _, u := range rateUnits {
		if float64(r) >= u.factor {
			return strconv.FormatFloat(float64(r)/u.factor, 'g', -1, 64) + u.suffix
		}
	}
	return strconv.FormatFloat(float64(r), 'g', -1, 64) + "bit"
}

// Pattern is a regular expression for the values that are not plain numbers.
func (Rate) Pattern() string { return `[\d.eE+-]+([GMk]?bit)` }

// MarshalText implements encoding.TextMarshaler.
func (r Rate) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses a bandwidth such as 10Mbit, 1.5Gbit or 56kbit, or 0 for unlimited.
func (r *Rate) UnmarshalText(b []byte) error {
	s := string(b)
	if s == "0" {
		*r = 0
		return nil
	}
	for _, u := range rateUnits {
		number, found := strings.CutSuffix(s, u.suffix)
		if !found {
			continue
		}
		v, err := strconv.ParseFloat(number, 64)
		if err != nil || !(v > 0) || math.IsInf(v, 0) {
			break
		}
		*r = Rate(v * u.factor)
		return nil
	}
	return fmt.Errorf("must be a bandwidth in bits a second such as 10Mbit or 1Gbit, or 0 for unlimited")
}
