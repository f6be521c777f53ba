//go:build unix

package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/suite"
	"weir/service/member"
)

// The servers run as in scripts/kubernetes/service. The first one loses its folder, and neither of
// its two possible commands creates a second service.
func TestFirstServerRejoinsAfterLosingItsFolder_Long(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	m := newTeam(t)
	hosts := map[string]string{"srv1": m.subnet + "1:8443", "srv2": m.subnet + "2:8443", "srv3": m.subnet + "3:8443"}
	invite := func(by, name string) {
		invitation := strings.Split(m.must(by, "invite", name, "--role", "server"), "'")[1]
		write(t, filepath.Join(m.dir, name+".invitation"), invitation+"\n")
	}
	lose := func(name string) {
		m.kill(name)
		for _, path := range []string{name, name + ".log"} {
			if err := os.RemoveAll(filepath.Join(m.dir, path)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, host := range hosts {
		m.start(name, "serve", "--host", host, "--join-file", name+".invitation")
	}
	m.hears("srv1", "waiting for an invitation")
	m.refuses("need --host", "srv1", "serve", "--init")
	m.must("srv1", "serve", "--host", hosts["srv1"], "--init")
	m.hears("srv1", " serves team at ")
	m.refuses("already belongs to the service team", "srv1", "serve", "--host", hosts["srv1"], "--init")
	for _, name := range []string{"srv2", "srv3"} {
		invite("srv1", name)
		m.hears(name, " serves team at ")
	}
	id := m.link("srv2").Membership().ID

	// The file of srv2 still holds its used invitation.
	lose("srv2")
	m.start("srv2")
	m.hears("srv2", "waiting for an invitation")
	invite("srv1", "srv2")
	m.hears("srv2", " serves team at ")

	lose("srv1")
	m.refuses("no second service was created", "srv1", "serve", "--host", hosts["srv1"], "--init")
	m.start("srv1")
	m.hears("srv1", "waiting for an invitation")
	invite("srv2", "srv1")
	m.hears("srv1", " serves team at ")
	if rejoined, err := member.ReadMembership(filepath.Join(m.dir, "srv1")); err != nil || rejoined.ID != id {
		t.Fatalf("srv1 belongs to service %q, want %q: %v", rejoined.ID, id, err)
	}

	lose("srv3")
	m.refuses("no second service was created", "srv3", "serve", "--host", hosts["srv3"])
	m.invite("ada", "submit") // needs the votes of the two servers that have rejoined
}
