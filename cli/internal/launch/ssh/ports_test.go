package ssh

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"weir/cli/console"
	"weir/cli/internal/launch"
)

// answerFunc answers a command on a machine.
type answerFunc func(machine, command string, in io.Reader, out io.Writer) error

var nonceInCommand = regexp.MustCompile(`weir-begin-(\w+)`)

// newAnsweredBackend returns the launch of weir run on gpu1 to gpu4, and what it prints. It connects to nothing.
func newAnsweredBackend(t *testing.T, firstPort int, answer answerFunc) (*backend, *strings.Builder) {
	l := &launch.Launch{Dir: t.TempDir(), ID: "0123abcd", Spec: launch.Spec{
		Kind: launch.SSHRun, Name: "train-7", Nodes: 3, FirstPort: firstPort, MaxClients: 8, IsFromRun: true,
	}}
	for i := 1; i <= 4; i++ {
		l.Machines = append(l.Machines, launch.Machine{Destination: fmt.Sprint("gpu", i), Address: fmt.Sprint("192.0.2.", i)})
	}
	l.Plan, _ = launch.NewPlan("", 3, 4, 4)
	if err := (layout{l}).writeCluster(); err != nil {
		t.Fatal(err)
	}
	run := func(_ context.Context, _ []string, in io.Reader, out io.Writer, _ string, args ...string) error {
		machine, command := args[len(args)-2], args[len(args)-1]
		nonce := nonceInCommand.FindStringSubmatch(command)[1]
		fmt.Fprint(out, "weir-begin-"+nonce)
		defer fmt.Fprint(out, "weir-end-"+nonce)
		return answer(machine, command, in, out)
	}
	said := new(strings.Builder)
	return &backend{layout: layout{l}, run: run, term: console.Terminal{Out: said, Err: said}}, said
}

var addressInCommand = regexp.MustCompile(`[\d.]+\.(\d):(\d+)`)

// answerPortTests plays machines on which the ports that match inUse are taken, and the links that match blocked are
// dropped. The patterns see "gpu1:8080", and "gpu2>gpu1:8080".
func answerPortTests(inUse, blocked string) answerFunc {
	matches := func(pattern, text string) bool { return regexp.MustCompile("^(" + pattern + ")$").MatchString(text) }
	return func(machine, command string, in io.Reader, out io.Writer) error {
		addresses := addressInCommand.FindAllStringSubmatch(command, -1)
		if strings.Contains(command, "step listen") {
			if i := slices.IndexFunc(addresses, func(a []string) bool { return matches(inUse, machine+":"+a[2]) }); i >= 0 {
				_, err := fmt.Fprintf(out, "port %s is in use\n", addresses[i][2])
				return err
			}
			fmt.Fprintln(out, launch.PortIsOpen)
			_, err := io.Copy(io.Discard, in)
			return err
		}
		for _, a := range addresses {
			if there := "gpu" + a[1]; there != machine && matches(blocked, machine+">"+there+":"+a[2]) {
				fmt.Fprintln(out, "no answer within 5s")
			} else {
				fmt.Fprintln(out, launch.PortIsOpen)
			}
		}
		return nil
	}
}

func TestPortsAreTestedFirst(t *testing.T) {
	for name, c := range map[string]struct {
		port           int
		inUse, blocked string
		wantPort       int
		fails          bool
		want           string
	}{
		"all is well": {port: 9000, wantPort: 9000, want: `^$`},
		"firewalls": {
			blocked: ".*", fails: true,
			want: `(?s)gpu2, gpu3 cannot connect to gpu1 at 192.0.2.1, port 7001, 4222, 6222, 8080: no answer within 5s.*firewalls.*--port N`,
		},
		"only raft is blocked": {blocked: ".*:7001", fails: true, want: `gpu1, gpu2 cannot connect to gpu3 at 192.0.2.3, port 7001: `},
		"a worker is cut off":  {blocked: "gpu4>.*", fails: true, want: `gpu4 cannot connect to gpu1 at 192.0.2.1, port 4222: `},
		"one node is cut off":  {blocked: "gpu3>.*|.*>gpu3.*", want: `(?s)^weir: warning: some ports are blocked.*cannot connect to gpu3`},
		"unneeded ports":       {blocked: "gpu4>.*:(7001|6222|8080)", want: `^$`},
		"usual ports in use": {
			inUse: "gpu2:8080|gpu3:24003", wantPort: 24004,
			want: `^weir: port 8080 is in use on gpu2, so this run takes the ports 24004 to 24007`,
		},
		"given ports in use": {port: 9000, inUse: "gpu3:9001", fails: true, want: `--port 9000: port 9001 is in use on gpu3: choose`},
		"all ports in use":   {inUse: "gpu1:.*", fails: true, want: `port 7001 is in use on gpu1: choose four free ports`},
	} {
		t.Run(name, func(t *testing.T) {
			b, said := newAnsweredBackend(t, c.port, answerPortTests(c.inUse, c.blocked))
			port, err := b.CheckPorts(t.Context())
			if err != nil {
				said.WriteString(err.Error())
			}
			if port != c.wantPort || (err != nil) != c.fails || !regexp.MustCompile(c.want).MatchString(said.String()) {
				t.Errorf("port %d, error %v, and:\n%s", port, err, said)
			}
		})
	}
}

func TestAPortTestThatFailsItselfOnlyWarns(t *testing.T) {
	for _, step := range []string{"step listen", "step connect"} {
		b, said := newAnsweredBackend(t, 0, func(machine, command string, in io.Reader, out io.Writer) error {
			if machine == "gpu2" && strings.Contains(command, step) {
				return io.ErrUnexpectedEOF
			}
			return answerPortTests("", "")(machine, command, in, out)
		})
		if _, err := b.CheckPorts(t.Context()); err != nil || !strings.Contains(said.String(), "are not tested: gpu2: ") {
			t.Errorf("%s: %v, %s", step, err, said)
		}
	}
}

func TestAnEarlierRunIsNamed(t *testing.T) {
	source := t.TempDir()
	earlier := &launch.Launch{Dir: filepath.Join(source, "launches", "train-6"), ID: "aa", Spec: launch.Spec{Name: "train-6"}}
	if err := os.MkdirAll(earlier.Dir, 0o700); err != nil || earlier.Save() != nil {
		t.Fatal(err)
	}
	b, said := newAnsweredBackend(t, 0, func(machine, _ string, _ io.Reader, out io.Writer) error {
		own := "train-6-aa|" + source + "\n"
		listings := map[string]string{"gpu1": own + own, "gpu3": own + "train-6-bb|/p\n"}
		_, err := io.WriteString(out, listings[machine])
		return err
	})
	want := "weir: warning: train-6 still runs on gpu1, gpu3, and competes with this run: " + earlier.FormatCommand("stop") + " ends it\n" +
		"weir: warning: train-6 still runs on gpu3, and competes with this run: " +
		"end it with weir launch stop where it was started, from the project /p\n"
	if err := b.warnOfOtherRuns(t.Context()); err != nil || said.String() != want {
		t.Errorf("%v, %s", err, said)
	}
}
