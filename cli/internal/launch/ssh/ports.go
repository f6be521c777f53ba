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
	"sync"

	"weir/cli/internal/launch"
	"weir/config"
	"weir/internal/words"
)

// Without --port, a launch whose usual ports are in use tries these rows of four. They lie below the ports that systems
// give to outgoing connections, and are the same each time, so that a firewall can allow them.
const (
	firstSparePort = 24000
	spareRows      = 16
)

// nodePorts are a node's ports for raft, NATS, its routes and HTTP.
type nodePorts [4]int

const raftIndex, natsIndex = 0, 1

func listPortsFrom(first int) nodePorts { return nodePorts{first, first + 1, first + 2, first + 3} }

// portTest tests the ports of a launch's nodes before they run.
type portTest struct {
	hosts    *Hosts
	nodes    []config.Node
	machines []string // of the nodes
}

// portInUseError says on which machine a node could not listen.
type portInUseError struct{ error }

// CheckPorts implements launch.ScriptBackend.
func (s *backend) CheckPorts(ctx context.Context) (firstPort int, err error) {
	cluster, err := config.LoadCluster(s.JoinPath(launch.ClusterFile))
	if err != nil {
		return 0, err
	}
	test, first := portTest{hosts: s.newHosts(s.layout), nodes: cluster.Nodes}, cluster.Nodes[0]
	for _, n := range cluster.Nodes {
		test.machines = append(test.machines, s.locateNode(n.ID).Destination)
	}
	firstPort = s.FirstPort
	links, err := test.run(ctx, nodePorts{first.Raft, first.NATS, first.Routes, first.HTTP})
	usualErr := err
	for row := 0; errors.As(err, new(portInUseError)) && s.FirstPort == 0 && row < spareRows; row++ {
		firstPort = firstSparePort + row*len(nodePorts{})
		links, err = test.run(ctx, listPortsFrom(firstPort))
	}
	switch {
	case errors.As(err, new(portInUseError)) && s.FirstPort == 0:
		return 0, fmt.Errorf("%w: choose four free ports in a row with --port N", usualErr)
	case errors.As(err, new(portInUseError)):
		return 0, fmt.Errorf("--port %d: %w: choose another, or leave the flag out, so that weir finds free ports", s.FirstPort, err)
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err != nil: // the run itself may work
		fmt.Fprintf(s.term.Err, "weir: warning: the ports between the machines are not tested: %s\n", launch.MaskLines(err.Error()))
		return firstPort, nil
	case usualErr != nil:
		fmt.Fprintf(s.term.Err, "weir: %v, so this run takes the ports %d to %d; --port chooses others\n", usualErr, firstPort, firstPort+3)
	}
	warning, err := links.judge()
	if warning != "" {
		fmt.Fprintln(s.term.Err, "weir: warning: "+warning)
	}
	return firstPort, err
}

// run lets the machines of the nodes listen, and all machines connect to them. The ports are free again when it returns.
func (t portTest) run(ctx context.Context, ports nodePorts) (links linkTable, err error) {
	listening, release := context.WithCancel(ctx)
	answers, errs := make([]firstLine, len(t.nodes)), make([]error, len(t.nodes))
	var listeners sync.WaitGroup
	for i, n := range t.nodes {
		answers[i].arrived = make(chan struct{})
		listeners.Go(func() {
			defer answers[i].finish()
			command := "./weir launch step listen " + quoteWords(joinPorts(n.Bind(), ports)...)
			errs[i] = t.hosts.runRemotely(ctx, t.machines[i], newLastingInput(listening), &answers[i], t.hosts.inDir(command))
		})
	}
	for i := range answers {
		if answer := answers[i].await(); answer == "" {
			err = cmp.Or(err, fmt.Errorf("%s does not listen", t.machines[i]))
		} else if answer != launch.PortIsOpen {
			err = cmp.Or[error](err, portInUseError{errors.New(launch.MaskLines(answer) + " on " + t.machines[i])})
		}
	}
	if err == nil {
		links, err = t.connect(ctx, ports)
	}
	release()
	listeners.Wait()
	return links, cmp.Or(errors.Join(errs...), err) // a listener that has ended early would look like a firewall
}

func (t portTest) connect(ctx context.Context, ports nodePorts) (linkTable, error) {
	var addresses []string
	links := linkTable{nodeMachines: t.machines, ports: ports, answers: map[string][]string{}}
	for _, n := range t.nodes {
		addresses, links.nodeAddresses = append(addresses, joinPorts(n.Host, ports)...), append(links.nodeAddresses, n.Host)
	}
	for _, own := range groupByMachine(t.hosts.Processes) {
		links.machines = append(links.machines, own[0].Machine)
	}
	var mu sync.Mutex
	err := t.hosts.visitMachines(t.hosts.Processes, io.Discard, func(machine string, _ []Process, _ io.Writer) error {
		var out launch.LimitedBuffer
		err := t.hosts.runRemotely(ctx, machine, nil, &out, t.hosts.inDir("./weir launch step connect "+quoteWords(addresses...)))
		answers := strings.Split(launch.MaskLines(strings.TrimSpace(string(out))), "\n")
		if err == nil && len(answers) != len(addresses) {
			err = fmt.Errorf("%s has tried %d of %d ports", machine, len(answers), len(addresses))
		}
		mu.Lock()
		defer mu.Unlock()
		links.answers[machine] = answers
		return err
	})
	return links, err
}

func joinPorts(host string, ports nodePorts) (addresses []string) {
	for _, port := range ports {
		addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	return addresses
}

// newLastingInput ends with ctx. It keeps writing, since only a write notices that the command has ended first.
func newLastingInput(ctx context.Context) input {
	return func(w io.Writer) (err error) {
		for err == nil && launch.AwaitDelay(ctx, launch.SignalPollInterval/5) == nil {
			_, err = io.WriteString(w, "\n")
		}
		return err
	}
}

// firstLine hands over the first line of a command that continues to run.
type firstLine struct {
	text       launch.LimitedBuffer
	arrived    chan struct{}
	hasArrived bool
}

func (l *firstLine) Write(p []byte) (int, error) {
	if !l.hasArrived {
		if _, _ = l.text.Write(p); slices.Contains(p, '\n') { // that buffer never fails
			l.finish()
		}
	}
	return len(p), nil
}

func (l *firstLine) finish() {
	if !l.hasArrived {
		l.hasArrived = true
		close(l.arrived)
	}
}

// await returns "" if the command has ended without output.
func (l *firstLine) await() string {
	<-l.arrived
	return strings.TrimSpace(string(l.text))
}

// linkTable says which machines can connect to which ports of the nodes.
type linkTable struct {
	machines, nodeMachines, nodeAddresses []string
	ports                                 nodePorts
	answers                               map[string][]string // by machine: for each node, for each port
}

func (t linkTable) findAnswer(machine string, node, port int) string {
	return t.answers[machine][node*len(t.ports)+port]
}

// countReached returns the number of nodes whose port a machine reaches. For raft, its own node needs no connection.
func (t linkTable) countReached(machine string, port int) (count int) {
	for node, there := range t.nodeMachines {
		if t.findAnswer(machine, node, port) == launch.PortIsOpen || port == raftIndex && there == machine {
			count++
		}
	}
	return count
}

// judge returns an error if the run cannot work: no node could lead a majority, or a worker reaches no node. Other
// blocked ports give a warning.
func (t linkTable) judge() (warning string, err error) {
	canLead := func(machine string) bool { return t.countReached(machine, raftIndex) > len(t.nodeMachines)/2 }
	isCutOff := func(machine string) bool { return t.countReached(machine, natsIndex) == 0 }
	const advice = "allow these TCP ports between the machines in their firewalls, or choose four open ones in a row with --port N; " +
		"if the machines reach each other at other addresses, write HOST=ADDRESS for each host"
	blocked := strings.Join(t.describeBlocked(), "\n  ")
	switch {
	case !slices.ContainsFunc(t.nodeMachines, canLead) || slices.ContainsFunc(t.machines, isCutOff):
		return "", fmt.Errorf("the machines do not reach each other, so nothing is started:\n  %s\n%s", blocked, advice)
	case blocked != "":
		return fmt.Sprintf("some ports are blocked, so the run may be slower, or stop if it loses a machine:\n  %s\n%s", blocked, advice), nil
	}
	return "", nil
}

// describeBlocked returns a sentence for each node and each set of its ports that machines need, and do not reach.
func (t linkTable) describeBlocked() (sentences []string) {
	for node, there := range t.nodeMachines {
		machinesByFailure := map[string][]string{}
		for _, machine := range t.machines {
			var ports []string
			var cause string
			for i, port := range t.ports {
				isNeeded := i == natsIndex || machine != there && slices.Contains(t.nodeMachines, machine)
				if answer := t.findAnswer(machine, node, i); isNeeded && answer != launch.PortIsOpen {
					ports, cause = append(ports, strconv.Itoa(port)), cmp.Or(cause, answer)
				}
			}
			if len(ports) > 0 {
				failure := fmt.Sprintf("port %s: %s", strings.Join(ports, ", "), cause)
				machinesByFailure[failure] = append(machinesByFailure[failure], machine)
			}
		}
		for _, failure := range launch.ListSortedKeys(machinesByFailure) {
			sentences = append(sentences, fmt.Sprintf("%s cannot connect to %s at %s, %s",
				words.ShortList(machinesByFailure[failure]), there, t.nodeAddresses[node], failure))
		}
	}
	return sentences
}
