package worker

import (
	"fmt"
	"os"
	"runtime"
	"testing"

	"go.uber.org/zap"

	"weir/internal/finding"
	"weir/problem/program"
)

func TestTwoWorkersOfOneMachineShareTheFirstGPU(t *testing.T) {
	if _, isSet := os.LookupEnv("CUDA_VISIBLE_DEVICES"); isSet || runtime.GOOS != "linux" {
		t.Skip("needs Linux, without CUDA_VISIBLE_DEVICES")
	}
	start := func(run string, own ...string) (release func(), isShared bool) {
		c := Config{Name: "w", Log: zap.NewNop(), Rules: SitePolicy{Devices: own}, watch: newTrainerWatch()}
		c.Run.Name, c.Run.Problem.Config = fmt.Sprint(run, os.Getpid()), program.Config{Devices: []string{"0", "1"}}
		release = c.claimFirstGPU()
		t.Cleanup(release)
		findings, _ := c.watch.findings.List()
		return release, finding.Set(findings).Has(finding.SharedGPU)
	}
	release, first := start("a")
	_, second := start("a")
	_, withOwnGPU := start("a", "1")
	_, ofAnotherRun := start("b")
	release()
	_, afterTheFirst := start("a")
	if first || !second || withOwnGPU || ofAnotherRun || afterTheFirst {
		t.Errorf("only the second should be warned: %v", []bool{first, second, withOwnGPU, ofAnotherRun, afterTheFirst})
	}
}
