package coordinator

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.uber.org/zap"

	"weir/coordinator/alarms"
	"weir/internal/ending"
	"weir/internal/roster"
	"weir/internal/words"
	"weir/ledger"
	"weir/protocol"
	"weir/replica"
	"weir/vec"
)

// With secure aggregation the ledger sees each group as one client: the member with the lowest
// client ID, which stands for the group and has the samples of all members. The ledger has the other
// members as retired clients. The group's client is present while all members are connected, and
// every member is notified of that client's rounds and outcomes.
//
// The members state their groups in every heartbeat, so each leader finds the same groups, and checks
// them against those with which the log began. leader_grouprounds.go handles a group's rounds.

// groupTable holds the groups of a run. It is nil without secure aggregation. Only the leader loop
// uses it, except for heldBases.
type groupTable[T vec.Float] struct {
	cfg             *Config
	log             *zap.Logger
	alarms          *alarms.Board
	rateLimiter     *rateLimiter
	sessions        *sessionTable
	attendance      *attendance
	failures        *failureTracker
	clientsToNotify map[uint32]bool // leader.clientsToNotify

	members  map[uint32]*groupMember
	byClient map[uint32]*group[T] // the complete groups, by the client ID of each member
	groups   []*group[T]          // the same groups, ordered by client

	heldBases map[uint32]*ledger.Version[T] // by group's client: the base of its open round; guarded by node.mu
}

// groupMember is what a worker has stated about its client.
type groupMember struct {
	worker  string
	pinned  string // identifies the group: the joined GroupMember.Members
	size    int    // the number of members that it has pinned
	index   int
	samples uint64

	isExhausted bool // the member trains no more, so its group cannot either
}

// group is a complete group.
type group[T vec.Float] struct {
	client     uint32   // the client that stands for the group in the ledger
	members    []uint32 // by index in the pinned group
	round      *groupRound[T]
	voidReason string // why the open round cannot finish, until the group has left the ledger; or empty

	missingCount int // disconnected members at the last check
}

// renewMemberLocked records the group and the offer in a heartbeat, and returns the
// notification for the worker's client. There is none until this leader knows the whole group.
func (t *groupTable[T]) renewMemberLocked(s *replica.State[T], h *protocol.Hello) []protocol.Note {
	id := h.Group.Client
	m := groupMember{worker: h.Worker, pinned: strings.Join(h.Group.Members, " "), size: len(h.Group.Members), index: h.Group.Index}
	old := t.members[id]
	if m.isExhausted = len(h.Exhausted) > 0; len(h.Clients) > 0 {
		m.samples = h.Clients[0].Samples
	}
	if t.members[id] = &m; old == nil || old.pinned != m.pinned || old.index != m.index {
		t.findGroupsLocked(s)
	}
	g := t.byClient[id]
	if h.HasOffer() && (g == nil || !t.addOfferLocked(s, g, m.index, h.Group.Offer)) {
		t.rateLimiter.chargeSender(h.Worker, heartbeatTokenCost)
	}
	if g == nil {
		return nil
	}
	return []protocol.Note{t.newNoteLocked(s, g, m.index)}
}

// findGroupsLocked rebuilds the complete groups after a member's statement has changed. It fails the
// run once all members have spoken and their groups are not those that the config describes.
func (t *groupTable[T]) findGroupsLocked(s *replica.State[T]) {
	run := &t.cfg.Run
	clientsByPin := map[string][]uint32{}
	ids := slices.Sorted(maps.Keys(t.members))
	for _, id := range ids {
		clientsByPin[t.members[id].pinned] = append(clientsByPin[t.members[id].pinned], id)
	}
	before, previous := t.groups, t.byClient
	t.groups, t.byClient = nil, map[uint32]*group[T]{}
	var fault string
	for _, id := range ids {
		clients := clientsByPin[t.members[id].pinned]
		if clients[0] != id {
			continue
		}
		g := &group[T]{client: id, members: slices.Clone(clients)}
		slices.SortFunc(g.members, func(a, b uint32) int { return t.members[a].index - t.members[b].index })
		if !t.hasEveryIndex(g.members) {
			fault = fmt.Sprintf("the group of %s has %d members, and %d of the run's sites have that group: "+
				"submit to whole groups, and compare group in their site.yaml", t.listWorkers(clients), t.members[id].size, len(clients))
			continue
		}
		if s.Ledger.Started() && slices.ContainsFunc(clients, func(member uint32) bool { return s.FindContributor(member) != id }) {
			fault = fmt.Sprintf("the group of %s has changed during the run: submit a new run", t.listWorkers(clients))
			continue
		}
		if old := previous[id]; old != nil && slices.Equal(old.members, g.members) {
			g = old
		}
		t.groups = append(t.groups, g)
		for _, member := range g.members {
			t.byClient[member] = g
		}
	}
	for _, g := range before {
		if t.byClient[g.client] != g {
			t.closeRoundLocked(s, g)
		}
	}
	if n := len(t.groups); fault == "" && n != run.Aggregate.Groups {
		fault = fmt.Sprintf("aggregate.groups is %d, but the sites form %s: set aggregate.groups=%d",
			run.Aggregate.Groups, words.Count(n, "group"), n)
	}
	if fault != "" && len(t.members) == run.Clients.Count && !t.failures.stopProposed {
		t.failures.stopReason = replica.Failure(fault)
	}
}

// hasEveryIndex reports whether clients, sorted by index, are all members of their pinned group.
func (t *groupTable[T]) hasEveryIndex(clients []uint32) bool {
	for i, id := range clients {
		if m := t.members[id]; m.index != i || m.size != len(clients) {
			return false
		}
	}
	return true
}

// listWorkers names the workers of clients, for messages.
func (t *groupTable[T]) listWorkers(clients []uint32) string {
	var names []string
	for _, id := range clients {
		names = append(names, t.members[id].worker)
	}
	slices.Sort(names)
	return words.ShortList(names)
}

// findDisconnectedMembers returns the members of g that no worker hosts.
func (t *groupTable[T]) findDisconnectedMembers(g *group[T]) []uint32 {
	return slices.DeleteFunc(slices.Clone(g.members), func(id uint32) bool { return t.sessions.clientHosts.get(id) != nil })
}

// registerGroups is registerClients with secure aggregation. It proposes the commands that make the
// ledger's clients match the groups. It acts only when all proposals are applied, so it repeats none.
func (l *leader[T]) registerGroups(ctx context.Context) error {
	if !l.proposer.isIdle() {
		return nil
	}
	var commands []ledger.Command
	l.withLockedState(func(s *replica.State[T]) {
		switch {
		case s.Ledger.Stopped() != "" || l.failures.stopReason != "":
		case s.Ledger.Started():
			commands = l.groups.planPresenceLocked(s)
		case l.isReadyToRegisterLocked(s):
			commands = l.groups.planStartLocked()
			l.startProposed = l.startProposed || len(commands) > 0
		}
	})
	if len(commands) == 0 {
		return nil
	}
	now := l.nextTimestamp()
	for _, c := range commands {
		c.Time = now
		if err := l.proposeCommand(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// planStartLocked returns the commands that start the run, or none while a group is incomplete.
func (t *groupTable[T]) planStartLocked() (commands []ledger.Command) {
	count := t.cfg.Run.Clients.Count
	if len(t.byClient) != count {
		return nil
	}
	for id := range uint32(count) {
		if g := t.byClient[id]; g.client == id {
			commands = append(commands, t.newRegistration(g))
			t.log.Info("a group's updates are masked; only their sum is visible", zap.String("sites", t.listWorkers(g.members)),
				zap.Uint32("as client", id))
			continue
		}
		commands = append(commands, // the ledger numbers its clients without gaps
			ledger.Command{Kind: ledger.Register, Client: id, Samples: 1},
			ledger.Command{Kind: ledger.Leave, Client: id},
			replica.NewMemberRetirement(id, replica.GroupMember{Group: t.byClient[id].client, Samples: t.members[id].samples}))
	}
	t.log.Info("starting", zap.Int("clients", count), zap.Int("groups", len(t.groups)))
	return append(commands, ledger.Command{Kind: ledger.Start})
}

func (t *groupTable[T]) newRegistration(g *group[T]) ledger.Command {
	c := ledger.Command{Kind: ledger.Register, Client: g.client}
	for _, id := range g.members {
		c.Samples += t.members[id].samples
	}
	return c
}

// planPresenceLocked returns the commands by which groups leave and return. Leaving voids a
// group's round, so a complete group whose round cannot finish leaves too, and returns next time.
func (t *groupTable[T]) planPresenceLocked(s *replica.State[T]) (commands []ledger.Command) {
	t.sessions.missingClientCount.Store(0)
	if t.attendance.isUnattended {
		return nil
	}
	for id := range uint32(s.Ledger.Clients()) {
		if g := t.byClient[id]; t.sessions.reconnectGracePeriodOver && s.Ledger.Standing(id).Present && (g == nil || g.client != id) {
			commands = append(commands, ledger.Command{Kind: ledger.Leave, Client: id}) // a member has not reached this leader
		}
	}
	for _, g := range t.groups {
		standing, missing := s.Ledger.Standing(g.client), t.findDisconnectedMembers(g)
		t.syncRoundLocked(s, g)
		if slices.ContainsFunc(g.members, t.isExhausted) {
			if c, isDue := t.planDeparture(g, missing, t.cfg.Run.Privacy.Enabled()); isDue && standing.Present {
				commands = append(commands, c)
			}
			continue
		}
		if len(missing) > g.missingCount {
			t.log.Warn("a group waits for all its members", zap.String("group", t.listWorkers(g.members)),
				zap.String("missing", t.listWorkers(missing)))
		}
		switch g.missingCount = len(missing); {
		case standing.Present && len(missing) > 0:
			commands = append(commands, ledger.Command{Kind: ledger.Leave, Client: g.client})
		case standing.Present && g.voidReason != "":
			t.log.Warn("a group's round is void; its members train again", zap.String("group", t.listWorkers(g.members)),
				zap.Uint64("round", standing.Seq), zap.String("why", g.voidReason))
			commands = append(commands, ledger.Command{Kind: ledger.Leave, Client: g.client})
		case !standing.Present && len(missing) == 0 && t.readmitGroup(g):
			commands = append(commands, t.newRegistration(g))
		}
	}
	return commands
}

func (t *groupTable[T]) isExhausted(member uint32) bool { return t.members[member].isExhausted }

// planDeparture returns the command by which a group with an exhausted member leaves. It is due once
// it is known whether that cuts another member's script short: a member with steps left makes an
// offer, and one without reports its end. A private run's members have equal budgets, and no scripts.
func (t *groupTable[T]) planDeparture(g *group[T], missing []uint32, isPrivate bool) (c ledger.Command, isDue bool) {
	c, isDue = roster.NewDeparture(g.client, 0), true
	if isPrivate || g.round == nil || g.voidReason != "" {
		return c, true
	}
	if g.round.fragments > 0 || g.round.hasAllOffers() { // the exhausted member has taken part in this round
		return c, slices.ContainsFunc(missing, func(id uint32) bool { return !t.isExhausted(id) })
	}
	for i, id := range g.members {
		switch {
		case slices.Contains(missing, id):
		case g.round.offers[i].Key != nil:
			first := g.members[slices.IndexFunc(g.members, t.isExhausted)]
			c.Why = ledger.LeftWithMember + t.members[first].worker
			return c, true
		default:
			isDue = false
		}
	}
	return c, isDue
}

// readmitGroup reports whether a complete group may return. One that was excluded for oversized
// updates needs a restart of the worker that hosts its client.
func (t *groupTable[T]) readmitGroup(g *group[T]) bool {
	admitted, forgiven := t.failures.tryReadmit(g.client, t.sessions.clientHosts.get(g.client).process)
	if forgiven {
		t.alarms.SetOversizedAlarm(g.client, "", 0, false)
	}
	return admitted
}

// stopIfAllGroupsFail schedules a stop once the rounds of every group keep failing. c is the
// admission of the newest failed round.
func (t *groupTable[T]) stopIfAllGroupsFail(c *ledger.Command) {
	failing := 0
	for id := range t.failures.Row {
		if t.failures.Aside(id) {
			failing++
		}
	}
	if failing < t.cfg.Run.Aggregate.Groups || t.failures.stopProposed {
		return
	}
	t.failures.stopReason = ending.Diverged
	if c.Why != "" {
		t.failures.stopReason = replica.Failure(fmt.Sprintf("every group fails; round %d: %s", c.Seq, c.Why))
	}
}
