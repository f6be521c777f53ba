package worker

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"

	"weir/internal/finding"
	"weir/problem/program"
)

// claimFirstGPU warns if another worker of the run on this machine also takes its GPUs from problem.devices,
// since both then begin with the first. The caller holds the claim until it calls release.
//
// The claim is an abstract socket, which ends with its process, and which another container does not see.
func (c *Config) claimFirstGPU() (release func()) {
	trainer, _ := c.Run.Problem.Config.(program.Config)
	_, areGPUsAllotted := os.LookupEnv("CUDA_VISIBLE_DEVICES") // then equal numbers may name different GPUs
	takesConfiguredGPUs := len(trainer.Devices) > 0 && c.Rules.Devices == nil && !areGPUsAllotted
	if !takesConfiguredGPUs || runtime.GOOS != "linux" {
		return func() {}
	}
	name := fmt.Sprintf("@weir-gpu-%x", sha256.Sum256([]byte(c.Run.Name+"\n"+trainer.Devices[0])))
	claim, err := net.ListenUnix("unix", &net.UnixAddr{Name: name})
	if errors.Is(err, syscall.EADDRINUSE) {
		c.warn(finding.New(finding.SharedGPU, finding.Evidence{"device": trainer.Devices[0]}).On(c.Name))
	}
	if err != nil {
		return func() {}
	}
	return func() { claim.Close() } //nolint:errcheck // it has accepted no connection
}
