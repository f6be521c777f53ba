package trainer

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"sync"
)

// maxRetainedStateBytes is the size up to which a client's state may name files.
const maxRetainedStateBytes = 256 << 10

const keptFolderSuffix = ".kept"

// OwnFolderSuffix ends the name of the folder for the files that a client's program writes for its user.
const OwnFolderSuffix = ".files"

// OwnFoldersVariable names another parent of those folders. weir up sets it, since it removes the
// folders of its workers.
const OwnFoldersVariable = "WEIR_FOLDERS"

// keptFiles manages the folders in which isolated clients keep what is too large for a client's
// state, such as an optimiser's shards. A program writes and removes the files itself. Its state
// names them, so they are committed together with the update.
type keptFiles struct {
	parent      string // the folder of the clients' folders; empty if there is none
	isTemporary bool

	mu       sync.Mutex
	retained map[int][]string // by client: the states, in hexadecimal, to which a checkpoint may return
}

// open puts the folders beside the logs. Without logs, as in weir check, they are temporary.
func (k *keptFiles) open(c *Config) (err error) {
	if !c.Isolate {
		return nil
	}
	parent := c.Logs
	k.isTemporary = parent == ""
	if k.isTemporary {
		parent, err = os.MkdirTemp("", "weir-kept-")
	}
	if err == nil {
		k.parent, err = filepath.Abs(parent) // the program has another working directory
	}
	return err
}

func (k *keptFiles) close() {
	if k.isTemporary && k.parent != "" {
		_ = os.RemoveAll(k.parent) // nothing depends on it
	}
}

// clientFolder returns a client's folder, which the program creates when it needs it.
func (k *keptFiles) clientFolder(client int) string {
	if k.parent == "" {
		return ""
	}
	return filepath.Join(k.parent, fmt.Sprint(client, keptFolderSuffix))
}

// ownFolder returns the folder for a client's checkpoints and results, which weir never removes.
func (k *keptFiles) ownFolder(client int) string {
	if k.parent == "" {
		return ""
	}
	return filepath.Join(cmp.Or(os.Getenv(OwnFoldersVariable), k.parent), fmt.Sprint(client, OwnFolderSuffix))
}

// RemoveKeptFiles removes the clients' folders beside the given logs, for a run that cannot continue.
func RemoveKeptFiles(logs string) {
	entries, _ := os.ReadDir(logs) // a run without trainers has no such folder
	for _, e := range entries {
		if e.IsDir() && filepath.Ext(e.Name()) == keptFolderSuffix {
			_ = os.RemoveAll(filepath.Join(logs, e.Name())) // what is left only takes space
		}
	}
}

func (k *keptFiles) retainedStates(client int) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.retained[client]
}

// RetainStates tells the programs, with every later round, that the run may return to these states
// of their clients. The list replaces the previous one, and is computed only if programs need it.
func (p *pool) RetainStates(list func(retain func(client int, state []byte))) {
	if !p.config.Isolate {
		return
	}
	retained := map[int][]string{}
	list(func(client int, state []byte) {
		if len(state) > 0 && len(state) <= maxRetainedStateBytes {
			retained[client] = append(retained[client], hex.EncodeToString(state))
		}
	})
	p.kept.mu.Lock()
	defer p.kept.mu.Unlock()
	p.kept.retained = retained
}
