package ssh

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"weir/cli/internal/launch"
)

const nodeFormat = "node-%d"

func parseNodeNumber(id string) (n int) {
	fmt.Sscanf(id, nodeFormat, &n) //nolint:errcheck // the plan has made the id
	return n
}

// locateNode returns the machine of a node.
func (l layout) locateNode(id string) launch.Machine {
	if m, hasMoved := l.MovedNodes[id]; hasMoved {
		return m
	}
	return l.Machines[parseNodeNumber(id)]
}

// listLostMachines returns the machines that are given up after a resize.
func (l layout) listLostMachines(in inspection, r launch.Resize) []string {
	lost := slices.DeleteFunc(slices.Clone(l.LostMachines), func(machine string) bool { return slices.Contains(r.Add, machine) })
	for _, p := range in {
		isNamed := slices.Contains(r.Remove, p.Machine) || slices.Contains(r.Remove, p.ID)
		if r.IsForced && isNamed && !isAnswering(p) && !slices.Contains(lost, p.Machine) {
			lost = append(lost, p.Machine)
		}
	}
	return lost
}

// controlNodes runs weir nodes on the machine of a node, which has the operator's keys only meanwhile.
func (s *backend) controlNodes(ctx context.Context, h *Hosts, in inspection, out io.Writer, args ...string) error {
	nodes := selectRole(in.selectProcesses(isAlive), nodeRole)
	if len(nodes) == 0 {
		return fmt.Errorf("no node of %s runs: %s says more", s.Name, s.FormatCommand("wait"))
	}
	keysDir, command := "", ""
	if h.Keys != "" {
		if err := h.sendKeys(ctx, nodes[0].Machine, launch.OperatorKeys); err != nil {
			return err
		}
		keysDir = launch.KeysFolder + "/" + launch.OperatorKeys
		command = "trap 'rm -r " + keysDir + "' EXIT; "
	}
	command += "./weir " + quoteWords(launch.BuildControlArgs(h.settings.Config, launch.ClusterFile, keysDir, args...)...)
	return h.runRemotely(ctx, nodes[0].Machine, nil, out, h.inDir(command))
}

// replaceLostNodes removes the nodes of lost machines from the raft group. It then starts new ones on the machines of
// workers that have none, until the launch has as many as it began with.
func (s *backend) replaceLostNodes(ctx context.Context) error {
	for _, id := range s.Plan.Nodes {
		machine := s.locateNode(id).Destination
		if !slices.Contains(s.LostMachines, machine) {
			continue
		}
		h, in, err := s.inspectLaunch(ctx)
		if err == nil {
			err = s.controlNodes(ctx, h, in, io.Discard, "remove", id)
		}
		if err == nil {
			err = s.saveNodes(ctx, in, slices.DeleteFunc(slices.Clone(s.Plan.Nodes), func(other string) bool { return other == id }))
		}
		if err != nil {
			return fmt.Errorf("removing %s: %w\nthe workers are changed; once a majority of the nodes runs, use %s --remove %s --force",
				id, err, s.FormatCommand("scale"), machine)
		}
		fmt.Fprintf(s.term.Err, "weir: %s is removed with its machine\n", id)
	}
	if len(s.Plan.Nodes) == s.Nodes {
		return nil
	}
	_, in, err := s.inspectLaunch(ctx)
	for _, p := range selectRole(in.selectProcesses(isAnswering), workerRole) {
		hasNode := slices.ContainsFunc(s.Plan.Nodes, func(id string) bool { return s.locateNode(id).Destination == p.Machine })
		if err == nil && !hasNode && len(s.Plan.Nodes) < s.Nodes {
			err = s.addNode(ctx, in, p.Machine)
		}
	}
	if err != nil { // the run trains, and the workers are as asked
		fmt.Fprintf(s.term.Err, "weir: warning: no new node could join: %v\n", err)
	}
	if len(s.Plan.Nodes) < s.Nodes {
		fmt.Fprintf(s.term.Err, "weir: warning: %s has %d of its %d nodes: %s --add MACHINE starts another\n",
			s.Name, len(s.Plan.Nodes), s.Nodes, s.FormatCommand("scale"))
	}
	return ctx.Err()
}

// addNode starts a node on the machine of a worker. Its id is new, since a lost node may return with its old state.
func (s *backend) addNode(ctx context.Context, in inspection, destination string) error {
	at := slices.IndexFunc(s.Machines, func(m launch.Machine) bool { return m.Destination == destination })
	if at >= 0 && s.Machines[at].Address != destinationPattern.FindStringSubmatch(destination)[1] { // the user has given it
		destination += "=" + s.Machines[at].Address
	}
	machines, err := ResolveMachines(ctx, s.run, []string{destination}, 1)
	if err != nil {
		return err
	}
	id, before := fmt.Sprintf(nodeFormat, s.Nodes+len(s.MovedNodes)), s.Plan.Nodes
	moved := map[string]launch.Machine{id: machines[0]}
	maps.Copy(moved, s.MovedNodes)
	s.MovedNodes = moved
	err = s.saveNodes(ctx, in, append(slices.Clone(before), id))
	h := s.newHosts(s.layout)
	node := slices.DeleteFunc(slices.Clone(h.Processes), func(p Process) bool { return p.ID != id })
	if err == nil {
		err = cmp.Or(launch.AwaitDelay(ctx, usersReloadDelay), h.startTogether(ctx, node))
	}
	if err == nil {
		err = s.controlNodes(ctx, h, in, io.Discard, "add", id)
	}
	if err == nil {
		fmt.Fprintf(s.term.Err, "weir: %s on %s replaces a lost node\n", id, machines[0].Destination)
		return nil
	}
	return launch.UndoChange(ctx, err, func(ctx context.Context) error {
		_ = s.controlNodes(ctx, h, in, io.Discard, "remove", id) // it fails unless the node has joined after all
		return cmp.Or(h.stopProcesses(ctx, node, io.Discard), s.saveNodes(ctx, in, before))
	})
}

// saveNodes gives the launch other nodes, and sends the new cluster file and keys to the machines that answer.
func (s *backend) saveNodes(ctx context.Context, in inspection, nodes []string) error {
	s.Plan.Nodes = nodes
	if err := cmp.Or(s.Save(), s.writeCluster()); err != nil {
		return err
	}
	h := s.newHosts(s.layout)
	return h.sendCluster(ctx, slices.DeleteFunc(slices.Clone(h.Processes), func(p Process) bool {
		return slices.ContainsFunc(in, func(known processState) bool { return known.Machine == p.Machine && !isAnswering(known) })
	}))
}
