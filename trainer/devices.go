package trainer

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/internal/finding"
	"weir/problem"
)

// visibleDevicesVar is the variable by which a scheduler or the user allots GPUs to a process.
const visibleDevicesVar = "CUDA_VISIBLE_DEVICES"

// resolveDevices maps the configured devices into the inherited CUDA_VISIBLE_DEVICES, so that no
// trainer gets a GPU that was not allotted. A list that names only allotted GPUs stays as it is.
// Otherwise numbers count within the inherited list, as they do in CUDA.
func (c *Config) resolveDevices() error {
	inherited, set := os.LookupEnv(visibleDevicesVar)
	if !set || len(c.Devices) == 0 || c.Attached != nil {
		return nil
	}
	if inherited == "" || inherited == "-1" {
		if c.Warn != nil {
			c.Warn(finding.New(finding.HiddenGPUs, finding.Evidence{"variable": visibleDevicesVar, "value": inherited}))
		}
		c.Devices = slices.Repeat([]string{inherited}, len(c.Devices))
		return nil
	}
	allotted := strings.Split(strings.ReplaceAll(inherited, " ", ""), ",")
	devices := make([][]string, len(c.Devices)) // one process may have several, such as "0,1"
	for i, device := range c.Devices {
		devices[i] = strings.Split(strings.ReplaceAll(device, " ", ""), ",")
	}
	if !slices.ContainsFunc(slices.Concat(devices...), func(name string) bool { return !slices.Contains(allotted, name) }) {
		return nil
	}
	resolved := make([]string, len(devices))
	for i, names := range devices {
		for j, name := range names {
			index, err := strconv.Atoi(name)
			switch {
			case err != nil || index < 0: // a UUID cannot be compared with numbers; -1 is no GPU
			case index >= len(allotted):
				return problem.Fault("problem.devices", "GPU %d is outside %s=%s: use numbers from 0 to %d, or unset the variable",
					index, visibleDevicesVar, inherited, len(allotted)-1)
			default:
				names[j] = allotted[index]
			}
		}
		resolved[i] = strings.Join(names, ",")
	}
	c.Devices = resolved
	return nil
}

// launchers are the words by which a command is known to start several ranks.
var launchers = []string{"torchrun", "torch.distributed.run", "torch.distributed.launch", "accelerate", "srun", "mpirun", "mpiexec"}

// StartsRanks reports whether a command has such a launcher.
func StartsRanks(command []string) bool {
	return slices.ContainsFunc(command, func(word string) bool { return slices.Contains(launchers, filepath.Base(word)) })
}

// DivideDevices returns the value of CUDA_VISIBLE_DEVICES for each of a machine's jobs, and the number of
// devices that none gets. Only a launcher gets several, since a plain script that saw them might
// multiply its batch size, as Hugging Face's Trainer does.
func DivideDevices(devices, command []string, jobs int) (shares []string, unused int) {
	n, each := len(devices), 1
	if StartsRanks(command) {
		each = max(1, n/jobs) // equal shares, since every job has the same command
	}
	for job := range jobs {
		first := job * each % n
		shares = append(shares, strings.Join(devices[first:first+each], ","))
	}
	return shares, max(0, n-jobs*each)
}

// divideDevices gives each isolated client its share of the devices.
func (c *Config) divideDevices(clients int) {
	if !c.Isolate || len(c.Devices) == 0 {
		return
	}
	var unused int
	c.Devices, unused = DivideDevices(c.Devices, c.Command, cmp.Or(len(c.Hosted), clients))
	if unused > 0 && c.Warn != nil {
		c.Warn(finding.New(finding.UnusedGPUs, finding.Evidence{"count": unused}))
	}
}

// gpuMemoryDefaults makes JAX and TensorFlow allocate GPU memory on demand. By default the first
// process takes most of a GPU, which other trainers may share. The user's own settings win.
func gpuMemoryDefaults() []string {
	env := []string{"TF_FORCE_GPU_ALLOW_GROWTH=true"}
	if os.Getenv("XLA_PYTHON_CLIENT_MEM_FRACTION") == "" && os.Getenv("XLA_CLIENT_MEM_FRACTION") == "" {
		env = append(env, "XLA_PYTHON_CLIENT_PREALLOCATE=false")
	}
	return env
}
