package launch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"weir/cli/local"
	"weir/config"
	"weir/worker"
)

// A worker writes its clients' final states when the leader tells it that the run has ended. One that was
// away then has them only in the files of its last rounds, as has a worker whose clients have moved.
const (
	finalStatesFolder      = "clients"
	unfinishedStatesFolder = "unfinished"
)

func nameFinalState(client uint32) string { return fmt.Sprint(client, ".state") }

// sendUnfinishedStates sends the state of each client that has trained since its worker last wrote a final state.
func sendUnfinishedStates(s *sender, id, dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) { // the worker has never started
		return nil
	}
	for _, e := range entries {
		var client uint32
		if _, noClient := fmt.Sscanf(e.Name()+"\n", "client-%d.state\n", &client); noClient != nil || err != nil {
			continue
		}
		final, noFinal := os.Stat(filepath.Join(dir, finalStatesFolder, nameFinalState(client)))
		if round, noRound := e.Info(); noFinal == nil && noRound == nil && !round.ModTime().After(final.ModTime()) {
			continue
		}
		var state []byte
		if state, err = worker.ReadTrainerState(dir, client); len(state) > 0 {
			err = s.addBytes(path.Join(local.FetchedFolder, id, unfinishedStatesFolder, nameFinalState(client)), state)
		}
	}
	return err
}

// SettleStates leaves in the fetched folder dir one state for each client: the newest of its own worker. It
// returns the workers that had not written all their final states.
func (p Plan) SettleStates(dir string) (lateWorkers []string, err error) {
	fetched := filepath.Join(dir, local.FetchedFolder)
	for _, w := range p.Workers {
		count, moveErr := promoteStates(filepath.Join(fetched, w.ID), w.Clients)
		if err = errors.Join(err, moveErr); count > 0 {
			lateWorkers = append(lateWorkers, w.ID)
		}
	}
	copies, _ := fs.Glob(os.DirFS(fetched), "*/"+finalStatesFolder+"/*.state") // the pattern is valid
	for _, name := range copies {
		var client uint32
		_, noClient := fmt.Sscanf(path.Base(name), "%d.state", &client)
		for _, w := range p.Workers {
			if own := path.Join(w.ID, finalStatesFolder, path.Base(name)); noClient == nil && w.Clients.Has(client) && own != name {
				if _, missing := os.Stat(filepath.Join(fetched, own)); missing == nil {
					err = errors.Join(err, os.Remove(filepath.Join(fetched, name)))
				}
			}
		}
	}
	return lateWorkers, err
}

// promoteStates makes the unfinished states of clients their final ones.
func promoteStates(workerDir string, clients config.ClientIDs) (count int, err error) {
	for client := range clients.All() {
		from := filepath.Join(workerDir, unfinishedStatesFolder, nameFinalState(client))
		if _, missing := os.Stat(from); missing == nil {
			to := filepath.Join(workerDir, finalStatesFolder)
			count, err = count+1, errors.Join(err, os.MkdirAll(to, 0o777), os.Rename(from, filepath.Join(to, nameFinalState(client))))
		}
	}
	return count, err
}
