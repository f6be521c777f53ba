package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/record"
	"weir/report/chart"
)

// maxThroughputClients is the largest run whose clients are compared one by one. A run of many clients
// is not an alternative to training on one of them.
const maxThroughputClients = 16

// averagingBreakEven is the ratio of steps from which plain averaging can beat the fastest client:
// docs/few-machines.md#when-it-pays.
const averagingBreakEven = 2

// Throughput compares a run's optimiser steps per second with those of its fastest client alone. The
// ratio is an upper bound of the run's gain, which is a time to the same loss.
type Throughput struct {
	StepsPerSecond float64 // of the steps that are in the model
	Fastest        int
	Clients        []ClientThroughput

	isPooled   bool
	speedsNote string // see describeSpeeds
}

// ClientThroughput describes the work of one client.
type ClientThroughput struct {
	Steps          uint64  // that are in the model
	StepsPerSecond float64 // while the client trains; 0 if it has not finished a round
	IdleShare      float64 // of the run's time, without the client's unfinished round
}

// MeasureThroughput returns nil for a run that has many clients, or does not record their steps.
func MeasureThroughput(l *record.Loaded) *Throughput {
	s := &l.Summary
	if s.Clients < 2 || s.Clients > maxThroughputClients || l.Setting("aggregate.weights") == "block" || len(l.Updates) == 0 {
		return nil
	}
	seconds, unfinished := s.VirtualSeconds, s.Unfinished
	if len(l.Updates) == record.KeptUpdates { // the later rows are not loaded
		seconds, unfinished = l.Updates[len(l.Updates)-1].Arrived, nil
	}
	t := &Throughput{
		Clients: make([]ClientThroughput, s.Clients), isPooled: slices.Contains([]string{"pooled", "gain"}, l.Setting("outer.kind")),
		speedsNote: describeSpeeds(l),
	}
	taken, training, observed := make([]float64, s.Clients), make([]float64, s.Clients), make([]float64, s.Clients)
	for i := range observed {
		observed[i] = seconds
	}
	for _, u := range unfinished {
		if u.Client < s.Clients {
			observed[u.Client] = u.Assigned
		}
	}
	for _, u := range l.Updates {
		if u.Client >= s.Clients || u.Steps == 0 {
			continue
		}
		taken[u.Client] += float64(u.Steps)
		training[u.Client] += u.TrainingSeconds()
		if u.Version > 0 {
			t.Clients[u.Client].Steps += uint64(u.Steps)
			t.StepsPerSecond += float64(u.Steps) / seconds
		}
	}
	for i := range t.Clients {
		if training[i] > 0 {
			t.Clients[i].StepsPerSecond, t.Clients[i].IdleShare = taken[i]/training[i], 1-training[i]/max(observed[i], training[i])
		}
		if t.Clients[i].StepsPerSecond > t.Clients[t.Fastest].StepsPerSecond {
			t.Fastest = i
		}
	}
	if seconds == 0 || t.StepsPerSecond == 0 || t.Clients[t.Fastest].StepsPerSecond == 0 {
		return nil
	}
	return t
}

// describeSpeeds says where a run's speeds come from, or returns "" if they are those of real machines.
func describeSpeeds(l *record.Loaded) string {
	switch {
	case !l.Emulated():
		return ""
	case l.Setting("clients.file") != "":
		return "the speeds are those of clients.file"
	}
	return "the speeds are assumed, not measured"
}

// DescribeSampleRate gives the samples per second of a run that has taken time, on its own clock.
func DescribeSampleRate(l *record.Loaded) string {
	text := chart.Number(float64(l.Summary.Samples)/l.Summary.VirtualSeconds) + " samples a second"
	text += qualifyTime(l.NameClock())
	return text
}

// Describe compares the run with its fastest client in one phrase.
func (t *Throughput) Describe() string {
	return fmt.Sprintf("%s steps per second, against %s of client %d alone",
		chart.Number(t.StepsPerSecond), chart.Number(t.Clients[t.Fastest].StepsPerSecond), t.Fastest)
}

// Interpret says what follows from the comparison, in a phrase for each fact.
func (t *Throughput) Interpret() []string {
	ratio := t.StepsPerSecond / t.Clients[t.Fastest].StepsPerSecond
	facts := []string{fmt.Sprintf("the ratio of %.3g is an upper bound of the gain, since averaged steps achieve less", ratio)}
	if breakEven := t.findBreakEven(); ratio < 1 {
		facts = []string{fmt.Sprintf("client %d alone is faster than the run, whose steps are an upper bound of its gain", t.Fastest)}
	} else if ratio < breakEven {
		facts = append(facts, fmt.Sprintf("below about %.2g, that client would learn a shared data set sooner alone", breakEven))
	}
	if t.speedsNote != "" {
		facts = append(facts, t.speedsNote)
	}
	return facts
}

// findBreakEven returns how many of the run's steps are about as good as one step of a single client.
func (t *Throughput) findBreakEven() float64 {
	if !t.isPooled {
		return averagingBreakEven
	}
	total := 0.0
	for _, c := range t.Clients {
		total += c.StepsPerSecond
	}
	return math.Sqrt(total / t.Clients[t.Fastest].StepsPerSecond)
}

// throughputSection shows each client's speed, and how much of the time it did not train.
func throughputSection(l loadedRun) section {
	t := MeasureThroughput(l.Loaded)
	if t == nil {
		return section{}
	}
	rows := [][]string{{"client", "share of the work", "steps in the model", "steps per second", "idle"}}
	total := uint64(0)
	for _, c := range t.Clients {
		total += c.Steps
	}
	for i, c := range t.Clients {
		share := float64(c.Steps) / float64(max(1, total))
		row := []string{strconv.Itoa(i), chart.Percent(share), chart.Count(c.Steps), missingValueText, missingValueText}
		if c.StepsPerSecond > 0 {
			row[3], row[4] = chart.Number(c.StepsPerSecond), chart.Percent(c.IdleShare)
		}
		rows = append(rows, row)
	}
	return section{
		ID: "throughput", Title: "Throughput",
		Note: "A client's speed is that of its training; a simulation takes it from the config. It is idle while it transfers, evaluates, waits for others or is absent. " +
			"Steps that are averaged over several clients usually teach a model less than as many steps on one machine.",
		Panels: []panel{{
			Title: "The run takes " + t.Describe(), Note: "Here " + strings.Join(t.Interpret(), "; ") + ".",
			Grid: newTextTable(rows), Wide: true,
		}},
	}
}
