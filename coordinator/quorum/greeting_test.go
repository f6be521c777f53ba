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
	here := who{Format: greetingFormat, Name: "r", Run: "1a", Node: "node-2", Server: "node-2~0b", Folder: "0b"}
	founders := map[string]string{"node-1": "0c"}
	caller := func(change func(c *call)) call {
		c := call{who: who{Format: greetingFormat, Name: "r", Run: "1a", Node: "node-1", Server: "node-1", Folder: "0c"}, To: "node-2~0b"}
		change(&c)
		return c
	}
	for name, c := range map[string]struct {
		change func(c *call)
		says   string // empty for a welcome
	}{
		"a member":                     {func(*call) {}, ""},
		"one without the run's log":    {func(c *call) { c.Run = "" }, ""},
		"one with a new folder":        {func(c *call) { c.Server, c.Folder = "node-1~0d", "0d" }, ""},
		"a question to the node":       {func(c *call) { c.To, c.Ask = "node-2", true }, ""},
		"another version":              {func(c *call) { c.Format++ }, "another version of weir"},
		"another run":                  {func(c *call) { c.Name = "s" }, `belongs to the run "s"`},
		"another run of the same name": {func(c *call) { c.Run = "2a" }, "belongs to another run"},
		"a blank node of another run": {
			func(c *call) { c.Run, c.Folder = "", "0e" },
			"has another folder than the node-1 that began this run",
		},
		"one that wants another node":  {func(c *call) { c.To = "node-3" }, "the caller expected node-3 at the address of node-2"},
		"one that wants a lost folder": {func(c *call) { c.To = "node-2" }, "node-2 has another folder now"},
	} {
		call := caller(c.change)
		got := here.strange(&call.who, founders)
		if got == "" {
			got = here.misdialled(&call)
		}
		if c.says == "" && got != "" || !strings.Contains(got, c.says) {
			t.Errorf("%s: %q, want %q", name, got, c.says)
		}
	}
}

// A node without a log takes over the format of a run that an earlier build has begun. Else it has
// the newest one, and earlier builds refuse it.
func TestFormatOfTheRun(t *testing.T) {
	newest := greetingFormat + int(testFormats.Newest-firstFormat)
	for name, c := range map[string]struct {
		logged bool
		other  who
		want   int
	}{
		"a run of an earlier build":    {false, who{Format: greetingFormat, Name: "r", Run: "1a"}, greetingFormat},
		"the same, and an own log":     {true, who{Format: greetingFormat, Name: "r", Run: "1a"}, newest},
		"an earlier build without one": {false, who{Format: greetingFormat, Name: "r"}, newest},
		"another run":                  {false, who{Format: greetingFormat, Name: "s", Run: "1a"}, newest},
		"a build of the future":        {false, who{Format: newest + 1, Name: "r", Run: "1a"}, newest},
		"one before the first release": {false, who{Format: greetingFormat - 1, Name: "r", Run: "1a"}, newest},
	} {
		m := &membership{cfg: &Config{Run: "r", Formats: testFormats}, logged: c.logged, self: newIdentity("node-1", testFormats.Newest)}
		follows := m.follow(&c.other)
		if got := m.who().Format; got != c.want || follows != (c.want != newest) {
			t.Errorf("%s: it says format %d, want %d", name, got, c.want)
		}
	}
}

// A node that the cluster file does not name tells where it shows itself, and a node of another
// build is told of once.
func TestNodesTellAddressAndBuild(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	m := &membership{log: zap.New(core), trips: map[string]trip{}}
	for range 2 {
		m.noteTrip("node-4", &reply{who: who{HTTP: "10.0.0.4:8080", Build: "weir v9"}})
		m.noteTrip("node-2", &reply{who: who{Build: build.Version()}})
	}
	if o := m.shown(Member{ID: "node-4"}); o.HTTP != "10.0.0.4:8080" {
		t.Errorf("node-4 shows itself at %q", o.HTTP)
	}
	if logs.Len() != 1 || logs.All()[0].ContextMap()["other"] != "node-4" {
		t.Errorf("%v", logs.All())
	}
}
