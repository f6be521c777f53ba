package quorum

import (
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"weir/internal/build"
)

// Who calls a node is refused unless it is of the same run and means the server that the node is.
func TestGreetings(t *testing.T) {
	here := peerIdentity{Format: baseHandshakeFormat, Name: "r", Run: "1a", Node: "node-2", Server: "node-2~0b", Folder: "0b"}
	here.Release = build.Number
	founders := map[string]string{"node-1": "0c"}
	caller := func(change func(c *handshakeRequest)) handshakeRequest {
		c := handshakeRequest{
			peerIdentity: peerIdentity{Format: baseHandshakeFormat, Name: "r", Run: "1a", Node: "node-1", Server: "node-1", Folder: "0c"},
			To:           "node-2~0b",
		}
		c.Release = build.Number
		change(&c)
		return c
	}
	for name, c := range map[string]struct {
		change func(c *handshakeRequest)
		says   string // empty for a welcome
	}{
		"a member":                     {func(*handshakeRequest) {}, ""},
		"one without the run's log":    {func(c *handshakeRequest) { c.Run = "" }, ""},
		"one with a new folder":        {func(c *handshakeRequest) { c.Server, c.Folder = "node-1~0d", "0d" }, ""},
		"a question to the node":       {func(c *handshakeRequest) { c.To, c.Ask = "node-2", true }, ""},
		"another release":              {func(c *handshakeRequest) { c.Release = "9.9.9" }, "node-1 is weir 9.9.9, and cannot work with"},
		"an earlier release":           {func(c *handshakeRequest) { c.Release = "" }, "node-1 is an earlier release of weir"},
		"another version":              {func(c *handshakeRequest) { c.Format++ }, "another version of weir"},
		"another run":                  {func(c *handshakeRequest) { c.Name = "s" }, `belongs to the run "s"`},
		"another run of the same name": {func(c *handshakeRequest) { c.Run = "2a" }, "belongs to another run"},
		"a blank node of another run": {
			func(c *handshakeRequest) { c.Run, c.Folder = "", "0e" },
			"uses a different folder from the node-1 that started this run",
		},
		"one that wants another node": {
			func(c *handshakeRequest) { c.To = "node-3" },
			"the caller expected node-3 at the address of node-2",
		},
		"one that wants a lost folder": {func(c *handshakeRequest) { c.To = "node-2" }, "node-2 has a new folder"},
	} {
		call := caller(c.change)
		got := here.mismatchReason(&call.peerIdentity, founders)
		if got == "" {
			got = here.wrongTargetReason(&call)
		}
		if c.says == "" && got != "" || !strings.Contains(got, c.says) {
			t.Errorf("%s: %q, want %q", name, got, c.says)
		}
	}
}

// A node without a log takes over the format of a run that an earlier build has begun. Else it has
// the newest one, and earlier builds refuse it.
func TestFormatOfTheRun(t *testing.T) {
	newest := baseHandshakeFormat + int(testFormats.Newest-firstLogFormat)
	for name, c := range map[string]struct {
		logged bool
		other  peerIdentity
		want   int
	}{
		"a run of an earlier build":    {false, peerIdentity{Format: baseHandshakeFormat, Name: "r", Run: "1a"}, baseHandshakeFormat},
		"the same, and an own log":     {true, peerIdentity{Format: baseHandshakeFormat, Name: "r", Run: "1a"}, newest},
		"an earlier build without one": {false, peerIdentity{Format: baseHandshakeFormat, Name: "r"}, newest},
		"another run":                  {false, peerIdentity{Format: baseHandshakeFormat, Name: "s", Run: "1a"}, newest},
		"a build of the future":        {false, peerIdentity{Format: newest + 1, Name: "r", Run: "1a"}, newest},
		"one before the first release": {false, peerIdentity{Format: baseHandshakeFormat - 1, Name: "r", Run: "1a"}, newest},
	} {
		m := &membership{cfg: &Config{Run: "r", Formats: testFormats}, hasLog: c.logged, self: newIdentity("node-1", testFormats.Newest)}
		follows := m.adoptFormatLocked(&c.other)
		if got := m.identityLocked().Format; got != c.want || follows != (c.want != newest) {
			t.Errorf("%s: it says format %d, want %d", name, got, c.want)
		}
	}
}

// A node that the cluster file does not name tells where it shows itself, and a node of another
// build is told of once.
func TestNodesTellAddressAndBuild(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	m := &membership{log: zap.New(core), peers: map[string]peerInfo{}}
	for range 2 {
		m.recordReply("node-4", &handshakeReply{peerIdentity: peerIdentity{HTTP: "10.0.0.4:8080", Build: "weir v9"}})
		m.recordReply("node-2", &handshakeReply{peerIdentity: peerIdentity{Build: build.Version()}})
	}
	if o := m.withReportedAddresses(Member{ID: "node-4"}); o.HTTP != "10.0.0.4:8080" {
		t.Errorf("node-4 shows itself at %q", o.HTTP)
	}
	if logs.Len() != 1 || logs.All()[0].ContextMap()["other"] != "node-4" {
		t.Errorf("%v", logs.All())
	}
}
