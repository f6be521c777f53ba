package ssh

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"weir/cli/console"
	"weir/cli/internal/launch"
	"weir/internal/words"
)

// Scale implements launch.Backend.
func (s *backend) Scale(ctx context.Context, r launch.Resize) error {
	if err := s.reloadRoles(); err != nil {
		return err
	}
	resized, moves, err := s.planMachines(r)
	if _, secretsErr := s.FormatSecrets(); err != nil || secretsErr != nil {
		return cmp.Or(err, secretsErr)
	}
	h, in, err := s.inspectLaunch(ctx)
	if err = cmp.Or(err, in.checkNoOtherRun()); err != nil {
		return err
	}
	if in, err = s.upgradeAndContinue(ctx, h, in); err != nil {
		return err
	}
	writeWorkers := layout.writeRoles
	if s.Roles == nil {
		resized.LostMachines, writeWorkers = s.listLostMachines(in, r), layout.writeCluster
	}
	save := func(l *launch.Launch) error { return cmp.Or(l.Save(), writeWorkers(layout{l}), l.ReopenResults()) }
	var installed []string
	err = h.changeWorkers(ctx, in, workerChange{
		next: s.newHosts(layout{resized}).Processes, moves: moves, isForced: r.IsForced, keepsOthers: s.HasClientPerSlot(),
		install: func(ctx context.Context, machine string) error {
			there := slices.DeleteFunc(s.newHosts(layout{resized}).Processes, func(p Process) bool { return p.Machine != machine })
			if err := h.checkGPUs(ctx, there); err != nil {
				return err
			}
			if h.runRemotely(ctx, machine, nil, nil, "[ ! -e "+h.Dir+" ]") == nil { // machines may share their home folder
				installed = append(installed, machine)
			}
			returning := inspection{{Process: Process{Machine: machine}}} // it may have been removed before an upgrade
			if _, err := s.upgradeMachines(ctx, h, returning); err != nil {
				return err
			}
			return s.installProject(ctx, machine)
		},
		save: func() error { return save(resized) },
		restore: func() error {
			s.AddedMachines, installed = resized.AddedMachines, nil // their workers may have trained
			return save(s.Launch)
		},
	})
	for _, machine := range installed {
		if err != nil {
			err = errors.Join(err, h.runRemotely(context.WithoutCancel(ctx), machine, nil, nil, "rm -rf "+h.Dir))
		}
	}
	if err != nil {
		return err
	}
	before := s.Plan.Workers
	*s.Launch = *resized
	if s.HasClientPerSlot() {
		s.retireClients(ctx, before)
	}
	if s.Roles != nil { // its user places the nodes
		return nil
	}
	return s.replaceLostNodes(ctx)
}

// planMachines returns a copy of the launch with other workers. A machine that returns gets its old worker.
func (s *backend) planMachines(r launch.Resize) (*launch.Launch, []launch.Move, error) {
	if s.IsDDP {
		return nil, nil, console.Usagef("a job for DDP keeps its machines: get its checkpoints with %s, and give them to a new run with --copy",
			s.FormatCommand("fetch"))
	}
	if s.HasOwnData {
		return nil, nil, console.Usagef("with clients.own_data, a client cannot leave the machine of its data")
	}
	for _, destination := range r.Add {
		if !destinationPattern.MatchString(destination) {
			return nil, nil, console.Usagef("--add %s: must be an ssh destination, such as ada@10.0.0.1", destination)
		}
	}
	if s.Roles != nil {
		return s.planRoles(r)
	}
	grown, names := *s.Launch, s.listWorkerIDs()
	findWorker := func(isPresent bool, name string) string {
		for _, p := range selectRole((layout{&grown}).listHostProcesses(), workerRole) {
			isMeant := name == p.ID || name == p.Machine || name == "" && !isPresent
			if isMeant && slices.Contains(names, p.ID) == isPresent {
				return p.ID
			}
		}
		return ""
	}
	for _, name := range r.Remove {
		id := findWorker(true, name)
		hasNode := slices.ContainsFunc(s.Plan.Nodes, func(node string) bool { return s.locateNode(node).Destination == name })
		if id == "" && (!hasNode || !r.IsForced) {
			return nil, nil, console.Usagef("--remove %s: must be a worker's machine, or one of %s", name, strings.Join(names, ", "))
		}
		names = slices.DeleteFunc(names, func(other string) bool { return other == id })
	}
	for _, destination := range r.Add {
		if findWorker(false, destination) == "" {
			grown.AddedMachines = append(slices.Clone(grown.AddedMachines), launch.Machine{Destination: destination})
		}
		names = append(names, findWorker(false, destination))
	}
	for len(names) < r.Workers {
		if names = append(names, findWorker(false, "")); slices.Contains(names, "") {
			return nil, nil, console.Usagef("--workers %d: the launch has %s: name another with --add", r.Workers,
				words.Count(len(names)-1, "machine"))
		}
	}
	if s.HasClientPerSlot() {
		resized, err := planSlots(&grown, names[:cmp.Or(r.Workers, len(names))])
		return resized, nil, err
	}
	return grown.PlanResize(names[:cmp.Or(r.Workers, len(names))])
}
