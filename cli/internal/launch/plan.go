package launch

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"weir/cli/console"
	"weir/config"
	"weir/internal/atomicfile"
	"weir/keys"
)

// Plan names the nodes of a run, and assigns its clients to workers.
type Plan struct {
	Prefix  string // of every name
	Nodes   []string
	Workers []config.Worker
}

// Move is a set of clients that change their worker.
type Move struct {
	From, To string
	Clients  config.ClientIDs
}

// ReverseMoves returns the moves that undo moves.
func ReverseMoves(moves []Move) (back []Move) {
	for _, m := range moves {
		back = append(back, Move{From: m.To, To: m.From, Clients: m.Clients})
	}
	return back
}

// MaxNodes is more than any run needs: each further node slows down every commit.
const MaxNodes = 9

// maxWorkers keeps the cluster file, which has two keys for each worker, within the limit for YAML files.
const maxWorkers = 49_000

// NewPlan divides the clients into equal ranges.
func NewPlan(prefix string, nodes, workers, clients int) (Plan, error) {
	p := Plan{Prefix: prefix}
	if nodes < 1 || nodes > MaxNodes {
		return p, console.Usagef("--nodes %d: must be between 1 and %d", nodes, MaxNodes)
	}
	if err := checkWorkerCount(workers, clients); err != nil {
		return p, err
	}
	for i := range nodes {
		p.Nodes = append(p.Nodes, fmt.Sprintf("%snode-%d", prefix, i))
	}
	for i := range workers {
		var own []uint32
		for id := i * clients / workers; id < (i+1)*clients/workers; id++ {
			own = append(own, uint32(id))
		}
		p.Workers = append(p.Workers, config.Worker{ID: p.NameWorker(i), Clients: config.NewClientIDs(own)})
	}
	return p, nil
}

func checkWorkerCount(workers, clients int) error {
	if workers > maxWorkers {
		return console.Usagef("%d workers: must be at most %d (a worker can host many clients)", workers, maxWorkers)
	}
	if workers < 1 || workers > clients {
		return console.Usagef("%d workers: must be between 1 and %d, the number of clients", workers, clients)
	}
	return nil
}

// CheckWorkerCount returns an error unless the plan's clients can be divided among that many workers.
func (p Plan) CheckWorkerCount(workers int) error {
	clients := 0
	for _, w := range p.Workers {
		clients += w.Clients.Len()
	}
	return checkWorkerCount(workers, clients)
}

// Check returns the error with which the processes would refuse the plan for a config.
func (p Plan) Check(cfg config.Config) error {
	_, err := config.Cluster{Workers: p.Workers}.For(cfg)
	return err
}

// NameWorker returns the id of the worker with this index.
func (p Plan) NameWorker(i int) string { return fmt.Sprintf("%sworker-%d", p.Prefix, i) }

// ListWorkerNames returns the names of the first n workers.
func (p Plan) ListWorkerNames(n int) (names []string) {
	for i := range n {
		names = append(names, p.NameWorker(i))
	}
	return names
}

// Reassign divides the clients of workers evenly among the named workers, and moves as few as it can.
func Reassign(workers []config.Worker, names []string) (next []config.Worker, moves []Move, err error) {
	hosted, total := map[string][]uint32{}, 0
	for _, w := range workers {
		hosted[w.ID], total = slices.Collect(w.Clients.All()), total+w.Clients.Len()
	}
	if err := checkWorkerCount(len(names), total); err != nil {
		return nil, nil, err
	}
	quota, bySize := map[string]int{}, slices.Clone(names)
	slices.SortStableFunc(bySize, func(a, b string) int { return len(hosted[b]) - len(hosted[a]) })
	for i, name := range bySize {
		quota[name] = (total + len(names) - 1 - i) / len(names)
	}
	for _, to := range names {
		for _, from := range workers {
			giver := hosted[from.ID]
			if n := min(len(giver)-quota[from.ID], quota[to]-len(hosted[to])); n > 0 {
				moved := giver[len(giver)-n:]
				hosted[from.ID], hosted[to] = giver[:len(giver)-n], append(hosted[to], moved...)
				moves = append(moves, Move{From: from.ID, To: to, Clients: config.NewClientIDs(moved)})
			}
		}
	}
	for _, name := range names {
		next = append(next, config.Worker{ID: name, Clients: config.NewClientIDs(hosted[name])})
	}
	return next, moves, nil
}

// formatCluster returns the cluster file for nodes at these addresses. A port of 0 is the default.
func formatCluster(nodes []config.Node, workers []config.Worker) []byte {
	var text strings.Builder
	text.WriteString("nodes:\n")
	for _, n := range nodes {
		fmt.Fprintf(&text, "  - {id: %s, host: %q", n.ID, n.Host)
		if n.Raft != 0 {
			fmt.Fprintf(&text, ", raft: %d, nats: %d, routes: %d, http: %d", n.Raft, n.NATS, n.Routes, n.HTTP)
		}
		text.WriteString("}\n")
	}
	text.WriteString("workers:\n")
	for _, w := range workers {
		fmt.Fprintf(&text, "  - {id: %s, clients: %q}\n", w.ID, w.Clients.String())
	}
	return []byte(text.String())
}

// certificateLifetime is the default of weir keys make.
const certificateLifetime = 730 * 24 * time.Hour

// WriteCluster writes a cluster file, and makes or updates its keys.
func WriteCluster(path, keysDir string, nodes []config.Node, workers []config.Worker) error {
	if err := atomicfile.WriteBytes(path, formatCluster(nodes, workers)); err != nil {
		return err
	}
	return UpdateKeys(path, keysDir)
}

// UpdateKeys makes the keys of a cluster file, or adds and removes those of its changed processes.
func UpdateKeys(path, keysDir string) error {
	cluster, err := config.LoadCluster(path)
	if err != nil {
		return err
	}
	if _, missing := os.Stat(keysDir); missing != nil {
		_, err = keys.Make(keysDir, cluster, certificateLifetime)
		return err
	}
	changes, err := keys.Add(keysDir, cluster, certificateLifetime, nil)
	for _, c := range changes {
		if c.Removed { // its name may return
			err = errors.Join(err, os.RemoveAll(c.Folder))
		}
	}
	return err
}

// ReplaceWorkers returns the text of a cluster file with other workers. Everything else in the file stays as it is.
func ReplaceWorkers(path string, workers []config.Worker) ([]byte, error) {
	text, err := config.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file, fresh yaml.Node
	if err := errors.Join(yaml.Unmarshal(text, &file), yaml.Unmarshal(formatCluster(nil, workers), &fresh)); err != nil {
		return nil, err
	}
	old := findValue(&file, "workers")
	if old == nil {
		return nil, console.Usagef("%s: has no workers", path)
	}
	old.Content = findValue(&fresh, "workers").Content
	return yaml.Dump(&file, yaml.WithIndent(2), yaml.WithLineWidth(-1))
}

// findValue returns the value of a document's top-level key, or nil.
func findValue(document *yaml.Node, key string) *yaml.Node {
	for pair := range slices.Chunk(document.Content[0].Content, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	return nil
}
