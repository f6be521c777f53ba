package flower

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/aggregate"
	"weir/config"
	"weir/internal/json"
	"weir/problem/program"
)

// The process that tells weir what a Flower app needs stays alive, and is the run's only ServerApp:
// python/weir/flower/server.py.

const (
	// ServerVariable tells trainers the ServerApp's socket.
	ServerVariable = "WEIR_FLOWER_SERVER"

	// flowerPlanTimeout allows for an app that downloads its model and data when it starts.
	flowerPlanTimeout = time.Hour
	// maxFlowerRounds is the length of the ServerApp's loop in a run without stop.versions.
	maxFlowerRounds = 100_000
	// maxHeldOutputLines limits what is kept of an app's output until its run starts.
	maxHeldOutputLines = 1000
)

type flowerPlanRequest struct {
	Args    map[string]any `json:"args"`
	Clients int            `json:"clients"` // 0 if the user has not set clients.count
	Seed    uint64         `json:"seed,string"`
	IsLive  bool           `json:"live"`
}

// Server is the process of a live ServerApp. The methods of a nil server do nothing.
type Server struct {
	Plan     *flowerAppPlan
	cmd      *exec.Cmd
	commands *os.File
	exited   chan struct{}
	exitErr  error // valid once exited is closed

	mu        sync.Mutex
	print     func(line string) // nil until the run starts
	heldLines []string
	warn      func(line string) // reports that the process has died; nil unless the run needs it
}

// flowerPlanCache holds the plans by request, since a sweep loads the same app many times.
var flowerPlanCache sync.Map

// queryFlowerAppPlan asks the Python package what an app needs. It takes as long as importing the app.
// The server is nil unless it has stayed alive.
func queryFlowerAppPlan(dir string, trainer program.Config, r flowerPlanRequest) (*flowerAppPlan, *Server, error) {
	key := fmt.Sprint(dir, trainer.Command, r.Args, r.Clients, r.IsLive)
	if known, ok := flowerPlanCache.Load(key); ok {
		return known.(*flowerAppPlan), nil, nil //nolint:errcheck // the map holds only plans
	}
	s, err := startFlowerServer(dir, trainer, r)
	if err != nil {
		return nil, nil, err
	}
	flowerPlanCache.Store(key, s.Plan)
	if s.Plan.Address == "" {
		s.Close()
		return s.Plan, nil, nil
	}
	return s.Plan, s, nil
}

// startFlowerServer runs an app until it starts its strategy.
func startFlowerServer(dir string, trainer program.Config, r flowerPlanRequest) (*Server, error) {
	request, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("problem.args: %w", err)
	}
	s := &Server{Plan: &flowerAppPlan{}, exited: make(chan struct{})}
	s.cmd = exec.Command(trainer.Command[0], slices.Concat(trainer.Command[1:], []string{"plan"})...)
	s.cmd.Dir, s.cmd.Stdin, s.cmd.Env = dir, bytes.NewReader(request), append(os.Environ(), "PYTHONUNBUFFERED=1")
	for _, name := range []string{"OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS"} { // results may depend on them
		s.cmd.Env = append(s.cmd.Env, fmt.Sprint(name, "=", max(1, trainer.Threads)))
	}
	answer, err := s.startProcess()
	if err != nil {
		return nil, fmt.Errorf("a Flower app needs Python with the packages weir and flwr: %w", err)
	}
	defer answer.Close()
	defer time.AfterFunc(flowerPlanTimeout, func() { _ = s.cmd.Process.Kill() }).Stop()
	line, _ := bufio.NewReader(answer).ReadBytes('\n') // a failure leaves a line that is no plan
	if json.Unmarshal(line, s.Plan) != nil {
		s.Close()
		return nil, explainPlanFailure(strings.Join(s.heldLines, "\n"), trainer.Command[0])
	}
	return s, nil
}

// startProcess starts s.cmd, and returns its standard output.
func (s *Server) startProcess() (*os.File, error) {
	commands, ours, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer commands.Close()
	answer, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	defer stdout.Close()
	output, stderr := io.Pipe()
	s.commands, s.cmd.ExtraFiles, s.cmd.Stdout, s.cmd.Stderr = ours, []*os.File{commands}, stdout, stderr
	s.cmd.WaitDelay = time.Second // a child of the app may hold its output open
	if err := s.cmd.Start(); err != nil {
		return nil, errors.Join(err, ours.Close(), answer.Close())
	}
	go func() {
		if s.exitErr = s.cmd.Wait(); errors.Is(s.exitErr, exec.ErrWaitDelay) {
			s.exitErr = nil
		}
		stderr.Close()
	}()
	go func() {
		defer close(s.exited)
		for lines := bufio.NewReaderSize(output, 64<<10); ; {
			line, _, err := lines.ReadLine()
			if err != nil {
				s.reportDeath()
				return
			}
			s.forwardLine(string(line))
		}
	}()
	return answer, nil
}

func (s *Server) forwardLine(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.print != nil {
		s.print(line)
	} else {
		s.heldLines = append(s.heldLines[max(0, len(s.heldLines)+1-maxHeldOutputLines):], line)
	}
}

func (s *Server) reportDeath() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.warn != nil {
		s.warn(describeFlowerCopies("since the ServerApp's process has died"))
	}
}

func (s *Server) setDeathWarning(warn func(line string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warn = warn
}

// printTo passes the app's output, including what was held, to a function.
func (s *Server) printTo(print func(line string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, line := range s.heldLines {
		print(line)
	}
	s.print, s.heldLines = print, nil
}

// parkedFlowerServer is the server of the config that was loaded last, which a run of it takes over.
var parkedFlowerServer struct {
	sync.Mutex
	server *Server
	digest string
}

// parkFlowerServer keeps a server, which may be nil, for a run of cfg.
func parkFlowerServer(s *Server, cfg config.Config) {
	if s == nil || !IsApp(cfg) {
		s.Close()
		return
	}
	p := &parkedFlowerServer
	p.Lock()
	defer p.Unlock()
	p.server.Close()
	p.server, p.digest = s, cfg.Digest()
}

// takeFlowerServer returns the parked server if it belongs to cfg, and otherwise closes it.
func takeFlowerServer(cfg config.Config) (s *Server) {
	p := &parkedFlowerServer
	p.Lock()
	defer p.Unlock()
	if s, p.server = p.server, nil; s != nil && p.digest != cfg.Digest() {
		s.Close()
		return nil
	}
	return s
}

// describeFlowerCopies returns the warning for a run that cannot have a live ServerApp.
func describeFlowerCopies(when string) string {
	return "warning: " + when + ", every process has its own copy of the ServerApp. What its evaluation and metric functions " +
		"remember, such as a history or the best model, is lost; its result is rebuilt from the run's record (docs/flower.md)"
}

// Run says how a run of a Flower app starts.
type Run struct {
	IsResumed, IsSimulated bool
	Print                  func(line string) // receives the app's output; may be nil
	Notify                 func(line string) // receives weir's own lines; may be nil
}

// OpenServer starts the rounds of the live ServerApp, and returns nil if the run has none.
func OpenServer(cfg config.Config, r Run) (s *Server, err error) {
	trainer, _ := cfg.Problem.Config.(program.Config)
	own, _ := trainer.Args["weir"].(map[string]any)
	if !IsApp(cfg) || own["live"] != true {
		return nil, nil //nolint:nilnil // the run needs none
	}
	for _, callback := range []*func(string){&r.Print, &r.Notify} {
		if *callback == nil {
			*callback = func(string) {}
		}
	}
	versions := countVersionsPerRound(cfg)
	if when := explainFlowerCopies(cfg, versions, r.IsResumed); when != "" {
		takeFlowerServer(cfg).Close()
		r.Notify(describeFlowerCopies(when))
		return nil, nil //nolint:nilnil // the run cannot have one
	}
	if s = takeFlowerServer(cfg); s == nil {
		request := flowerPlanRequest{trainer.Args, cfg.Clients.Count, cfg.Seed, true}
		if s, err = startFlowerServer(string(trainer.Folder), trainer, request); err != nil {
			return nil, err
		}
	}
	for _, line := range s.Plan.describe() {
		r.Notify(line)
	}
	s.printTo(r.Print)
	s.setDeathWarning(r.Notify)
	rounds := (cfg.Stop.Versions + versions - 1) / versions
	if rounds == 0 {
		rounds = maxFlowerRounds
	}
	return s, s.sendCommand(map[string]any{
		"rounds": rounds, "versions_per_round": versions, "exact": own["exact"] != false, "combines": cfg.Combines(),
		"trains_all": cfg.InFlight() == cfg.Clients.Count, "has_start": cfg.Problem.Start != "", "is_simulated": r.IsSimulated,
	})
}

// countVersionsPerRound returns how many versions hold as many updates as a round of Flower.
func countVersionsPerRound(cfg config.Config) int {
	if size := aggregate.Quota(cfg.Aggregate.Policy); size > 0 {
		return max(1, (min(cfg.InFlight(), cfg.CountContributors())+size/2)/size)
	}
	return 1
}

// explainFlowerCopies returns when a run cannot have a live ServerApp, or "" if this one can.
func explainFlowerCopies(cfg config.Config, versionsPerRound int, isResumed bool) string {
	switch {
	case isResumed:
		return "in a resumed run"
	case cfg.Privacy.Enabled(): // it would get the clients' replies without noise
		return "with privacy.kind"
	case !cfg.Compress.Down.IsLossless(): // it gets the versions from the trainers, whose models would differ
		return "with compress.down"
	case cfg.Local.Start == "predicted": // likewise
		return "with local.start: predicted"
	case cfg.Evaluate.Only || max(1, cfg.Evaluate.Every.Versions)%versionsPerRound != 0:
		return "with evaluations within the app's rounds (evaluate.every)"
	}
	return ""
}

func (s *Server) sendCommand(command any) error {
	line, err := json.Marshal(command)
	if err == nil {
		_, err = s.commands.Write(append(line, '\n'))
	}
	return err
}

// Environment returns the variables with which trainers find the server.
func (s *Server) Environment() []string {
	if s == nil {
		return nil
	}
	return []string{ServerVariable + "=" + s.Plan.Address}
}

// finish lets the ServerApp run its code after training, and reports whether it was alive to do so.
func (s *Server) finish(ctx context.Context, runDir string, out io.Writer) (wasAlive bool, err error) {
	if s == nil {
		return false, nil
	}
	s.setDeathWarning(nil)
	s.printTo(func(line string) { fmt.Fprintln(out, line) })
	if s.sendCommand(map[string]string{"folder": runDir}) != nil {
		return false, nil
	}
	defer context.AfterFunc(ctx, func() { _ = s.cmd.Process.Kill() })()
	<-s.exited
	return true, s.exitErr
}

// Close ends the process.
func (s *Server) Close() {
	if s == nil {
		return
	}
	s.setDeathWarning(nil)
	s.commands.Close()
	defer time.AfterFunc(time.Second, func() { _ = s.cmd.Process.Kill() }).Stop()
	<-s.exited
}
