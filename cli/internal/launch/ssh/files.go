package ssh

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
	"weir/cli/internal/launch"
	"weir/config"
)

var (
	destinationPattern = regexp.MustCompile(`^(?:[\w.][\w.@-]*@)?(\w[\w.:%-]*)$`)
	hostNamePattern    = regexp.MustCompile(`(?m)^hostname (\S+)`)
	// plainPathPattern matches what a shell needs no quotes for.
	plainPathPattern = regexp.MustCompile(`^[\w./-]+$`)
)

// ResolveMachines reads arguments of the form DESTINATION or DESTINATION=ADDRESS. Only this machine knows
// its ssh aliases, so a node's address is the host name behind one.
func ResolveMachines(ctx context.Context, run launch.Runner, args []string, nodes int) (machines []launch.Machine, err error) {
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
			_ = run(ctx, nil, nil, &settings, "ssh", "-G", destination) // it connects to nothing; without an answer the name stays
			if found := hostNamePattern.FindStringSubmatch(settings.String()); found != nil {
				address = found[1]
			}
		}
		machines = append(machines, launch.Machine{Destination: destination, Address: cmp.Or(address, parts[1])})
	}
	return machines, nil
}

// writeFiles stores the project, and writes the cluster file and the keys.
func (l layout) writeFiles(project launch.Project) error {
	_, err := l.SaveProject(project)
	if err != nil || l.Roles == nil {
		return cmp.Or(err, l.writeCluster())
	}
	l.UpdateDigest, err = launch.HashFile(l.JoinPath(launch.ProjectFile)) // the machines may have an earlier project
	return err
}

// writeCluster leaves the cluster file of a launch with roles to its user.
func (l layout) writeCluster() error {
	if l.Roles != nil {
		return nil
	}
	var nodes []config.Node
	for _, id := range l.Plan.Nodes {
		n := config.Node{ID: id, Host: l.locateNode(id).Address}
		if port := l.FirstPort; port != 0 {
			n.Raft, n.NATS, n.Routes, n.HTTP = port, port+1, port+2, port+3
		}
		nodes = append(nodes, n)
	}
	return launch.WriteCluster(l.JoinPath(launch.ClusterFile), l.JoinPath(launch.KeysFolder), nodes, l.Plan.Workers)
}

// WriteScriptFiles writes the cluster file, the hosts file and the keys that scripts/cluster reads. Every
// machine gets a worker, and the first ones a node too.
func WriteScriptFiles(term console.Terminal, dir string, p launch.Plan, machines []launch.Machine) error {
	for _, name := range []string{launch.ClusterFile, "hosts", launch.KeysFolder} {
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
					host, m.Address, launch.ClusterFile)
			}
			nodes = append(nodes, config.Node{ID: p.Nodes[i], Host: host})
			fmt.Fprintf(&hosts, "coordinator %s %s\n", p.Nodes[i], destination)
		}
		fmt.Fprintf(&hosts, "worker %s %s\n", p.Workers[i].ID, destination)
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	err := launch.WriteCluster(filepath.Join(dir, launch.ClusterFile), filepath.Join(dir, launch.KeysFolder), nodes, p.Workers)
	if err != nil {
		os.Remove(filepath.Join(dir, launch.ClusterFile)) //nolint:errcheck // it would only block the next attempt
		return err
	}
	return os.WriteFile(filepath.Join(dir, "hosts"), []byte(hosts.String()), 0o666)
}

// removeFolder tries twice: machines may share their home, so another may remove the same files at this moment.
func (h *Hosts) removeFolder(ctx context.Context, machine, folder string) error {
	return h.runRemotely(ctx, machine, nil, nil, fmt.Sprintf("rm -rf %s 2>/dev/null || rm -rf %[1]s", folder))
}
