package report

import (
	"fmt"
	"strconv"

	"weir/record"
	"weir/report/chart"
)

// maxThroughputClients is the largest run whose clients are compared one by one. A run of many clients
// is not an alternative to training on one of them.
const maxThroughputClients = 16

// Throughput compares a run's optimiser steps per second with those of its fastest client alone.
type Throughput struct {
	StepsPerSecond float64 // of the steps that are in the model
	Fastest        int
	Clients        []ClientThroughput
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
	t := &Throughput{Clients: make([]ClientThroughput, s.Clients)}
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

// Describe compares the run with its fastest client in one phrase.
func (t *Throughput) Describe() string {
	alone := t.Clients[t.Fastest].StepsPerSecond
	text := fmt.Sprintf("%s steps per second, against %s of client %d alone",
		chart.Number(t.StepsPerSecond), chart.Number(alone), t.Fastest)
	if t.StepsPerSecond < alone {
		text += ", which is faster than the run"
	}
	return text
}

// throughputSection shows each client's speed, and how much of the time it did not train.
func throughputSection(l loadedRun) section {
	t := MeasureThroughput(l.Loaded)
	if t == nil {
		return section{}
	}
	rows := [][]string{{"client", "steps in the model", "steps per second", "idle"}}
	for i, c := range t.Clients {
		row := []string{strconv.Itoa(i), chart.Count(c.Steps), missingValueText, missingValueText}
		if c.StepsPerSecond > 0 {
			row[2], row[3] = chart.Number(c.StepsPerSecond), chart.Percent(c.IdleShare)
		}
		rows = append(rows, row)
	}
	return section{
		ID: "throughput", Title: "Throughput",
		Note: "A client's speed is that of its training; a simulation takes it from the config. It is idle while it transfers, evaluates, waits for others or is absent. " +
			"Steps that are averaged over several clients usually teach a model less than as many steps on one machine.",
		Panels: []panel{{Title: "The run takes " + t.Describe(), Grid: newTextTable(rows), Wide: true}},
	}
}
