package agent

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"weir/config"
	"weir/problem/program"
	"weir/service"
)

// ResourceLimits bounds what a run may use at a site, whatever its config asks for.
type ResourceLimits struct {
	Processes int             `yaml:"processes" range:"[0,4096]"`   // trainer processes per run; 0 is no limit
	Devices   string          `yaml:"devices" options:"any,listed"` // listed: only the GPUs under the site's devices
	Time      config.Duration `yaml:"time"`                         // from the worker's first start; 0 is no limit
}

// hidesAllDevices reports whether trainers may use no GPU at all.
func (s *SiteConfig) hidesAllDevices() bool {
	return s.Limits.Devices == "listed" && len(s.Devices) == 0
}

// checkLimits returns an error if a run needs more than the site's limits allow. The site hosts
// hostedClients of the run's clients.
func (s *SiteConfig) checkLimits(o *siteRunState, hostedClients int, now time.Time) error {
	trainer, _ := o.cfg.Problem.Config.(program.Config)
	switch limits := s.Limits; {
	case limits.Time > 0 && o.Started > 0 && now.Sub(time.UnixMilli(o.Started)) > time.Duration(limits.Time):
		return fmt.Errorf("the run has reached this site's time limit of %v", limits.Time)
	case s.hidesAllDevices() && len(trainer.Devices) > 0:
		return errors.New("problem.devices asks for GPUs, but this site offers none")
	case limits.Processes > 0 && trainer.Isolate && hostedClients > limits.Processes:
		return fmt.Errorf("problem.isolate needs a process for each of %d clients, but this site allows %d", hostedClients, limits.Processes)
	}
	return nil
}

// limitProcesses returns the number of trainer processes that a worker must be limited to, or 0 if
// the run stays within the site's limit by itself. The argument devices lists the GPUs that the
// site gives to the run.
func (s *SiteConfig) limitProcesses(cfg *config.Config, devices []string, hostedClients int) int {
	trainer, isProgram := cfg.Problem.Config.(program.Config)
	if devices == nil {
		devices = trainer.Devices
	}
	wanted := min(hostedClients, runtime.GOMAXPROCS(0))
	if trainer.Processes > 0 {
		wanted = trainer.Processes
	} else if len(devices) > 0 {
		wanted = len(devices)
	}
	if !isProgram || trainer.Isolate || wanted <= s.Limits.Processes {
		return 0
	}
	return s.Limits.Processes
}

// countClients returns the number of clients in an assignment without listing them, since the
// assignment has not been validated yet.
func countClients(assignment service.SiteAssignment) (n int) {
	for _, span := range assignment.Clients {
		n += span.Count
	}
	return n
}
