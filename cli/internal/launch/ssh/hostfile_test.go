package ssh

import (
	"fmt"
	"strings"
	"testing"

	"weir/cli/internal/launch"
)

var hostFiles = map[string]string{
	"\ufeff# the lab\r\ngpu1 slots=8 # new\r\n\r\n  ada@gpu2\tmax_slots=4 slots=2\r\ngpu3=10.0.0.3": "[{gpu1 8 false} {ada@gpu2 2 false} " +
		"{gpu3=10.0.0.3 0 false}]",
	"gpu1 slots=8\ngpu2 slots = 4":              "[{gpu1 8 false} {gpu2 4 false}]",
	"ada@a:2222\nb:22\nc:2:ifhn=ib1\nada@lab@d": "[{ada@a 2222 true} {b 22 true} {c=ib1 2 false} {ada@lab@d 0 false}]",
	"a\nb:4\na\nfe80::1":                        "[{a 2 false} {b 4 false} {fe80::1 0 false}]",
	"a\nb slots=0":                              "line 2: \"slots=0\": must be a number",
	"a port=22":                                 "only slots=N",
	"-oProxyCommand=reboot":                     "must be an ssh destination",
	"slots=2":                                   "must be an ssh destination",
	"# nothing\n":                               "names no machine",
}

func TestHostFiles(t *testing.T) {
	for text, want := range hostFiles {
		if entries, err := ParseHostFile(text); !strings.Contains(fmt.Sprint(entries, err), want) {
			t.Errorf("%q: got %v, %v, want %s", text, entries, err, want)
		}
	}
}

func FuzzHostFile(f *testing.F) {
	for text := range hostFiles {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		entries, _ := ParseHostFile(text)
		for _, e := range entries {
			if e.Destination == "" || e.Destination[0] == '-' || e.Slots < 0 || e.Slots > maxSlots {
				t.Errorf("%q has %+v", text, e)
			}
		}
	})
}

func TestAddressesOfNodes(t *testing.T) {
	for _, c := range []struct {
		addresses        string
		nodes            int
		warns, isRefused bool
	}{
		{"a localhost b", 3, true, false},
		{"a b localhost", 1, false, false}, // a worker needs no address
		{"localhost", 1, false, false},
		{"127.0.0.1 127.0.0.2 127.0.0.3", 3, false, false},
		{"a b a", 3, false, true},
		{"a b a", 1, false, false},
	} {
		var machines []launch.Machine
		for address := range strings.FieldsSeq(c.addresses) {
			machines = append(machines, launch.Machine{Destination: "alias", Address: address})
		}
		warning, err := CheckAddresses(machines, c.nodes), CheckDistinctNodes(machines, c.nodes)
		if (warning != "") != c.warns || (err != nil) != c.isRefused {
			t.Errorf("%+v: %q, %v", c, warning, err)
		}
	}
}
