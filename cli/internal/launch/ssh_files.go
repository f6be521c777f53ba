package launch

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"weir/cli/console"
	"weir/config"
)

var (
	destinationPattern = regexp.MustCompile(`^(?:[\w.][\w.-]*@)?(\w[\w.:%-]*)$`)
	hostNamePattern    = regexp.MustCompile(`(?m)^hostname (\S+)`)
	// plainPathPattern matches what a shell needs no quotes for.
	plainPathPattern = regexp.MustCompile(`^[\w./-]+$`)
)

// Machine is where a worker runs over ssh.
type Machine struct {
	Destination string
	Address     string `json:",omitempty"` // at which the other machines reach its node
}

// ResolveMachines reads arguments of the form DESTINATION or DESTINATION=ADDRESS. Only this machine knows
// its ssh aliases, so a node's address is the host name behind one.
func ResolveMachines(ctx context.Context, args []string, nodes int) (machines []Machine, err error) {
	if nodes > len(args) {
		return nil, console.Usagef("--nodes %d: must be at most %d, the number of machines", nodes, len(args))
	}
	for i, arg := range args {
		destination, address, _ := strings.Cut(arg, "=")
		parts := destinationPattern.FindStringSubmatch(destination)
		if parts == nil {
			return nil, console.Usagef("%s: must be an ssh destination, such as ada@10.0.0.1", arg)
		}
		if address == "" && i < nodes && net.ParseIP(parts[1]) == nil {
			var settings strings.Builder
			_ = runProgram(ctx, nil, &settings, "ssh", "-G", destination) // it connects to nothing; without an answer the name stays
			if found := hostNamePattern.FindStringSubmatch(settings.String()); found != nil {
				address = found[1]
			}
		}
		machines = append(machines, Machine{destination, cmp.Or(address, parts[1])})
	}
	return machines, nil
}

// writeSSHFiles stores the project, and writes the cluster file and the keys.
func (l *Launch) writeSSHFiles(project Project) error {
	_, err := l.saveProject(project)
	return cmp.Or(err, l.writeSSHCluster())
}

func (l *Launch) writeSSHCluster() error {
	var nodes []config.Node
	for i, id := range l.Plan.Nodes {
		n := config.Node{ID: id, Host: l.Machines[i].Address}
		if port := l.FirstPort; port != 0 {
			n.Raft, n.NATS, n.Routes, n.HTTP = port, port+1, port+2, port+3
		}
		nodes = append(nodes, n)
	}
	return writeCluster(l.joinPath(clusterFile), l.joinPath(keysFolder), nodes, l.Plan.Workers)
}

// WriteScriptFiles writes the cluster file, the hosts file and the keys that scripts/cluster reads. Every
// machine gets a worker, and the first ones a node too.
func WriteScriptFiles(term console.Terminal, dir string, p Plan, machines []Machine) error {
	for _, name := range []string{clusterFile, "hosts", keysFolder} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return console.Usagef("%s is there already, and stays as it is: choose another --out, or make a launch with --name",
				filepath.Join(dir, name))
		}
	}
	var nodes []config.Node
	var hosts strings.Builder
	for i, m := range machines {
		destination := m.Destination
		if i < len(p.Nodes) {
			host := destinationPattern.FindStringSubmatch(destination)[1] // the machines may know each other only by this name
			if !strings.EqualFold(host, m.Address) {
				fmt.Fprintf(term.Err, "weir: %s is an alias: unless the machines know it, write %s into %s, and run weir keys add\n",
					host, m.Address, clusterFile)
			}
			nodes = append(nodes, config.Node{ID: p.Nodes[i], Host: host})
			fmt.Fprintf(&hosts, "coordinator %s %s\n", p.Nodes[i], destination)
		}
		fmt.Fprintf(&hosts, "worker %s %s\n", p.Workers[i].ID, destination)
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	if err := writeCluster(filepath.Join(dir, clusterFile), filepath.Join(dir, keysFolder), nodes, p.Workers); err != nil {
		os.Remove(filepath.Join(dir, clusterFile)) //nolint:errcheck // it would only block the next attempt
		return err
	}
	return os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts.String()), 0o666)
}
