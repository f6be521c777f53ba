package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"weir/config"
	"weir/internal/words"
	"weir/keys"
	"weir/protocol"
	"weir/record"
	"weir/service"
	"weir/service/bundle"
	"weir/service/keeper"
	"weir/service/member"
	"weir/transport"
)

const (
	recordFolder   = member.State + "/run" // in the folder of a run
	operatorFolder = "operator"

	stragglers   = 10 * time.Second // that the other nodes have to end once this one has
	orderWithin  = 10 * time.Second // until nodes that take no order to stop are ended by a signal
	finishWithin = time.Minute      // and those that have taken it
	stoppedBy    = "weir stop"
)

// host keeps this server's processes of runs. One goroutine uses it.
type host struct {
	*server
	keeper    *keeper.Keeper
	runs      map[uint64]*hosted
	ready     sync.Once
	forgotten uint64 // revision of the view whose secrets were removed
}

// hosted is what a host remembers of a run. A new host does without.
type hosted struct {
	job      keeper.Job
	revision uint64 // of the view that the job was made for
	end      service.Answer
	ended    time.Time
	stopping time.Time
	ordering atomic.Bool // an order to stop is on its way
	ordered  atomic.Bool // the nodes have taken it
}

// host follows the list until ctx is done.
func (s *server) host(ctx context.Context) (err error) {
	wake := make(chan struct{}, 1)
	h := &host{server: s, runs: map[uint64]*hosted{}}
	name := s.me.Name
	if s.local {
		name = "weir"
	}
	if h.keeper, err = keeper.Open(s.Dir, name, wake); err != nil {
		return err
	}
	err = s.Link.Follow(ctx, s.Log, wake, func(v *service.View) service.Report { return h.tend(ctx, v) })
	if errors.Is(err, member.ErrRevoked) {
		h.keeper.EndAll()
	}
	return err
}

func (h *host) tend(ctx context.Context, v *service.View) service.Report {
	report := service.Report{Runs: h.Runs, Learns: !h.quorum.Status().Votes, Builds: h.keeper.Builds, Answers: map[uint64]service.Answer{}}
	if me, _ := v.Server(h.me.Name); me.Works {
		h.ready.Do(h.Ready)
	}
	wanted := map[uint64]bool{}
	for _, r := range v.Runs {
		if !r.State.Works() || !slices.Contains(r.Servers, h.me.Name) {
			continue
		}
		if wanted[r.Number] = true; h.runs[r.Number] == nil {
			h.runs[r.Number] = new(hosted)
		}
		var a service.Answer
		var err error
		if p := h.keeper.Process(r.Number); h.local {
			a = h.whole(&r, p)
		} else {
			a, err = h.node(ctx, v, &r, p)
		}
		if err != nil {
			a = service.Answer{Say: service.No, Why: err.Error()}
		}
		if a.Say != "" {
			report.Answers[r.Number] = a
		}
	}
	maps.DeleteFunc(h.runs, func(number uint64, _ *hosted) bool { return !wanted[number] })
	for _, number := range h.keeper.EndOthers(wanted) {
		h.tidy(number)
	}
	if h.local {
		h.forgetSecrets(v)
	}
	return report
}

// unpacked unpacks the bundle of a run, and reports whether it is there yet.
func (h *host) unpacked(r *service.Run, dir string) (bool, error) {
	to := filepath.Join(dir, member.Submitted)
	if _, err := os.Stat(to); err == nil {
		return true, nil
	}
	if _, err := os.Stat(h.bundleFile(r.Bundle)); err != nil {
		return false, nil // it is being copied
	}
	err := bundle.Open(h.bundleFile(r.Bundle), to, h.takes())
	return err == nil, err
}

// node keeps this server's node of a run. The node stays until the list says that the run is over,
// so that nodes and workers that were away hear of the end.
func (h *host) node(ctx context.Context, v *service.View, r *service.Run, p *keeper.Process) (a service.Answer, err error) {
	own := h.runs[r.Number]
	if own.ended.IsZero() {
		if s, ended, _ := record.ReadSummary(filepath.Join(p.Dir, recordFolder)); ended {
			own.end, own.ended = endOf(&s), time.Now()
			if own.end.State != service.Failed && s.Versions > 0 {
				own.end.Why += describeAbsentSites(r, &s)
			}
		} else if r.State == service.Stopping && h.deaf(ctx, r, p) {
			if p.End() {
				return service.Answer{Say: service.Over, State: service.Stopped, Long: true}, nil
			}
			return a, nil
		}
	}
	if own.revision != v.Revision {
		if there, err := h.unpacked(r, p.Dir); !there {
			return a, err
		}
		if own.job, err = h.job(v, r, p.Dir); err != nil {
			return a, err
		}
		own.revision = v.Revision
	}
	if err = p.Keep(own.job); own.ended.IsZero() {
		return a, err
	}
	own.end.Long = time.Since(own.ended) > stragglers
	return own.end, nil
}

// endOf is the answer for a run with a summary.
func endOf(s *record.Summary) service.Answer {
	switch {
	case s.Error != "":
		return service.Answer{Say: service.Over, State: service.Failed, Why: s.Error}
	case s.StoppedBy == stoppedBy:
		return service.Answer{Say: service.Over, State: service.Stopped, Why: fmt.Sprint("after version ", s.Versions)}
	}
	return service.Answer{Say: service.Over, State: service.Done, Why: fmt.Sprintf("%d versions, stopped by %s", s.Versions, s.StoppedBy)}
}

// describeAbsentSites names the sites that had clients in a run and have no share in its model. It
// is empty if there is none.
func describeAbsentSites(r *service.Run, s *record.Summary) string {
	shares := s.Bias.Share
	if len(shares) == 0 { // a summary has none for very many clients
		return ""
	}
	var absent []string
	for _, seat := range r.Seats {
		ids := seat.IDs()
		if len(ids) > 0 && !slices.ContainsFunc(ids, func(id uint32) bool { return int(id) < len(shares) && shares[id] > 0 }) {
			absent = append(absent, seat.Site)
		}
	}
	if absent == nil {
		return ""
	}
	return fmt.Sprintf("; %d of %s, without %s", len(r.Seats)-len(absent), words.Count(len(r.Seats), "site"), words.Some(absent))
}

// job describes the node of a run.
func (h *host) job(v *service.View, r *service.Run, dir string) (keeper.Job, error) {
	job := keeper.Job{
		Build: r.Build, Files: map[string][]byte{}, Live: map[string][]byte{member.ClusterFile: member.Cluster(v, r, false)},
		Args: []string{
			"coordinator", "--id", h.me.Name, "--config", filepath.Join(dir, member.Submitted, record.ConfigFile), "--stay",
			"--cluster", member.ClusterFile, "--keys", member.KeysFolder, "--dir", filepath.Join(dir, member.State),
		},
	}
	users := []keys.User{
		h.Link.KeysFor(v, r, keys.Node, member.KeysFolder, job.Files),
		h.Link.KeysFor(v, r, keys.Operator, operatorFolder, job.Live),
	}
	for _, s := range r.Seats {
		if s.Key != "" && !slices.ContainsFunc(users, func(u keys.User) bool { return u.Key == s.Key }) {
			users = append(users, keys.User{Name: s.Site, Role: keys.Worker, Key: s.Key, Clients: config.NewClientIDs(s.IDs())})
		}
	}
	others := map[string][]byte{}
	for _, m := range v.Servers {
		if m.Name != h.me.Name && slices.Contains(r.Servers, m.Name) {
			others[m.Name] = m.Cert
		}
	}
	name, list, err := keys.ListFor(users, others)
	job.Live[member.KeysFolder+"/"+name] = list
	return job, err
}

// deaf orders the nodes of a run to stop, again and again, and reports whether they have had their
// time.
func (h *host) deaf(ctx context.Context, r *service.Run, p *keeper.Process) bool {
	own := h.runs[r.Number]
	if own.stopping.IsZero() {
		own.stopping = time.Now()
	}
	if !own.ordered.Load() && own.ordering.CompareAndSwap(false, true) {
		node, _ := h.ownNode(r) //nolint:errcheck // the run is at work here
		order, dir := protocol.Control{Name: r.Name, Stop: stoppedBy}, filepath.Join(p.Dir, operatorFolder)
		h.tasks.Go(func() {
			defer own.ordering.Store(false)
			within, cancel := context.WithTimeout(ctx, orderWithin/4)
			defer cancel()
			operator, err := keys.Load(dir)
			if err == nil {
				err = transport.Order(within, config.Cluster{Run: "run", Nodes: []config.Node{node}}, operator, order)
			}
			own.ordered.Store(err == nil)
			h.Log.Debug("ordered a run to stop", zap.Error(err))
		})
	}
	waited := time.Since(own.stopping)
	return waited > finishWithin || waited > orderWithin && !own.ordered.Load()
}

// tidy removes what only the node of a run needed. The record and the logs stay. Without a summary
// the node has not written the final model, so its log and snapshots stay too.
func (h *host) tidy(run uint64) {
	if h.local {
		return
	}
	dir := keeper.Folder(h.Dir, run)
	unneeded := []string{member.KeysFolder, operatorFolder}
	if _, ended, err := record.ReadSummary(filepath.Join(dir, recordFolder)); ended && err == nil {
		unneeded = append(unneeded, member.State+"/raft", member.State+"/snapshots")
	}
	for _, name := range unneeded {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			h.Log.Warn("cannot tidy the folder of a run", zap.Error(err))
		}
	}
}
