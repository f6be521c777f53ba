package ranks

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/problem/program"
)

// placement is the place of this machine's ranks in their job.
type placement struct {
	job                    program.Job
	machine                int
	firstRank, worldSize   int
	masterHost, masterPort string
	address                net.IP // at which the other machines reach this one
	networkInterface       string // that has this address
	folder                 string // with weir's package
}

func newPlacement(job program.Job, machine int, folder string) (p placement, err error) {
	p = placement{job: job, machine: machine, folder: folder}
	for i, count := range job.Ranks {
		if p.worldSize += count; i < machine {
			p.firstRank += count
		}
	}
	if p.masterHost, p.masterPort, err = net.SplitHostPort(job.Master); err == nil {
		p.address, err = findOwnAddress(p.masterHost)
	}
	if err == nil {
		p.networkInterface, err = findInterface(p.address)
	}
	if err != nil {
		return p, fmt.Errorf("problem.master: %s: %w: name the first machine as DESTINATION=ADDRESS", job.Master, err)
	}
	return p, nil
}

// findOwnAddress returns the address from which this machine reaches the master. It sends nothing.
func findOwnAddress(master string) (net.IP, error) {
	target, err := net.ResolveUDPAddr("udp", net.JoinHostPort(master, "9"))
	if err != nil {
		return nil, err
	}
	if target.IP.IsLoopback() {
		if net.ParseIP(master) != nil || master == "localhost" {
			return target.IP, nil
		}
		// Debian gives a machine's own name a loopback address, which the others do not use. This one has the default route.
		target.IP = net.IPv4(192, 0, 2, 1)
	}
	route, err := net.DialUDP("udp", nil, target)
	if err != nil {
		return nil, err
	}
	defer route.Close() //nolint:errcheck // nothing was sent
	return route.LocalAddr().(*net.UDPAddr).IP, nil
}

func findInterface(address net.IP) (string, error) {
	interfaces, err := net.Interfaces()
	for _, candidate := range interfaces {
		addresses, _ := candidate.Addrs() // an interface may have gone meanwhile
		hasAddress := slices.ContainsFunc(addresses, func(a net.Addr) bool {
			network, isIP := a.(*net.IPNet)
			return isIP && (network.IP.Equal(address) || network.IP.IsLoopback() && address.IsLoopback())
		})
		if hasAddress {
			return candidate.Name, nil
		}
	}
	return "", cmp.Or(err, fmt.Errorf("no interface has the address %s", address))
}

// listVariables returns the environment of a rank. A later value replaces an earlier one, so the user's own stand in the middle.
func (p placement) listVariables(local int) []string {
	env := []string{
		"GLOO_SOCKET_IFNAME=" + p.networkInterface, "NCCL_SOCKET_IFNAME==" + p.networkInterface, "TORCH_NCCL_ASYNC_ERROR_HANDLING=1",
	}
	// Without WEIR_TRAINER, a script that also calls weir.prepare trains as it does under torchrun.
	env = append(env, slices.DeleteFunc(os.Environ(), func(entry string) bool { return entry == "WEIR_TRAINER=1" })...)
	rank, localSize := p.firstRank+local, p.job.Ranks[p.machine]
	threads, _ := strconv.Atoi(os.Getenv("OMP_NUM_THREADS")) // the machine's share, which its ranks divide
	threads = max(1, threads/localSize)
	separator := string(os.PathListSeparator)
	for name, value := range map[string]any{
		"RANK": rank, "WORLD_SIZE": p.worldSize, "LOCAL_RANK": local, "LOCAL_WORLD_SIZE": localSize,
		"GROUP_RANK": p.machine, "GROUP_WORLD_SIZE": len(p.job.Ranks),
		"ROLE_NAME": "default", "ROLE_RANK": rank, "ROLE_WORLD_SIZE": p.worldSize,
		"MASTER_ADDR": p.masterHost, "MASTER_PORT": p.masterPort,
		"TORCHELASTIC_RUN_ID": p.job.Name, "TORCHELASTIC_RESTART_COUNT": 0, "TORCHELASTIC_MAX_RESTARTS": 0,
		"OMP_NUM_THREADS": threads, "MKL_NUM_THREADS": threads, "OPENBLAS_NUM_THREADS": threads,
		"PYTHONPATH":   strings.TrimSuffix(p.folder+separator+os.Getenv("PYTHONPATH"), separator),
		"WEIR_ADDRESS": p.address, "WEIR_RANK": rank, "WEIR_LAUNCHER": os.Getpid(), "WEIR_RANKS_FOLDER": p.folder,
	} {
		env = append(env, fmt.Sprint(name, "=", value))
	}
	return env
}
