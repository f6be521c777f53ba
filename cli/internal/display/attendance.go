package display

import (
	"fmt"
	"time"

	"weir/coordinator/web"
	"weir/protocol"
	"weir/replica"
)

// Attendance follows a cluster's status, and says when a worker is lost and when it is back. The zero value is ready.
type Attendance struct {
	// NameMachine is set for a run whose machines all have the same data. Its notices then speak of machines.
	NameMachine func(worker string) string

	workers         map[string]workerAttendance
	hasSeenTraining bool
}

type workerAttendance struct {
	process, leader string // when the worker was last seen
	goneSince       time.Time
	isAnnounced     bool
}

// TakeNotices returns a sentence for each worker that has gone or returned since the last status.
func (a *Attendance) TakeNotices(s *web.Status, now time.Time) (notices []string) {
	if s.Stopped != "" {
		return nil
	}
	if a.workers == nil {
		a.workers = map[string]workerAttendance{}
	}
	isComplete := hostsAllClients(s)
	for _, w := range s.Workers {
		if w.Gone && isComplete { // its clients have moved to other workers
			continue
		}
		known := a.workers[w.ID]
		isNew := known.process == "" && !w.Gone
		notice := known.recordStatus(w, s, now)
		if a.NameMachine != nil && (notice != "" || isNew && a.hasSeenTraining) {
			notice = describeMachine(a.NameMachine(w.ID), w, s.Steps)
		}
		if notice != "" {
			notices = append(notices, ReplaceUnprintable(notice))
		}
		a.workers[w.ID] = known
	}
	a.hasSeenTraining = a.hasSeenTraining || s.Leader != "" && s.Waiting == 0 && s.Version > 0
	return notices
}

func describeMachine(name string, w web.WorkerStatus, step uint64) string {
	if w.Gone {
		return fmt.Sprintf("%s is absent at step %d: the other machines take over its steps", name, step)
	}
	return fmt.Sprintf("%s has joined the run at step %d", name, step)
}

func hostsAllClients(s *web.Status) bool {
	clients, hosted := 0, 0
	for _, count := range s.States {
		clients += count
	}
	for _, w := range s.Workers {
		hosted += len(w.Clients)
	}
	return hosted > 0 && hosted == clients
}

func (k *workerAttendance) recordStatus(w web.WorkerStatus, s *web.Status, now time.Time) (notice string) {
	if !w.Gone {
		if k.isAnnounced || k.process != "" && k.process != w.Process {
			notice = fmt.Sprintf("%s is back at version %d (%s)", w.ID, s.Version, w.Process)
		}
		*k = workerAttendance{process: w.Process, leader: s.Leader}
		return notice
	}
	isRestarting := s.Wait != nil && s.Wait.Code == replica.WaitForRestart // the run states that wait itself
	if k.goneSince.IsZero() || isRestarting {
		k.goneSince = now
	}
	// A new leader lists every worker as gone until its first heartbeat.
	lease := protocol.LengthenDuration(protocol.ChooseStretch(len(s.Workers)), time.Duration(protocol.Lease))
	hasExpired := k.leader == s.Leader && !isRestarting || now.Sub(k.goneSince) >= lease
	if k.isAnnounced || !hasExpired {
		return ""
	}
	k.isAnnounced = true
	if k.process == "" { // the status has the process from before a restart
		return fmt.Sprintf("%s is lost, or is still starting: it sends no heartbeat; the run lacks its clients until it is back", w.ID)
	}
	return fmt.Sprintf("%s is lost at version %d (%s): it sends no heartbeat, so it has ended, is frozen or is cut off; "+
		"the run lacks its clients until it is back", w.ID, s.Version, w.Process)
}
