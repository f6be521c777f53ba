package program

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"

	"weir/internal/json"
	"weir/problem"
	"weir/trainer"
)

// MasterPort is the port of problem.master that torchrun has too.
const MasterPort = 29500

// JobVariable names the variable that has a Job as JSON.
const JobVariable = "WEIR_JOB"

// Job is what the launcher of a machine's ranks, and the ranks themselves, need to know of a run with problem.ddp.
type Job struct {
	Name   string `json:"name"`
	Mode   string `json:"mode"`
	Ranks  []int  `json:"ranks"` // of each machine
	Master string `json:"master"`
	// In a simulation, the ranks compute the time of DDP's averaging from BitsPerSecond. 0 is no limit.
	IsSimulated   bool    `json:"simulated"`
	BitsPerSecond float64 `json:"bits_per_second"`
}

// IsDDP reports whether the program is a script for torchrun.
func (c Config) IsDDP() bool { return c.DDP != "" && c.DDP != "none" }

// configureJob puts the launcher of the ranks in front of the script's command.
func configureJob(t *trainer.Config, c *Config, r *problem.Run) error {
	job := Job{Name: r.Name, Mode: c.DDP, Ranks: c.Ranks, Master: c.Master, IsSimulated: !r.Cluster, BitsPerSecond: r.BitsPerSecond}
	if len(job.Ranks) == 0 {
		job.Ranks = slices.Repeat([]int{1}, r.Clients)
	}
	if job.Master == "" && job.IsSimulated { // several simulations may run at once
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		job.Master = free.Addr().String()
		free.Close() //nolint:errcheck // it has accepted no connection
	}
	job.Master = cmp.Or(job.Master, fmt.Sprint("127.0.0.1:", MasterPort))
	self, err := os.Executable()
	if err != nil {
		return err
	}
	text, err := json.Marshal(job)
	t.Command = slices.Concat([]string{self, "launch", "step", "ranks", "--"}, t.Command)
	t.Env = append(t.Env, JobVariable+"="+string(text))
	return err
}
