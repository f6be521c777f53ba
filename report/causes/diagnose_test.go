package causes

import (
	"fmt"
	"slices"
	"testing"

	"weir/record"
)

// plantedRound holds the seconds of a round's phases, and its samples.
type plantedRound struct {
	log, download, compute, upload float64
	samples                        int
}

// diagnoseRounds diagnoses twelve synchronous rounds of four workers with two clients each. Every
// transfer has 200 kB. edit changes a healthy round.
func diagnoseRounds(nodes []record.Node, edit func(client, round int, r *plantedRound)) (found []string) {
	l := &record.Loaded{Commits: []record.VersionRow{{}}, Summary: record.Summary{Nodes: nodes}}
	l.Summary.Workers = []record.Worker{{Name: "w0"}, {Name: "w1"}, {Name: "w2"}, {Name: "w3"}}
	for round := range 12 {
		now := l.Commits[round].Time
		var rows []record.UpdateRow
		for client := range 8 {
			r := plantedRound{0.005, 0.01, 0.4, 0.01, 100}
			edit(client, round, &r)
			started := now + r.log + r.download
			rows = append(rows, record.UpdateRow{
				Client: client, Worker: 1 + client/2, Base: uint64(round), Version: uint64(round + 1), Verdict: "admitted",
				Assigned: now, Started: started, Finished: started + r.compute, Arrived: started + r.compute + r.upload,
				LogSeconds: r.log, Samples: r.samples, BytesUp: 200_000, BytesDown: 200_000,
			})
		}
		slices.SortStableFunc(rows, func(a, b record.UpdateRow) int { return int(1e6 * (a.Arrived - b.Arrived)) })
		l.Updates, l.Commits = append(l.Updates, rows...), append(l.Commits, record.VersionRow{Time: rows[7].Arrived})
	}
	a := Analyse(l)
	_, findings := a.Diagnose(a.Shares())
	for _, f := range findings {
		found = append(found, fmt.Sprint(f.Resource, ":", f.Machine))
	}
	return found
}

func TestDiagnosisNamesMachineAndResource(t *testing.T) {
	nodes := func(leaderSync, atPeak float64) []record.Node {
		traffic := record.Traffic{Bytes: 1e7, Peak: 8e6, AtPeak: atPeak}
		return []record.Node{
			{Name: "a", SyncSeconds: 0.002},
			{Name: "b", SyncSeconds: leaderSync, IsLeader: true, In: traffic, Out: traffic},
			{Name: "c", SyncSeconds: 0.002},
		}
	}
	healthy, plateau := nodes(0.002, 0.1), nodes(0.002, 0.45)
	onClients := func(from, to int, edit func(*plantedRound)) func(int, int, *plantedRound) {
		return func(client, _ int, r *plantedRound) {
			if from <= client && client <= to {
				edit(r)
			}
		}
	}
	for _, c := range []struct {
		name  string
		nodes []record.Node
		edit  func(client, round int, r *plantedRound)
		want  []string
	}{
		{"nothing", healthy, func(int, int, *plantedRound) {}, nil},
		{"slow worker", healthy, onClients(2, 3, func(r *plantedRound) { r.compute *= 3 }), []string{"compute:w1"}},
		{"one slow client", healthy, onClients(2, 2, func(r *plantedRound) { r.compute *= 9 }), nil},
		{"more data", healthy, onClients(2, 3, func(r *plantedRound) { r.compute, r.samples = 2, 500 }), nil},
		{"slow link", plateau, onClients(4, 5, func(r *plantedRound) { r.upload = 1.6 }), []string{"worker link:w2"}},
		{"slower link that costs little", healthy, onClients(4, 5, func(r *plantedRound) { r.upload = 0.1 }), nil},
		{"slow disk", nodes(0.3, 0.1), onClients(0, 7, func(r *plantedRound) { r.log = 0.6 }), []string{"node disk:b"}},
		{"distant nodes", healthy, onClients(0, 7, func(r *plantedRound) { r.log = 0.6 }), nil},
		{"slow replication", plateau, onClients(0, 7, func(r *plantedRound) { r.log, r.upload = 0.4, 1.6 }), []string{"node link:b"}},
		{"most rounds without a log time", plateau, func(_, round int, r *plantedRound) {
			if r.log, r.upload = 0, 1.6; round > 7 {
				r.log = 6
			}
		}, []string{"node link:b"}},
		{"transfers in lockstep", plateau, onClients(0, 7, func(r *plantedRound) { r.upload = 1.6 }), []string{"link:b"}},
		{"every worker at its ceiling", healthy, onClients(0, 7, func(r *plantedRound) { r.upload = 1.6 }), []string{"worker link:"}},
		{"rate falls with concurrency", plateau, func(client, round int, r *plantedRound) {
			if r.download, r.upload = 0.01, 8; round%2 == 0 { // the workers take turns in every second round
				r.download, r.upload = 0.01+2*float64(client/2), 2
			}
		}, []string{"node link:b"}},
	} {
		if got := diagnoseRounds(c.nodes, c.edit); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
