package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/alecthomas/kong"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/problem/certificate"
	"weir/problem/waterfill"
	"weir/report"
)

type waterfillCmd struct {
	Game     string  `arg:"" name:"game" help:"The channel, a JSON file. With --draw it is written first."`
	Schedule string  `enum:"sequential,simultaneous,async" default:"simultaneous" help:"Order in which users respond: sequential, simultaneous or async (default ${default})."`
	Relax    float64 `default:"1" placeholder:"L" help:"Relaxation: the fraction of the step towards the best response, above 0 and at most 1 (default ${default})."`
	Tol      float64 `default:"1e-12" placeholder:"T" help:"Tolerance: the game has converged when every user is this close to its best response, as a fraction of the largest power budget (default ${default})."`
	Max      int     `name:"iterations" default:"10000" placeholder:"N" help:"Maximum number of iterations (default ${default})."`
	Seed     uint64  `default:"1" placeholder:"S" help:"Random seed (default ${default})."`
	Delay    int     `default:"10" placeholder:"N" help:"async: maximum age of a measurement, in updates (default ${default})."`
	Pause    float64 `placeholder:"P" help:"async: probability that a user pauses after an update (default 0)."`
	Noise    float64 `placeholder:"E" help:"Euclidean norm of the error of every measurement of noise and interference, in received power divided by the user's own gain (default 0)."`
	Measured float64 `default:"1" placeholder:"P" help:"Share of the carriers that a user measures before an update (default ${default})."`
	Out      string  `placeholder:"DIR" help:"Folder for report.html and result.json."`
	JSON     bool    `name:"json" help:"Print the result as JSON."`

	Draw       string  `placeholder:"KIND" help:"Draw a random channel and write it to GAME: rayleigh, cells or taps."`
	Users      int     `default:"8" placeholder:"Q" help:"--draw: number of users (default ${default})."`
	Carriers   int     `default:"16" placeholder:"K" help:"--draw: number of carriers (default ${default})."`
	Cross      float64 `default:"0.002" placeholder:"G" help:"--draw rayleigh or taps: mean gain between different users; a user's own is 1 (default ${default})."`
	Neighbours int     `placeholder:"N" help:"--draw: number of other users that interfere with each receiver (default: all)."`
}

func (waterfillCmd) Help() string {
	return `Users allocate their power across carriers. Each plays its best response to the interference that it measures, until no user
gains by a change: a Nash equilibrium. The certificate shows in advance whether every schedule must converge, and how fast.
The error bound limits the final distance to the equilibrium. If the powers cycle or do not converge, the exit status is 1,
and the command searches for settings with which they converge.

GAME is JSON: {"gain": [Q][Q][K], "noise": [Q][K], "budget": [Q]}, with gain by receiver, transmitter and carrier.
Optional are "mask": [Q][K] (null for no bound) and "start": [Q][K]. docs/waterfilling.md explains the result.

Examples:

  weir waterfill game.json --draw rayleigh --users 8 --carriers 16
  weir waterfill game.json --schedule async --delay 50 --json
  weir waterfill game.json --relax 0.5 --out runs/game`
}

// gameResult is the outcome of a water-filling game, as --json prints it.
type gameResult struct {
	Power       [][]float64 `json:"power"`     // [Q][K]
	RateBits    []float64   `json:"rate_bits"` // [Q], in bits per channel use
	SumRate     float64     `json:"sum_rate"`
	Iterations  int         `json:"iterations"`
	Converged   bool        `json:"converged"`
	CycleLength int         `json:"cycle_length"` // 0: no cycle was seen
	Residual    float64     `json:"residual"`     // as a fraction of the largest power budget
	ErrorBound  *float64    `json:"error_bound"`  // null: not certified
	Certificate struct {
		Rho       float64   `json:"rho"`
		Certified bool      `json:"certified"`
		AsyncRate *float64  `json:"async_rate"` // this and the next two are null if not certified
		Weights   []float64 `json:"weights"`
		SGNMargin *float64  `json:"sgn_margin"`
	} `json:"certificate"`
	SettlesWith *float64 `json:"settles_with,omitempty"` // largest relaxation that converged; 0 if none did
	Next        string   `json:"next,omitempty"`         // advice for a game that did not converge
	Saturated   []int    `json:"saturated,omitempty"`    // users whose masks sum to at most their budgets
}

// Validate rejects flags that would have no effect.
func (c *waterfillCmd) Validate(parsed *kong.Context) error {
	for _, at := range parsed.Path {
		switch {
		case at.Flag == nil:
		case c.Schedule != waterfill.Async && slices.Contains([]string{"delay", "pause"}, at.Flag.Name):
			return fmt.Errorf("--%s: needs --schedule async", at.Flag.Name)
		case c.Draw == "" && slices.Contains([]string{"users", "carriers", "cross", "neighbours"}, at.Flag.Name):
			return fmt.Errorf("--%s: needs --draw", at.Flag.Name)
		case c.Draw == waterfill.Cells && at.Flag.Name == "cross":
			return errors.New("--cross: needs --draw rayleigh or taps: with cells, the gains follow from the distances")
		}
	}
	return nil
}

// Run plays the game and prints how it ended.
func (c *waterfillCmd) Run(ctx context.Context, term console.Terminal) error {
	opt := waterfill.Options{
		Schedule: c.Schedule, Relax: c.Relax, Tol: c.Tol, Max: c.Max, Seed: c.Seed, Delay: c.Delay, Pause: c.Pause,
		Measurement: waterfill.Measurement{Noise: c.Noise, Share: c.Measured},
	}
	if err := opt.Validate(); err != nil {
		return console.Usagef("--%v", strings.ReplaceAll(err.Error(), "\n", "\n  --"))
	}
	if c.Measured == 0 {
		return console.Usagef("--measured: 0: must be above 0 and at most 1")
	}
	g, err := c.loadGame(term)
	if err != nil {
		return err
	}
	if opt.Certificate, err = certificate.Compute(g.Lipschitz()); err != nil {
		return err
	}
	watch := &gameProgress{out: term.Err, lastPrintTime: time.Now(), maxIterations: c.Max}
	var page *report.GameReport
	opt.Observe = watch.observeStep
	if c.Out != "" {
		page = report.NewGameReport(strings.TrimSuffix(filepath.Base(c.Game), ".json"), g, opt)
		opt.Observe = func(s waterfill.Step) { watch.observeStep(s); page.Add(s) }
	}
	played, err := waterfill.Solve(ctx, g, opt)
	if err != nil {
		return err
	}
	result := newGameResult(g, played, opt.Certificate)
	if !played.Converged {
		if err := c.suggestSettings(ctx, g, opt, watch, &result); err != nil {
			return err
		}
	}
	if page != nil {
		if err := page.Write(c.Out, played, result); err != nil {
			return err
		}
	}
	if c.JSON {
		err = console.PrintJSON(term.Out, result)
	} else {
		err = c.printResult(term.Out, g, result)
	}
	if err == nil && !played.Converged {
		err = errAlreadyReported
	}
	return err
}

// suggestSettings searches for settings with which a game that did not converge does converge. It
// suggests only what the certificate proves, or what it has tried.
func (c *waterfillCmd) suggestSettings(ctx context.Context, g *waterfill.Game, opt waterfill.Options, watch *gameProgress,
	r *gameResult,
) error {
	opt.Observe = nil
	if c.Noise > 0 || c.Measured < 1 {
		opt.Measurement = waterfill.Measurement{}
		exact, err := waterfill.Solve(ctx, g, opt)
		switch {
		case err != nil:
			return err
		case exact.Converged && c.Noise > 0:
			r.Next = fmt.Sprintf("without --noise it settles: measurements are wrong by %v, so the residual stays around %s", c.Noise,
				console.FormatNumber(watch.secondHalfResidualSum/float64(watch.secondHalfResidualCount)))
			return nil
		case exact.Converged:
			r.Next = "--measured 1 settles"
			return nil
		}
		defer func() { r.Next = "with perfect measurements, " + r.Next }()
	}
	if r.Certificate.Certified {
		r.Next = "more --iterations: the certificate says that the game settles"
		return nil
	}
	var ways []string
	try := func(flag string, opt waterfill.Options) error {
		played, err := waterfill.Solve(ctx, g, opt)
		if err == nil && played.Converged {
			ways = append(ways, fmt.Sprintf("%s settles, at a sum rate of %s", flag,
				console.FormatNumber(newGameResult(g, played, opt.Certificate).SumRate)))
		}
		return err
	}
	if c.Schedule != waterfill.Sequential {
		inTurn := opt
		inTurn.Schedule = waterfill.Sequential
		if err := try("--schedule sequential", inTurn); err != nil {
			return err
		}
	}
	relax, err := waterfill.LargestRelaxation(ctx, g, opt, watch.observeRelaxation)
	if err != nil {
		return err
	}
	r.SettlesWith = &relax
	if relax > 0 {
		opt.Relax = relax
		if err := try(fmt.Sprintf("--relax %v", relax), opt); err != nil {
			return err
		}
	}
	if r.Next = strings.Join(ways, "; "); ways == nil {
		r.Next = fmt.Sprintf(
			"tried --schedule sequential, and --relax down to 1/64: nothing settles in %d iterations, so the equilibrium may be unstable",
			c.Max,
		)
	}
	return nil
}

// loadGame reads the game's file. With --draw it generates the file first.
func (c *waterfillCmd) loadGame(term console.Terminal) (*waterfill.Game, error) {
	if c.Draw != "" {
		if err := c.generateGame(term); err != nil {
			return nil, err
		}
	}
	g, err := waterfill.Read(c.Game)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, console.Usagef("%s: %v (--draw rayleigh makes a game there)", c.Game, err)
	case err != nil:
		return nil, console.Usagef("%s: %v", c.Game, err)
	}
	for _, q := range g.Saturated() {
		fmt.Fprintf(term.Err, "%s: budget[%d] is not below what mask[%d] holds: user %d sends at its mask\n", c.Game, q, q, q)
	}
	return g, nil
}

// generatedGainDigits is the number of significant digits of a gain in a generated game's file.
const generatedGainDigits = 6

// maxGeneratedChannelGains limits the number of gains in a generated game's file, to about 600 MB.
const maxGeneratedChannelGains = 1 << 26

func (c *waterfillCmd) generateGame(term console.Terminal) error {
	if gains := float64(c.Users) * float64(c.Users) * float64(c.Carriers); gains > maxGeneratedChannelGains {
		return console.Usagef(
			"--draw: %d users on %d carriers have %.3g gains: must be at most %.3g",
			c.Users,
			c.Carriers,
			gains,
			float64(maxGeneratedChannelGains),
		)
	}
	generator := waterfill.Generator{
		Kind: c.Draw, Users: c.Users, Carriers: c.Carriers, Cross: c.Cross, Neighbours: c.Neighbours, Seed: c.Seed,
	}
	g, err := generator.Draw()
	if err != nil {
		return console.Usagef("--draw: %v", err)
	}
	f, err := os.OpenFile(c.Game, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return console.Usagef("--draw: %v: choose the name of a new file", err)
	}
	_, err = f.Write(g.AppendJSON(nil, generatedGainDigits))
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	fmt.Fprintf(term.Err, "%s: drew %d users on %d carriers\n", c.Game, c.Users, c.Carriers)
	return nil
}

func newGameResult(g *waterfill.Game, played *waterfill.Result, c *certificate.Certificate) gameResult {
	r := gameResult{
		Iterations: played.Iteration, Converged: played.Converged, CycleLength: played.CycleLength, Residual: played.Residual,
		Saturated: g.Saturated(),
	}
	insr := make([]float64, g.Carriers)
	for q := range g.Users {
		p := g.Block(played.Power, q)
		g.INSR(q, played.Power, insr)
		r.Power = append(r.Power, p)
		r.RateBits = append(r.RateBits, waterfill.Rate(p, insr))
		r.SumRate += r.RateBits[q]
	}
	r.Certificate.Rho, r.Certificate.Certified = c.Rho, c.Certified
	if c.Certified {
		bound := played.ErrorBound(c)
		r.ErrorBound = &bound
		r.Certificate.AsyncRate, r.Certificate.Weights, r.Certificate.SGNMargin = &c.Rate, c.Weights, &c.Margin
	}
	return r
}

// printResult prints the certificate, how the game ended, and a table of the users.
func (c *waterfillCmd) printResult(out io.Writer, g *waterfill.Game, r gameResult) error {
	k := r.Certificate
	if k.Certified {
		fmt.Fprintf(out, "certified: rho %s is below 1, so every schedule reaches the one equilibrium, by a factor of %s a cycle\n",
			console.FormatNumber(k.Rho), console.FormatNumber(*k.AsyncRate))
	} else {
		fmt.Fprintf(out, "not certified: rho %s is not below 1, which proves nothing: it may settle, cycle, or have several equilibria\n",
			console.FormatNumber(k.Rho))
	}
	switch {
	case r.Converged:
		fmt.Fprintf(out, "settled after %d iterations: residual %s", r.Iterations, console.FormatNumber(r.Residual))
		if r.ErrorBound != nil {
			fmt.Fprintf(out, ", at most %s from the equilibrium in the certificate's norm", console.FormatNumber(*r.ErrorBound))
		}
		fmt.Fprintln(out)
	case r.CycleLength > 0:
		fmt.Fprintf(out, "goes round in a cycle of %d iterations: residual %s\n", r.CycleLength, console.FormatNumber(r.Residual))
	default:
		fmt.Fprintf(out, "did not settle in %d iterations: residual %s\n", r.Iterations, console.FormatNumber(r.Residual))
	}
	if r.Next != "" {
		fmt.Fprintln(out, "next: "+r.Next)
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "user\tbits per use\tcarriers in use\ttotal power\t")
	for q, p := range r.Power {
		if q == maxShownUsers {
			fmt.Fprintf(table, "...\t\t\t\t\n")
			break
		}
		power := 0.0
		for _, v := range p {
			power += v
		}
		fmt.Fprintf(table, "%d\t%s\t%d of %d\t%s\t\n",
			q, console.FormatNumber(r.RateBits[q]), len(waterfill.ActiveCarriers(p)), g.Carriers, console.FormatNumber(power))
	}
	fmt.Fprintf(table, "sum\t%s\t\t\t\n", console.FormatNumber(r.SumRate))
	if err := table.Flush(); err != nil {
		return err
	}
	if c.Out != "" {
		_, err := fmt.Fprintf(out, "%s/report.html shows water levels, rates and convergence; result.json has the power on each carrier\n",
			c.Out)
		return err
	}
	_, err := fmt.Fprintln(out, "--json prints the power on each carrier; --out DIR also draws it")
	return err
}

// maxShownUsers limits how many users the table lists.
const maxShownUsers = 20

// gameProgress prints the progress of a game every few seconds.
type gameProgress struct {
	out           io.Writer
	lastPrintTime time.Time
	maxIterations int

	secondHalfResidualSum   float64 // sum of the residuals in the second half of the iterations
	secondHalfResidualCount int     // number of residuals in secondHalfResidualSum
}

func (w *gameProgress) observeStep(s waterfill.Step) {
	if 2*s.Iteration >= w.maxIterations {
		w.secondHalfResidualSum += s.Residual
		w.secondHalfResidualCount++
	}
	if time.Since(w.lastPrintTime) >= display.ProgressLineInterval {
		w.lastPrintTime = time.Now()
		fmt.Fprintf(w.out, "iteration %d of at most %d: residual %s\n", s.Iteration, w.maxIterations, console.FormatNumber(s.Residual))
	}
}

func (w *gameProgress) observeRelaxation(relax float64) {
	if time.Since(w.lastPrintTime) >= display.ProgressLineInterval {
		w.lastPrintTime = time.Now()
		fmt.Fprintf(w.out, "checking convergence with --relax %s\n", console.FormatNumber(relax))
	}
}
