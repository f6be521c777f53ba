package cli

import (
	"cmp"
	"context"
	"os"
	"slices"
	"time"

	"weir/config"
	"weir/internal/versioncost"
)

const (
	// maxTimedParameters bounds the time and the memory of measureRoundCost. A larger model's cost is extrapolated.
	maxTimedParameters = 1 << 21
	timedVersions      = 5
)

// measureRoundCost returns what a round of the config costs on this machine besides the script and the links: the worker's
// copies and its compression, the node's decoding of all updates and its commit, and the writes that must reach a disk before it.
func measureRoundCost(ctx context.Context, cfg config.Config, parameters int, dir string) (time.Duration, error) {
	timed := min(parameters, maxTimedParameters)
	workload, err := versioncost.New(cfg, timed)
	if err != nil {
		return 0, err
	}
	result, err := workload.Measure(ctx, "", timedVersions)
	if err != nil {
		return 0, err
	}
	stages := map[string]time.Duration{}
	for _, s := range result.Stages {
		stages[s.Name] = time.Duration(s.NS)
	}
	machines, updateBytes := cfg.Clients.Count, workload.UpdateBytes()
	arithmetic := 2*stages["copy"] + stages["encode"] + time.Duration(machines)*stages["update"] + stages["commit"] +
		cmp.Or(stages["download"], 2*stages["whole"])
	latency, err := timeWrite(dir, 1)
	if err != nil {
		return 0, err
	}
	// The worker stores its update, and then the nodes store those of all machines.
	write, err := timeWrite(dir, updateBytes)
	perParameter := arithmetic + time.Duration(1+machines)*max(0, write-latency)
	return time.Duration(float64(perParameter)*float64(parameters)/float64(timed)) + syncedWrites*latency, err
}

// syncedWrites are the writes that follow one another in a round: the worker's state and its folder, and the log of two nodes.
const syncedWrites = 4

// timeWrite returns the median time in which so many bytes reach the disk of a folder.
func timeWrite(dir string, size int) (time.Duration, error) {
	file, err := os.CreateTemp(dir, ".weir-timing-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // what is left only takes space
	defer file.Close()           //nolint:errcheck // its content does not matter
	data, times := make([]byte, size), make([]time.Duration, timedVersions)
	for i := range times {
		began := time.Now()
		if _, err := file.Write(data); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}
