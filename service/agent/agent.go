// Package agent is a site of a service: it dials out, answers the runs that ask it, and keeps a
// worker for each that it takes part in.
//
// The agent trusts no server with its machine. It checks the submitter's signature, and that the
// bundle is the signed one, before it unpacks anything. Command and config come from the bundle,
// and the site's own file says whether they run, in which jail, and what may leave.
package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/json"
	"weir/keys"
	"weir/record"
	"weir/service"
	"weir/service/keeper"
	"weir/service/member"
)

// Config has the inputs of an agent.
type Config struct {
	Dir  string // which the caller has locked
	Link *member.Link
	Log  *zap.Logger
	// Ready is called once, when the service has answered.
	Ready func()
}

// agent is a running agent. One goroutine uses it.
type agent struct {
	Config
	me      string
	site    Site
	text    []byte // of the site's file, as it was read last
	invalid bool   // that text is; site has the last valid rules
	keeper  *keeper.Keeper
	offers  map[uint64]*offer
	logs    *logs
	wake    chan struct{}
	fetched chan fetched // holds the end of the only download
	busy    uint64       // run whose bundle is being downloaded, or 0
	tasks   sync.WaitGroup
	ready   sync.Once
}

const (
	rulesFile     = "rules.json"            // of a run's worker
	admittedAfter = 1300 * time.Millisecond // nodes that are at work take a new key within a second
)

// Run works for the service until ctx is done, and leaves the workers alone then. It ends them if
// the site is revoked.
func Run(ctx context.Context, c Config) (err error) {
	a := &agent{
		Config: c, me: c.Link.Card().Me.Name, offers: map[uint64]*offer{}, wake: make(chan struct{}, 1),
		fetched: make(chan fetched, 1),
	}
	if err := a.reread(); err != nil {
		return err
	}
	if a.keeper, err = keeper.Open(c.Dir, a.me, a.wake); err != nil {
		return err
	}
	for _, run := range keeper.With(c.Dir, member.Submitted) {
		a.offers[run] = new(offer)
		a.offers[run].Review, _ = readReview(c.Dir, run) //nolint:errcheck // then it is fetched again
	}
	defer a.tasks.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	a.logs = &logs{link: c.Link, dir: c.Dir, runs: map[uint64]bool{}}
	a.tasks.Go(func() { a.logs.send(ctx) })
	err = c.Link.Follow(ctx, c.Log, a.wake, func(v *service.View) service.Report { return a.tend(ctx, v) })
	if errors.Is(err, member.ErrRevoked) {
		a.keeper.EndAll()
	}
	return err
}

// reread reads the site's file if it has changed. After an invalid one the last valid rules stay,
// for the runs that the site already works on.
func (a *agent) reread() error {
	text, err := config.ReadFile(filepath.Join(a.Dir, SiteFile))
	if a.text != nil && bytes.Equal(text, a.text) {
		return nil
	}
	a.text, a.invalid = append([]byte{}, text...), true
	if err != nil {
		return err
	}
	if len(bytes.TrimSpace(text)) == 0 { // as for a moment while an editor saves it
		return fmt.Errorf("%s is empty: remove it, and weir join writes a new one", filepath.Join(a.Dir, SiteFile))
	}
	site, err := readSite(a.Dir, text)
	if err != nil {
		return err
	}
	a.site, a.invalid = site, false
	for _, o := range a.offers {
		o.judged, o.failure = false, nil
	}
	return nil
}

func (a *agent) tend(ctx context.Context, v *service.View) service.Report {
	a.ready.Do(a.Ready)
	if err := a.reread(); err != nil {
		a.Log.Error("invalid site.yaml: no new run starts here; for running ones the rules of before stay in force", zap.Error(err))
	}
	a.collect()
	report := service.Report{
		Runs: a.site.Runs, Share: a.site.share(), Own: a.site.Data == "own", Builds: a.keeper.Builds, Answers: map[uint64]service.Answer{},
	}
	wanted, asked := map[uint64]bool{}, map[uint64]bool{}
	for _, r := range v.Runs {
		if asked[r.Number] = true; a.offers[r.Number] == nil {
			a.offers[r.Number] = new(offer)
		}
		o := a.offers[r.Number]
		answer := a.answer(ctx, v, &r, o)
		if seat, _ := r.Seat(a.me); answer.Say == service.Ready && r.State.Works() && seat.Key == answer.Key {
			if time.Now().After(o.restartAt) {
				a.noteResult(r.Number, o, a.work(v, &r, o))
				wanted[r.Number] = o.failure == nil && o.restartAt.IsZero()
			}
		} else if r.State.Works() {
			o.late = time.Now()
		}
		if answer.Say != "" {
			report.Answers[r.Number] = answer
		}
		a.tell(&r, o, answer)
	}
	a.keeper.EndOthers(wanted)
	a.logs.follow(wanted, a.site.Logs)
	for run, o := range a.offers {
		if !wanted[run] && !a.keeper.Has(run) {
			o.Place = 0
			if !asked[run] && run != a.busy {
				a.tidy(run)
			}
		}
	}
	return report
}

// Delays of the restart of a worker that has trained and then failed.
const (
	minRestartDelay = 2 * time.Second
	maxRestartDelay = time.Minute
)

// noteResult records whether a run's worker could be kept. The failure of a worker that has trained
// in this run may pass, as when the data come late after a reboot: the site counts as away, and the
// worker is started again. Any other failure is final until the site's rules change.
func (a *agent) noteResult(run uint64, o *offer, err error) {
	o.restartAt = time.Time{}
	switch {
	case err == nil:
		if time.Since(o.restartedAt) > maxRestartDelay {
			o.restartCause, o.restartDelay = nil, 0
		} else if a.trainedSince(run, o.restartedAt) {
			o.restartCause = nil
		}
	case errors.Is(err, errAssignment) || !a.trainedSince(run, time.Time{}):
		o.failure = err
	default:
		o.restartDelay = min(max(minRestartDelay, 2*o.restartDelay), maxRestartDelay)
		o.restartCause, o.restartAt = err, time.Now().Add(o.restartDelay)
		o.restartedAt = o.restartAt
	}
}

// trainedSince reports whether the worker of a run has saved a client's round after a time.
func (a *agent) trainedSince(run uint64, since time.Time) bool {
	dir := filepath.Join(keeper.Folder(a.Dir, run), member.State)
	files, _ := fs.Glob(os.DirFS(dir), "client-*.state") //nolint:errcheck // a valid pattern
	return slices.ContainsFunc(files, func(name string) bool {
		info, err := os.Stat(filepath.Join(dir, name))
		return err == nil && info.ModTime().After(since)
	})
}

// tell logs an answer that is new.
func (a *agent) tell(r *service.Run, o *offer, answer service.Answer) {
	if answer == o.told {
		return
	}
	o.told = answer
	log := a.Log.With(zap.Uint64("run", r.Number), zap.String("name", r.Name), zap.String("by", r.By))
	switch answer.Say {
	case service.Reviewing:
		log.Warn("a run waits for your review: weir allow shows it")
	case service.No:
		log.Warn("this site says no to a run", zap.String("why", answer.Why), zap.NamedError("worker", o.failure))
	case service.Ready:
		if o.restartCause != nil {
			log.Warn("the worker of a run has failed; starting it again", zap.Error(o.restartCause))
		} else {
			log.Info("this site is ready for a run")
		}
	}
}

// work keeps the worker of a run, once the site has room for it. An error is for good.
func (a *agent) work(v *service.View, r *service.Run, o *offer) error {
	seat, _ := r.Seat(a.me)
	if err := fits(seat, r, o.cfg.Clients.Count, a.site.Data == "own"); err != nil {
		return err
	}
	p := a.keeper.Process(r.Number)
	if !p.Alive && (r.State == service.Stopping || time.Since(o.late) < admittedAfter || a.keeper.Alive() >= a.site.Runs) {
		return nil
	}
	if o.Place == 0 {
		taken := []int{0}
		for _, other := range a.offers {
			taken = append(taken, other.Place)
		}
		for slices.Contains(taken, o.Place) {
			o.Place++
		}
		if err := o.write(filepath.Join(p.Dir, offerFile)); err != nil {
			return err
		}
	}
	if o.revision != v.Revision {
		o.job, o.revision = a.job(v, r, o, p.Dir), v.Revision
	}
	return p.Keep(o.job)
}

// errAssignment is wrapped by the error for clients that a site must not host.
var errAssignment = errors.New("the service's assignment is invalid")

// fits checks the numbers that a site takes from a server.
func fits(seat service.Seat, r *service.Run, clients int, own bool) error {
	n := 0
	for _, span := range seat.Clients {
		if span.First < 0 || span.Count < 1 || span.First >= clients || span.Count > clients-span.First {
			return fmt.Errorf("%w: it names clients that the run does not have", errAssignment)
		}
		n += span.Count
	}
	if r.Clients != clients || n > clients || own && n != 1 {
		return fmt.Errorf("%w: it gives this site other clients than it hosts", errAssignment)
	}
	return nil
}

func (a *agent) job(v *service.View, r *service.Run, o *offer, dir string) keeper.Job {
	rules, _ := json.Indent(a.site.rules(o.Place - 1)) //nolint:errcheck // plain values
	env := a.site.environment()
	job := keeper.Job{
		Build: r.Build, Env: append(os.Environ(), env...),
		Files: map[string][]byte{
			member.ClusterFile: member.Cluster(v, r, true), rulesFile: rules,
			".env": fmt.Appendln(nil, strings.Join(env, "\n"), a.site.Datasets), // so that a change starts the worker again
		},
		Args: []string{
			"worker", "--id", a.me, "--config", filepath.Join(dir, member.Submitted, record.ConfigFile), "--cluster", member.ClusterFile,
			"--keys", member.KeysFolder, "--dir", filepath.Join(dir, member.State), "--data", a.site.Datasets, "--rules", rulesFile,
			"--drain", "0s",
		},
	}
	a.Link.KeysFor(v, r, keys.Worker, member.KeysFolder, job.Files)
	return job
}

// tidy removes the files and keys of a run that is over. Logs and the clients' states stay.
func (a *agent) tidy(run uint64) {
	delete(a.offers, run)
	dir := keeper.Folder(a.Dir, run)
	gone := []string{member.Submitted, member.KeysFolder, pendingFile, bundleFile, bundleFile + ".part", ".env"}
	if _, err := os.Stat(filepath.Join(dir, keeper.Logs)); err != nil { // it never ran here
		gone = []string{"."}
	}
	for _, name := range gone {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			a.Log.Warn("cannot tidy the folder of a run", zap.Error(err))
		}
	}
}
