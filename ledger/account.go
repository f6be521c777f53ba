package ledger

import (
	"cmp"
	"slices"

	"weir/aggregate"
	"weir/internal/updatememory"
)

// This file connects the ledger with the account of the update memory, which decides on step sizes.

// MaxSmallRunClients is the largest number of clients whose moving averages start at their first updates.
const MaxSmallRunClients = updatememory.MaxSmallRunClients

func (c *Config) memorySettings() updatememory.Settings {
	return updatememory.Settings{
		SemanticsVersion: uint8(c.Rules), Memory: c.Aggregate.Memory, Synchronous: aggregate.Rounds(c.Aggregate.Policy),
		Clients: c.Clients, Concurrency: c.Concurrency, Sparse: c.Density > 0 && c.Density < 1,
		GrowsConcurrency: c.GrowsConcurrency, UsesGap: c.Staleness.UsesGap(),
	}
}

// Uptake returns the EMA coefficient of the clients' update memories, for compress.Encoder.Uptake.
func (c Config) Uptake() float64 { return c.memorySettings().Uptake() }

// SendsFirstInFull returns the value for compress.Encoder.FirstInFull.
func (c Config) SendsFirstInFull() bool { return c.memorySettings().SendsFirstInFull() }

// Uptake returns the EMA coefficient of the clients' update memories; see Config.Uptake.
func (l *Ledger) Uptake() float64 { return l.config.Uptake() }

// Compares reports whether Turned must be called after the newest commit.
func (l *Ledger) Compares() bool { return l.memory.EndsPeriod() }

// Turned adapts the step scale to a cosine similarity, or ignores NaN. Under RulesV3 it is that of the
// update memory now and two calls earlier. From RulesV4 on it is that of the summed pseudo-gradients
// since the last call, and between the two calls before. A Machine measures it itself.
func (l *Ledger) Turned(cosine float64) { l.memory.Adapt(cosine) }

// memoryView is the ledger as an updatememory.Run.
type memoryView Ledger

func (l *memoryView) Progress() updatememory.Progress {
	return updatememory.Progress{
		Clients: len(l.clients), Training: l.activeClientCount, TotalSamples: l.totalSamples, Version: l.version, Windows: l.windowCount,
		Admitted: l.verdictCounts.Admitted, Committed: l.verdictCounts.Committed,
	}
}

func (l *memoryView) AppendWindow(dst []uint32) []uint32 {
	for _, e := range l.windowUpdates {
		dst = append(dst, e.Client)
	}
	return dst
}

func (l *memoryView) Samples(client uint32) uint64 { return l.clients[client].sampleCount }
func (l *memoryView) IsPresent(client uint32) bool { return l.clients[client].isPresent() }

func (l *memoryView) Participation(client uint32) (participated, windows float64) {
	return (*Ledger)(l).participationCounts(int(client))
}

func (l *memoryView) RoundInProgress(client uint32) (start, usualCycle int64) {
	k := &l.clients[client]
	if k.phase != training && k.phase != straggling {
		return 0, 0
	}
	return l.inFlightRounds[k.inFlightRoundIndex].assignTime, cmp.Or(k.declaredCycleTime, k.measuredCycleTime)
}

// DominantClient returns the client whose squared sample count exceeds the sum of all other clients'
// squared sample counts.
func (l *memoryView) DominantClient() (client uint32, exists bool) {
	if !l.dominantClientKnown {
		squares := 0.0
		for i := range l.clients {
			n := float64(l.clients[i].sampleCount)
			squares += float64(n * n)
		}
		l.dominantClient, l.dominantClientKnown = slices.IndexFunc(l.clients, func(k clientState) bool {
			n := float64(k.sampleCount)
			return float64(2*n*n) > squares
		}), true
	}
	return uint32(l.dominantClient), l.dominantClient >= 0
}

// SparseStepScale returns how many times FedAvg's step the adaptive step size is, if it has grown under
// sparse updates, and otherwise 0.
func (l *Ledger) SparseStepScale() float64 { return l.memory.SparseStepScale() }
