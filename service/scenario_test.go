package service

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"weir/internal/json"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata")

// TestScenarios plays testdata/*.txt. A file opens with what it guards. A line that is not indented
// is an event (world.do); the indented lines below it are the runs that it changed.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scenarios", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(string(want))
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

// world simulates a service: its state, its leader's liveness data, and machines that report every
// second unless they are off.
type world struct {
	State
	liveness Liveness
	machines map[string]*Report
	off      map[string]bool
	plan     Plan
}

func newWorld(name string) *world {
	w := &world{liveness: Liveness{Now: 1e6, Heard: map[string]LastReport{}}, machines: map[string]*Report{}, off: map[string]bool{}}
	w.must(Command{Kind: CmdCreate, ID: "id", Name: name, Member: Member{Name: "srv1", Role: RoleServer}})
	w.machines["srv1"] = &Report{Runs: 10, Builds: []string{"1"}, Answers: map[uint64]Answer{}}
	w.settle()
	return w
}

func (w *world) apply(c Command) (err error) {
	c.Time = w.liveness.Now
	w.State, err = w.Apply(c)
	return err
}

func (w *world) must(c Command) {
	if err := w.apply(c); err != nil {
		panic(fmt.Sprintf("%+v: %v", c, err))
	}
}

// settle lets the machines report, and carries out plans until nothing is left to do.
func (w *world) settle() {
	for name, r := range w.machines {
		if !w.off[name] {
			heard := LastReport{*r, w.liveness.Now}
			heard.Answers = maps.Clone(r.Answers)
			w.liveness.Heard[name] = heard
		}
	}
	for range 1000 {
		if w.plan = w.Plan(&w.liveness); w.plan.Next == nil {
			return
		}
		w.must(*w.plan.Next)
	}
	panic(fmt.Sprintf("the plans do not end: %+v", *w.plan.Next))
}

// do plays one event:
//
//	server NAME | own NAME | shared NAME CORES     a machine joins
//	runs NAME N | builds NAME B... | off NAME | on NAME | revoke NAME
//	submit NAME CLIENTS LEAST [SITE...] | stop RUN
//	RUN ready|spent|retries|reviewing|paused|no MACHINE...   sites answer
//	RUN done|long|stopped|no MACHINE...            servers answer
//	wait SECONDS | leader                          a new leader has heard nobody yet
func (w *world) do(line string) error {
	f := strings.Fields(line)
	number := func(i int) int { n, _ := strconv.Atoi(f[i]); return n }
	defer w.settle()
	switch f[0] {
	case "server", "own", "shared":
		m, r := Member{Name: f[1], Role: RoleSite},
			&Report{Runs: 1, Own: f[0] == "own", Builds: []string{"1"}, Answers: map[uint64]Answer{}}
		if f[0] == "server" {
			m.Role, r.Runs = RoleServer, 10
		} else if len(f) > 2 {
			r.Share = number(2)
		}
		i := Invitation{Name: m.Name, Role: m.Role, Secret: "s", Until: w.liveness.Now}
		w.machines[m.Name] = r
		return errors.Join(w.apply(Command{Kind: CmdInvite, Invitation: i}), w.apply(Command{Kind: CmdAdmit, Member: m, Invitation: i}))
	case "runs":
		w.machines[f[1]].Runs = number(2)
	case "builds":
		w.machines[f[1]].Builds = f[2:]
	case "off", "on":
		w.off[f[1]] = f[0] == "off"
	case "revoke":
		return w.apply(Command{Kind: CmdRevoke, Name: f[1]})
	case "submit":
		seats, err := w.NewAssignments(f[4:])
		if err != nil {
			return err
		}
		r := Run{Name: f[1], Bundle: fmt.Sprint(w.Revision), Clients: number(2), Least: number(3), Seats: seats}
		return w.apply(Command{Kind: CmdSubmit, Run: r})
	case "stop":
		return w.apply(Command{Kind: CmdStop, Run: Run{Number: uint64(number(1))}})
	case "wait":
		w.liveness.Now += 1000 * int64(number(1))
	case "leader":
		w.liveness.Since, w.liveness.Heard = w.liveness.Now, map[string]LastReport{}
	default:
		for _, name := range f[2:] {
			a := Answer{Say: Status(f[1]), Key: "key of " + name, Why: "why"}
			switch f[1] {
			case "ready":
				a.Why = ""
			case "spent":
				a.Say, a.Why, a.Spent = StatusReady, "", true
			case "retries":
				a.Say = StatusReady
			case "done", "long":
				a = Answer{Say: StatusFinished, State: Done, Why: "20 versions", Long: f[1] == "long"}
			case "stopped":
				a = Answer{Say: StatusFinished, State: Stopped, Why: "after version 7"}
			}
			w.machines[name].Answers[uint64(number(0))] = a
		}
	}
	return nil
}

// lines describes the runs.
func (w *world) lines() (lines []string) {
	for _, r := range w.Runs {
		line := fmt.Sprint(r.Number, " ", r.State)
		for _, s := range r.Seats {
			if s.Key != "" {
				line += fmt.Sprint(" ", s.Site, s.ClientIDs())
			}
		}
		if r.State.IsActive() && r.Build != "1" {
			line += " build " + r.Build
		}
		lines = append(lines, strings.TrimSuffix(line+": "+r.Result+w.plan.Waits[r.Number], ": "))
	}
	return lines
}

// play returns a script with what its events did. One that says local is that of one machine.
func play(script string) string {
	var out strings.Builder
	w := newWorld("team")
	for line := range strings.Lines(script) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "  ") {
			continue
		}
		out.WriteString(line + "\n")
		if line == LocalName {
			w = newWorld(LocalName)
		}
		if line == "" || line[0] == '#' || line == LocalName {
			continue
		}
		before := w.lines()
		if err := w.do(line); err != nil {
			fmt.Fprintf(&out, "  %s\n", strings.Split(err.Error(), "\n")[0])
		}
		for _, now := range w.lines() {
			if !slices.Contains(before, now) {
				fmt.Fprintln(&out, " ", now)
			}
		}
	}
	return out.String()
}

// event draws an event for three servers and five sites.
func event(random *rand.Rand, l *State) string {
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	open := []string{"0"}
	for _, r := range l.Runs {
		if !r.State.IsFinished() {
			open = append(open, fmt.Sprint(r.Number))
		}
	}
	site, run := pick("a", "b", "c", "d", "e"), pick(open...)
	return pick(
		pick("submit x 3 2 a b c", "submit x 9 1 d e", "submit x 12 11", "submit x 1 1 "+pick("a", "b")), pick("stop "+run, "leader"),
		run+" ready a b c d e", run+" ready a b c d e", run+" "+pick("no", "reviewing")+" "+site, run+" done srv1 srv2 srv3",
		pick("off ", "on ", "on ")+site, "wait "+pick("1", "11", "700"))
}

// Whatever happens, in whatever order, the laws hold: no site has more runs than it takes, no two
// runs have one slot, no client has two sites, states only move on, every run that waits says for
// whom, an earlier list stays as it was, and a list read back from JSON continues alike.
func TestLaws(t *testing.T) {
	order, placed := []RunState{Queued, Running, Stopping, Done, Stopped, Failed}, 0
	for seed := range uint64(20) {
		random, w := rand.New(rand.NewPCG(seed, 0)), newWorld("team")
		for _, line := range []string{"server srv2", "server srv3", "own a", "own b", "own c", "shared d 1", "shared e 3", "runs e 2"} {
			if err := w.do(line); err != nil {
				t.Fatal(err)
			}
		}
		for range 300 {
			line, before := event(random, &w.State), w.State
			stored, err := json.Marshal(before)
			w.do(line) //nolint:errcheck // some make no sense
			if again, _ := json.Marshal(before); err != nil || string(again) != string(stored) {
				t.Fatalf("seed %d: %s changed the list that it was applied to: %v", seed, line, err)
			}
			for _, r := range w.Runs {
				old, was := before.FindRun(r.Number)
				if was && (old.State.IsFinished() && !reflect.DeepEqual(old, r) || slices.Index(order, r.State) < slices.Index(order,
					old.State)) {
					t.Fatalf("seed %d: %s turned %+v into %+v", seed, line, old, r)
				}
				if old.State == Queued && r.State == Running {
					placed++
				}
			}
			if broken := w.findViolation(); broken != "" {
				t.Fatalf("seed %d: after %s %s:\n%s", seed, line, broken, strings.Join(w.lines(), "\n"))
			}
			text, _ := json.Marshal(w.State)
			if w.State = (State{}); json.Unmarshal(text, &w.State) != nil || w.Plan(&w.liveness).Next != nil {
				t.Fatalf("seed %d: after %s the list is another one in JSON", seed, line)
			}
		}
	}
	if placed < 100 {
		t.Errorf("only %d runs began", placed)
	}
}

// findViolation names an invariant that the state violates, or returns an empty string.
func (w *world) findViolation() string {
	load, slots := map[string]int{}, map[int]bool{}
	for _, r := range w.Runs {
		if r.State == Queued && w.plan.Waits[r.Number] == "" {
			return "a run waits without a word"
		}
		if !r.State.IsActive() {
			continue
		}
		var hosted []uint32
		for _, s := range r.Seats {
			if hosted = append(hosted, s.ClientIDs()...); s.Key != "" {
				load[s.Site]++
			}
			if load[s.Site] > w.machines[s.Site].Runs {
				return s.Site + " has too many runs"
			}
		}
		if slices.Sort(hosted); slots[r.Slot] || len(slices.Compact(slices.Clone(hosted))) != len(hosted) || len(hosted) < r.Least {
			return "a slot or a client is there twice, or clients are lost"
		}
		slots[r.Slot] = true
	}
	return ""
}

// A list does not grow for ever: it refuses runs while too many wait, and forgets the oldest that
// are over, but never gives their numbers again. A submission that comes twice is one run.
func TestTheServiceStateIsBounded(t *testing.T) {
	w := newWorld(LocalName)
	for i := range 2 * MaxQueuedRuns {
		w.must(Command{Kind: CmdSubmit, Run: Run{Bundle: fmt.Sprint(i / 2)}})
	}
	if err := w.apply(Command{Kind: CmdSubmit}); !errors.Is(err, ErrQueueFull) {
		t.Errorf("one more run: %v", err)
	}
	if v := w.View(w.Members[0]); len(v.Runs) != maxPrefetchRuns {
		t.Errorf("a view has %d runs", len(v.Runs))
	}
	for n := uint64(1); n <= MaxQueuedRuns+1; n++ {
		w.must(Command{Kind: CmdStop, Run: Run{Number: n}})
		if n == 1 {
			w.must(Command{Kind: CmdSubmit})
		}
	}
	if len(w.Runs) != MaxFinishedRuns || w.Runs[0].Number != 2 || w.Last != MaxQueuedRuns+1 {
		t.Errorf("%d runs from %d, the last was %d", len(w.Runs), w.Runs[0].Number, w.Last)
	}
}

// An invitation admits one key, under its name and role, for its time.
func TestInvitations(t *testing.T) {
	w := newWorld("team")
	i := Invitation{Name: "ada", Role: RoleSubmitter, Secret: "s", Until: w.liveness.Now + 1}
	admits := func(m Member, secret string) bool {
		return w.apply(Command{Kind: CmdAdmit, Member: m, Invitation: Invitation{Secret: secret}}) == nil
	}
	ada := Member{Name: "ada", Role: RoleSubmitter, Key: "first"}
	w.must(Command{Kind: CmdInvite, Invitation: i})
	if admits(ada, "guessed") || admits(Member{Name: "ben", Role: RoleSubmitter}, "s") ||
		admits(Member{Name: "ada", Role: RoleServer}, "s") {
		t.Error("another secret, name or role is admitted")
	}
	if first, second := admits(ada, "s"), admits(ada, "s"); !first || second {
		t.Error("it must be good once")
	}
	w.must(Command{Kind: CmdInvite, Invitation: i})
	ada.Key = "second"
	if _, stays := w.MemberByKey("first"); !stays || !admits(ada, "s") {
		t.Error("a key must stay until the next one comes")
	}
	if _, stays := w.MemberByKey("first"); stays {
		t.Error("the replaced key stays")
	}
	w.must(Command{Kind: CmdInvite, Invitation: i})
	if w.liveness.Now += 2; admits(ada, "s") {
		t.Error("an old invitation is good")
	}
	for _, name := range []string{"", "../x", "a.b", "a_b", "operator", OtherSitesName} {
		if i.Name = name; w.apply(Command{Kind: CmdInvite, Invitation: i}) == nil {
			t.Errorf("%q is a name", name)
		}
	}
}
