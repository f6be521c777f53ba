package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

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
	for _, own := range groupByMachine(h.Processes) {
		if err := s.installWeir(ctx, own[0].Machine); err != nil {
			return err
		}
	}
	return nil
}

// MeasureLinks implements launch.ScriptBackend.
func (s *backend) MeasureLinks(ctx context.Context) (slowest float64, err error) {
	cluster, err := config.LoadCluster(s.JoinPath(launch.ClusterFile))
	if err != nil {
		return 0, err
	}
	h, node := s.newHosts(s.layout), cluster.Nodes[0]
	machines, port := groupByMachine(h.Processes), strconv.Itoa(node.NATS)
	if len(machines) < 2 || config.IsLoopback(node.Host) {
		return 0, nil
	}
	const step = "./weir launch step link "
	var mu sync.Mutex
	tested := machines[:min(len(machines), maxConnections)] // they must run at the same time
	var processes []Process
	for _, own := range tested {
		processes = append(processes, own[0])
	}
	err = h.visitMachines(processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		if machine == machines[0][0].Machine {
			command := step + quoteWords(net.JoinHostPort(node.Bind(), port), fmt.Sprint("--serve=", len(tested)-1))
			return h.runRemotely(ctx, machine, nil, nil, h.inDir(command))
		}
		var out launch.LimitedBuffer
		err := h.runRemotely(ctx, machine, nil, &out, h.inDir(step+quoteWords(net.JoinHostPort(node.Host, port))))
		rate, parseErr := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
		mu.Lock()
		defer mu.Unlock()
		slowest = min(cmp.Or(slowest, rate), rate)
		return cmp.Or(err, parseErr)
	})
	return slowest, err
}

// RemoveUnstarted implements launch.ScriptBackend.
func (s *backend) RemoveUnstarted(ctx context.Context) error {
	if s.HasSubmission() {
		return errors.New(s.Name + " has been started")
	}
	h := s.newHosts(s.layout)
	return h.visitMachines(h.Processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		return h.runRemotely(ctx, machine, nil, nil, "rm -rf "+h.Dir)
	})
}
