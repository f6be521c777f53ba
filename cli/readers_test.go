package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"weir/internal/suite"
)

// reader is a kind of file that people write, and the command that reads it.
type reader struct {
	name    string
	command func(file string) []string
	good    string
	faults  map[string]string // by text, what the answer must have
	open    string            // a file that begins like this, with some YAML behind it
}

const oneNodeCluster = "nodes: [{id: n, host: 127.0.0.1}]\nworkers: [{id: w, clients: 0-3}]\n"

var readers = []reader{
	{
		"config", func(file string) []string { return []string{"sim", file} }, "", map[string]string{
			"clients: {cuont: 3}":      `x.yaml:1: clients.cuont: unknown key (did you mean count?)`,
			"seed: 1\nlocal: {lr: ab}": `x.yaml:2: local.lr: "ab": must be a number`,
			"clients: {dropout: 2}":    `x.yaml:1: clients.dropout: "2": must be at least 0 and below 1`,
		}, "problem: {kind: program, command: [x]}\nname: ",
	},
	{
		"cluster", func(file string) []string { return []string{"keys", "make", file, "--out", file + ".keys"} }, "", map[string]string{
			"nodes: [{id: n, hots: a}]":                      `x.yaml:1: nodes[0].hots: unknown key (did you mean host?)`,
			"nodes:\n- {id: n, host: a, raft: ab}":           `x.yaml:2: nodes[0].raft: "ab": must be a whole number`,
			"nodes:\n- {id: n, host: a, raft: 70000}":        `x.yaml:2: nodes[0].raft: "70000": must be a port between 1 and 65535`,
			oneNodeCluster + "timeouts: {heartbeat: soon}\n": `x.yaml:3: timeouts.heartbeat: "soon": must be a duration`,
		}, oneNodeCluster + "run: ",
	},
	{
		"sweep", func(file string) []string { return []string{"sweep", file} }, "", map[string]string{
			"runs: [{confg: a}]":                    `x.yaml:1: runs[0].confg: unknown key (did you mean config?)`,
			"seeds: ab\nruns: [{config: a}]":        `x.yaml:1: seeds: "ab": must be a whole number`,
			"runs: [{config: a}]\nseeds: 0":         `x.yaml:2: seeds: "0": must be between 1 and 1000000`,
			"runs: [{config: a}]\npictures: [a, b]": `x.yaml:2: pictures[0]: "a": must be a section with the keys file`,
		}, "runs: [{config: a}]\ntitle: ",
	},
	{
		"machines", func(file string) []string { return []string{"sim", "any.yaml", "--set", "clients.file=" + file} }, "",
		map[string]string{
			"machines: [{ronds: [[0, 1, 0]]}]":                    `x.yaml:1: machines[0].ronds: unknown key (did you mean rounds?)`,
			"machines:\n- rounds: [[0, ab, 0]]":                   `x.yaml:2: machines[0].rounds[0][1]: "ab": must be a number`,
			"machines:\n- rounds:\n  - [0, 1, 0]\n  - [0, -1, 0]": `x.yaml:4: machines[0].rounds[1]: the times in seconds must be from 0`,
		},
		"machines: [{rounds: [[0, 1, 0]]}]\nseed: ",
	},
	{
		"game", func(file string) []string { return []string{"waterfill", file} }, "", map[string]string{
			`{"gian": [[[1]]]}`: `line 1: unknown field "gian" (did you mean gain?)`,
			"{\"gain\": [[[1]]],\n\"noise\": [[\"a\"]], \"budget\": [1]}": `line 2: noise[0][0]: is a text: must be a number`,
			"{\"gain\": [[[1]]], \"noise\": [[1]],\n\"budget\": [null]}":  `line 2: budget[0]: is null: must be a number`,
			`{"gain": [[[1]]], "noise": [[1]], "budget": [-1]}`:           `budget[0]: -1: must not be negative`,
		}, "",
	},
}

// weir returns the binary under test, which is this test's, and a folder for files.
func weir(t *testing.T) (binary, dir string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	binary = filepath.Join(dir, "weir")
	if err := errors.Join(os.Symlink(self, binary), os.Symlink(self, filepath.Join(dir, "weigh"))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "any.yaml"), []byte("name: any\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return binary, dir
}

// refused runs a command that must be refused with exit status 2 and a short answer, in little
// memory.
func refused(t *testing.T, binary, dir string, args []string) string {
	t.Helper()
	cmd := exec.Command(filepath.Join(dir, "weigh"), append([]string{binary}, args...)...)
	cmd.Dir = dir
	peak := new(strings.Builder)
	out := new(strings.Builder)
	cmd.Stdout, cmd.Stderr = peak, out
	err := cmd.Run()
	if code := cmd.ProcessState.ExitCode(); code != 2 {
		t.Errorf("%.200q: exit status %d, %v: %.300s", args, code, err, out)
	}
	if out.Len() > 8000 {
		t.Errorf("%.200q: says %d bytes", args, out.Len())
	}
	if megabytes, err := strconv.Atoi(peak.String()); err != nil || megabytes > 300 {
		t.Errorf("%.200q: took %q MB: %.300s", args, peak, out)
	}
	t.Logf("%v, %s MB: %.160s", cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), peak, out)
	return out.String()
}

func init() { programs["weigh"] = weigh }

// weigh runs a command, and prints how many megabytes it took. Linux counts the memory of the
// process that starts another one as the new one's, and this program is smaller than the tests.
func weigh() {
	cmd := exec.Command(os.Args[1], os.Args[2:]...)
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Print(peakOf(cmd.ProcessState))
	os.Exit(cmd.ProcessState.ExitCode())
}

// Every file that people write is read with the same care: a fault names the line, the key, the
// nearest key and a valid value.
func TestReadersNameWhatIsWrong_Long(t *testing.T) {
	suite.Long(t)
	binary, dir := weir(t)
	for _, r := range readers {
		t.Run(r.name, func(t *testing.T) {
			for text, want := range r.faults {
				if err := os.WriteFile(filepath.Join(dir, "x.yaml"), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				if got := refused(t, binary, dir, r.command("x.yaml")); !strings.Contains(got, want) {
					t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
				}
			}
		})
	}
}

// excess has texts that are too much of something, as a value in YAML.
var excess = map[string]func(out io.Writer){
	"bytes":           func(out io.Writer) { filled(out, 100<<20, "# a comment\n") },
	"open brackets":   func(out io.Writer) { filled(out, 1<<20, "[") },
	"nested lists":    func(out io.Writer) { filled(out, 40_000, "- ") },
	"nested sections": func(out io.Writer) { nestedKeys(out, 2000) },
	"aliases":         laughs,
	"keys":            func(out io.Writer) { numbered(out, 1_000_000, "k%d: 1\n") },
	"unknown keys":    func(out io.Writer) { numbered(out, 90_000, "k%d: 1\n") },
	"values":          func(out io.Writer) { fmt.Fprint(out, "[1"); filled(out, 12<<20, ",1"); fmt.Fprint(out, "]") },
	"lines":           func(out io.Writer) { filled(out, 8<<20, "\n\n\n#\n") },
	"a long name":     func(out io.Writer) { filled(out, 8<<20, "x"); fmt.Fprint(out, ": 1\n") },
	"a long line":     func(out io.Writer) { fmt.Fprint(out, "\""); filled(out, 15<<20, "x, "); fmt.Fprint(out, "\"") },
}

// filled writes a text again and again, a part at a time.
func filled(out io.Writer, size int, text string) {
	part := strings.Repeat(text, 1+(32<<10)/len(text))
	for ; size > 0; size -= len(part) {
		fmt.Fprint(out, part[:min(len(part), size/len(text)*len(text)+len(text))])
	}
}

func numbered(out io.Writer, n int, format string) {
	fmt.Fprintln(out)
	for i := range n {
		fmt.Fprintf(out, format, i)
	}
}

func nestedKeys(out io.Writer, depth int) {
	fmt.Fprintln(out)
	for i := range depth {
		fmt.Fprintf(out, "%*sa:\n", i+1, "")
	}
}

func laughs(out io.Writer) {
	fmt.Fprint(out, "x\na0: &a0 [1,1,1,1,1,1,1,1,1,1]\n")
	for i := 1; i < 10; i++ {
		fmt.Fprintf(out, "a%d: &a%d [%s]\n", i, i, strings.TrimSuffix(strings.Repeat(fmt.Sprintf("*a%d,", i-1), 10), ","))
	}
	fmt.Fprint(out, "b: *a9\n")
}

func TestReadersRefuseExcess_Long(t *testing.T) {
	suite.Long(t)
	binary, dir := weir(t)
	for _, r := range readers {
		if r.open == "" || r.name != "config" && !suite.IsFull() {
			continue
		}
		for name, write := range excess {
			t.Run(r.name+"/"+name, func(t *testing.T) {
				f, err := os.Create(filepath.Join(dir, "x.yaml"))
				if err != nil {
					t.Fatal(err)
				}
				out := bufio.NewWriter(f)
				fmt.Fprint(out, r.open)
				write(out)
				if err := errors.Join(out.Flush(), f.Close()); err != nil {
					t.Fatal(err)
				}
				refused(t, binary, dir, r.command("x.yaml"))
			})
		}
	}
}

// Games, drawn channels and built-in models have limits, too.
func TestSizesAreBounded(t *testing.T) {
	binary, dir := weir(t)
	game := filepath.Join(dir, "game.json")
	write := func(text string, size int64) {
		if err := os.WriteFile(game, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(game, size); err != nil {
			t.Fatal(err)
		}
	}
	write(`{"gain": [[[1]]]`, 1e9)
	if got := refused(t, binary, dir, []string{"waterfill", "game.json"}); !strings.Contains(got, "is longer than 768 MiB") {
		t.Errorf("a game of 1 GB: %s", got)
	}
	write("no JSON", 700<<20)
	refused(t, binary, dir, []string{"waterfill", "game.json"})
	write(strings.Repeat("[", 1<<20), 1<<20)
	refused(t, binary, dir, []string{"waterfill", "game.json"})
	for want, args := range map[string][]string{
		"have 1.6e+13 gains":        {"waterfill", "new.json", "--draw", "taps", "--users", "1000000"},
		"has 401520010 parameters":  {"sim", "any.yaml", "--set", "problem.model.hidden=[20000, 20000]"},
		"has 4299948042 parameters": {"sim", "any.yaml", "--set", "problem.model.hidden=[65536, 65536]"},
	} {
		if got := refused(t, binary, dir, args); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", args, got, want)
		}
	}
}
