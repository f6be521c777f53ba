package trainer

import (
	"os"
	"strings"
	"testing"
)

// variable returns the value of a variable in the environment of a process. The last one counts.
func variable(c *Config, process int, name string) (value string) {
	for _, v := range c.environment(process) {
		if rest, found := strings.CutPrefix(v, name+"="); found {
			value = rest
		}
	}
	return value
}

func TestDevicesStayWithinTheInheritedOnes(t *testing.T) {
	for _, c := range []struct{ inherited, devices, want string }{
		{"4,5", "0 1", "4 5"},
		{"4,5", "5 4", "5 4"},
		{"1,2", "0 1", "1 2"},
		{"4,5,6,7", "0,1 2,3", "4,5 6,7"},
		{"GPU-a,GPU-b", "1 GPU-a", "GPU-b GPU-a"},
		{"-1", "0 1", "-1 -1"},
		{"", "0 1", " "},
		{"4,5", "0 2", "GPU 2 is outside CUDA_VISIBLE_DEVICES=4,5"},
	} {
		t.Setenv(visibleDevicesVar, c.inherited)
		config := Config{Devices: strings.Fields(c.devices)}
		if err := config.resolveDevices(); err != nil {
			if !strings.Contains(err.Error(), c.want) || !strings.Contains(c.want, "outside") {
				t.Errorf("%+v: %v", c, err)
			}
		} else if got := variable(&config, 0, visibleDevicesVar) + " " + variable(&config, 1, visibleDevicesVar); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestJAXDoesNotPreallocateUnlessAsked(t *testing.T) {
	const preallocate, fraction = "XLA_PYTHON_CLIENT_PREALLOCATE", "XLA_PYTHON_CLIENT_MEM_FRACTION"
	for _, c := range []struct{ name, value, want string }{{"OTHER", "1", "false"}, {preallocate, "true", "true"}, {fraction, ".4", ""}} {
		for _, name := range []string{preallocate, fraction} {
			t.Setenv(name, "") // restores it after the test
			if err := os.Unsetenv(name); err != nil {
				t.Fatal(err)
			}
		}
		t.Setenv(c.name, c.value)
		if got := variable(&Config{}, 0, preallocate); got != c.want {
			t.Errorf("with %s=%s: %s is %q, want %q", c.name, c.value, preallocate, got, c.want)
		}
	}
}

func TestDevicesAreDividedAmongLaunchers(t *testing.T) {
	for _, c := range []struct {
		devices, command string
		jobs, unused     int
		want             string
	}{
		{"0 1 2 3", "torchrun t.py", 2, 0, "0,1 2,3"},
		{"0 1 2 3 4", "/bin/accelerate launch t.py", 2, 1, "0,1 2,3"},
		{"0,1 2,3", "torchrun t.py", 2, 0, "0,1 2,3"},
		{"0 1", "torchrun t.py", 3, 0, "0 1 0"},
		{"0 1 2 3", "python t.py", 2, 2, "0 1"},
	} {
		shares, unused := DivideDevices(strings.Fields(c.devices), strings.Fields(c.command), c.jobs)
		if got := strings.Join(shares, " "); got != c.want || unused != c.unused {
			t.Errorf("%+v: got %q, and %d unused", c, got, unused)
		}
	}
}
