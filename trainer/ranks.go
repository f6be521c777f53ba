package trainer

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"weir/internal/json"
)

// maxWelcomeVariableBytes limits WEIR_WELCOME. Linux starts no program with a variable of 128 KiB.
const maxWelcomeVariableBytes = 64 << 10

// welcome returns the welcome message for the process with the given number.
func (p *pool) welcome(number int) welcomeMessage {
	m := welcomeMessage{Op: "welcome", RunInfo: p.run, Notices: true}
	if p.config.Isolate {
		m.Client = &number
	}
	if m.PrivateSGD != nil {
		m.Privacy = samplePrivacy
	}
	return m
}

// TrialVariable is set for a script that weir starts only to measure it, or to compare a run with it.
const TrialVariable = "WEIR_TRIAL=1"

// scriptEnvironment returns what a prepared script needs to know before it has a socket: see PROTOCOL.md.
func (p *pool) scriptEnvironment(number int) []string {
	if !p.run.IsPrepared {
		return nil
	}
	env := []string{fmt.Sprint("WEIR_MACHINE=", number), fmt.Sprint("WEIR_MACHINE_COUNT=", max(p.run.Machines, number+1))}
	if p.run.Kind == "cluster" {
		env = append(env, "WEIR_TURN_FILE="+p.config.locateLockFile("turn"))
	}
	if devices := p.config.Devices; len(devices) > 0 {
		all := slices.Compact(slices.Sorted(strings.SplitSeq(strings.Join(devices, ","), ",")))
		env = append(env, "WEIR_GPUS="+devices[p.config.positionOf(number)%len(devices)], fmt.Sprint("WEIR_MACHINE_GPUS=", len(all)))
	}
	return env
}

// rankEnvironment returns the variables from which a launcher's children learn about the run. Only
// rank 0 gets messages, and it cannot forward them before the ranks have formed a process group.
func (p *pool) rankEnvironment(number int) []string {
	host, _ := os.Hostname() // without a name, every rank counts as remote
	env := []string{
		"WEIR_HOST=" + host, "WEIR_HOST_RANK=" + os.Getenv("RANK"), "WEIR_KEEP=" + p.kept.clientFolder(number),
		"WEIR_FOLDER=" + p.kept.ownFolder(number),
		"WEIR_SOCKET=", "WEIR_WELCOME=", OwnFoldersVariable + "=", // hides those of a weir that has started this one
	}
	m := p.welcome(number)
	m.Start = nil // it lists every tensor of a file
	if b, err := json.Marshal(m); err == nil && p.config.Isolate && len(b) <= maxWelcomeVariableBytes {
		env = append(env, "WEIR_WELCOME="+string(b))
	}
	return env
}
