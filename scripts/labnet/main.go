//go:build linux

// Labnet is the network emulator of scripts/lab. It forwards the packets of all hosts with the
// bandwidths and latencies of a scenario. The kernel's emulator, netem, is a module that many
// machines lack.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"
)

type commands struct {
	Plan planCmd `cmd:"" help:"Write the hosts, the cluster file and the events of a lab's scenario."`
	Run  runCmd  `cmd:"" help:"Forward packets until SIGTERM."`
	Tell tellCmd `cmd:"" help:"Change the network: rate HOST UP DOWN, delay HOST TIME, cut HOST or heal HOST."`
}

type runCmd struct {
	Lab string `arg:"" help:"The lab's folder. Its name is the prefix of the network namespaces."`
}

type tellCmd struct {
	Lab     string   `arg:"" help:"The lab's folder."`
	Command []string `arg:""`
}

func main() {
	k := kong.Parse(&commands{}, kong.Description("The network of scripts/lab."))
	k.FatalIfErrorf(k.Run())
}

func socketPath(lab string) string { return filepath.Join(lab, "network") }

// Run forwards packets, and executes control commands one at a time.
func (c *runCmd) Run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s, err := loadScenario(c.Lab)
	if err != nil {
		return err
	}
	n, err := startNetwork(s, filepath.Base(c.Lab))
	if err != nil {
		return err
	}
	listener, err := net.Listen("unix", socketPath(c.Lab))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { listener.Close() }) // which ends Accept
	for {
		caller, err := listener.Accept()
		if err != nil {
			return nil //nolint:nilerr // a signal closed the listener
		}
		command, err := bufio.NewReader(caller).ReadString('\n')
		if err == nil {
			err = n.executeControlCommand(strings.Fields(command))
		}
		if err != nil {
			fmt.Fprint(caller, err)
		}
		caller.Close()
	}
}

// Run sends a command and waits until it is done.
func (c *tellCmd) Run() error {
	network, err := net.Dial("unix", socketPath(c.Lab))
	if err != nil {
		return err
	}
	defer network.Close()
	fmt.Fprintln(network, strings.Join(c.Command, " "))
	if fault, err := bufio.NewReader(network).ReadString('\n'); fault != "" {
		return errors.New(fault)
	} else if !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
