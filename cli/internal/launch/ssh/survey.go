package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"weir/cli/internal/launch"
	"weir/config"
)

// The methods of this file measure the machines of a launch that has not been started, so that weir run can complete its config.

// PrepareMachines implements launch.ScriptBackend.
func (s *backend) PrepareMachines(ctx context.Context) error {
	h := s.newHosts(s.layout)
	if _, err := s.FormatSecrets(); err != nil {
		return err
	}
	if err := s.warnOfOtherRuns(ctx); err != nil {
		return err
	}
	if err := h.checkEnvironment(ctx, h.Processes); err != nil {
		return err
	}
	if err := h.checkGPUs(ctx, h.Processes); err != nil {
		return err
	}
	for _, own := range groupByMachine(h.Processes) {
		if err := s.installWeir(ctx, own[0].Machine); err != nil {
			return err
		}
	}
	return nil
}

// MeasureLinks implements launch.ScriptBackend.
func (s *backend) MeasureLinks(ctx context.Context) (float64, error) {
	cluster, err := config.LoadCluster(s.JoinPath(launch.ClusterFile))
	if err != nil {
		return 0, err
	}
	h, node := s.newHosts(s.layout), cluster.Nodes[0]
	machines := groupByMachine(h.Processes)
	if len(machines) < 2 || config.IsLoopback(node.Host) {
		return 0, nil
	}
	var receivers []Process
	for _, own := range machines[1:min(len(machines), maxConnections)] { // they must run at the same time
		receivers = append(receivers, own[0])
	}
	return launch.FindEvenRate(receivers, func(receivers []Process) ([]float64, error) {
		return h.testLinks(ctx, node, machines[0][0], receivers)
	})
}

// testLinks returns the bytes a second that arrive at each receiver, while the machine of a node sends to all of them.
func (h *Hosts) testLinks(ctx context.Context, node config.Node, sender Process, receivers []Process) ([]float64, error) {
	const step = "./weir launch step link "
	rates, port := make([]float64, len(receivers)), strconv.Itoa(node.NATS)
	err := h.visitMachines(append([]Process{sender}, receivers...), io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		if machine == sender.Machine {
			command := step + quoteWords(net.JoinHostPort(node.Bind(), port), fmt.Sprint("--serve=", len(receivers)))
			return h.runRemotely(ctx, machine, nil, nil, h.inDir(command))
		}
		var out launch.LimitedBuffer
		err := h.runRemotely(ctx, machine, nil, &out, h.inDir(step+quoteWords(net.JoinHostPort(node.Host, port))))
		rate, parseErr := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
		rates[slices.IndexFunc(receivers, func(p Process) bool { return p.Machine == machine })] = rate
		return cmp.Or(err, parseErr)
	})
	return rates, err
}

// RemoveUnstarted implements launch.ScriptBackend.
func (s *backend) RemoveUnstarted(ctx context.Context) error {
	if s.HasSubmission() {
		return errors.New(s.Name + " has been started")
	}
	h := s.newHosts(s.layout)
	return h.visitMachines(h.Processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		return h.removeFolder(ctx, machine, h.Dir)
	})
}
