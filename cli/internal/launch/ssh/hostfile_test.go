package ssh

import (
	"fmt"
	"strings"
	"testing"
)

var hostFiles = map[string]string{
	"\ufeff# the lab\r\ngpu1 slots=8 # new\r\n\r\n  ada@gpu2\tmax_slots=4 slots=2\r\ngpu3=10.0.0.3": "[{gpu1 8} {ada@gpu2 2} {gpu3=10.0.0.3 0}]",
	"a\nb:4\na\nfe80::1":    "[{a 2} {b 4} {fe80::1 0}]",
	"a\nb slots=0":          "line 2: \"slots=0\": must be a number",
	"a port=22":             "only slots=N",
	"-oProxyCommand=reboot": "must be an ssh destination",
	"slots=2":               "must be an ssh destination",
	"# nothing\n":           "names no machine",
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
