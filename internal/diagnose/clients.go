package diagnose

import (
	"weir/aggregate"
	"weir/config"
	"weir/config/advice"
	"weir/internal/finding"
	"weir/ledger"
)

// Participation judges what the clients have contributed to a run. Its slices are indexed by client, and
// TooLarge and Late may lack trailing zeros.
type Participation struct {
	Config *config.Config
	Ledger *ledger.Ledger

	Committed, TooLarge, Late []uint64  // updates
	Shares                    []float64 // of the data
}

// A client is underrepresented if most of its updates, and at least minDroppedUpdates, were dropped.
const minDroppedUpdates = 3

// ListDroppedUpdates returns the findings about updates that were refused or late.
func (p Participation) ListDroppedUpdates() []finding.Finding {
	var late finding.Finding
	if len(p.Late) > 0 && !p.Config.Compress.Mean() { // the update memory uses late updates too
		late = p.checkUnderrepresented(finding.MostlyLate, p.Late).With(finding.Evidence{"advice": advice.NameLateLimit(*p.Config)})
	}
	var refused finding.Finding
	if !p.Config.Problem.IsPrepared() { // the guard has named a script's client
		refused = p.checkRefusals()
	}
	next := finding.Evidence{"advice": advice.NameSizeRemedy(*p.Config)}
	return finding.Select(p.checkUnderrepresented(finding.MostlyRefused, p.TooLarge).With(next), refused.With(next), late)
}

func (p Participation) checkUnderrepresented(kind finding.Kind, dropped []uint64) (none finding.Finding) {
	var clients []uint32
	var share float64
	var totalDropped, totalCommitted uint64
	for i, n := range dropped {
		if n >= minDroppedUpdates && n > p.Committed[i] {
			clients, share = append(clients, uint32(i)), share+p.Shares[i]
			totalDropped, totalCommitted = totalDropped+n, totalCommitted+p.Committed[i]
		}
	}
	if clients == nil {
		return none
	}
	evidence := finding.Evidence{"percent": 100 * share, "dropped": totalDropped, "committed": totalCommitted}
	return finding.New(kind, evidence).Of(clients...)
}

func (p Participation) checkRefusals() (none finding.Finding) {
	var clients []uint32
	var total uint64
	for i, n := range p.TooLarge {
		if n > 0 {
			clients, total = append(clients, uint32(i)), total+n
		}
	}
	if total == 0 {
		return none
	}
	return finding.New(finding.RefusedUpdates, finding.Evidence{"updates": total}).Of(clients...)
}

// Among more than maxCrossSiloClients clients, a short run nearly always misses a few slow ones. They
// are worth a finding from minMissingShare of the data on.
const (
	maxCrossSiloClients = 10
	minMissingShare     = 0.1
)

// CheckMissingClients finds the clients of which no update has arrived, in a run that lets all clients train at once.
func (p Participation) CheckMissingClients(hasFailed func(client uint32) bool) (none finding.Finding) {
	c := p.Config
	isSampled := c.InFlight() < c.Clients.Count && !c.Clients.OwnData
	if isSampled || p.Ledger.Version() == 0 {
		return none
	}
	var missing []uint32
	share := 0.0
	for i, n := range p.Committed {
		id := uint32(i)
		if n == 0 && p.Shares[i] > 0 && !hasFailed(id) && !p.isAccountedFor(id) {
			missing, share = append(missing, id), share+p.Shares[i]
		}
	}
	isUsual := !c.Clients.OwnData && len(p.Committed) > maxCrossSiloClients && share < minMissingShare
	if len(missing) == 0 || isUsual {
		return none
	}
	next := "train"
	if aggregate.Rounds(c.Aggregate.Policy) {
		next = "connect"
	} else if c.Accepts("aggregate.kind=fedavg") {
		next = "fedavg"
	}
	return finding.New(finding.MissingClients, finding.Evidence{"percent": 100 * share, "next": next}).Of(missing...)
}

// isAccountedFor reports whether a client without a committed update has another finding, or is in the update memory.
func (p Participation) isAccountedFor(client uint32) bool {
	i, standing := int(client), p.Ledger.Standing(client)
	isRefused := i < len(p.TooLarge) && p.TooLarge[i] > 0
	isOftenLate := i < len(p.Late) && p.Late[i] >= minDroppedUpdates
	isRemembered := p.Config.Compress.Mean() && standing.Admitted > 0 && !standing.Waiting
	return isRefused || isOftenLate || isRemembered
}

// CheckUnusedRounds finds the clients that have used all rounds of a run with record-level privacy,
// although some of those rounds are not in the model.
func (p Participation) CheckUnusedRounds() (none finding.Finding) {
	s, isSample := p.Config.Privacy.Sample()
	if !isSample {
		return none
	}
	var short []uint32
	lost, rounds := uint64(0), uint64(s.Rounds)
	for i, n := range p.Committed {
		// The ledger assigns the round after the last paid one before it learns that the client has left.
		if p.Ledger.Standing(uint32(i)).Seq > rounds && n < rounds {
			short, lost = append(short, uint32(i)), lost+rounds-n
		}
	}
	if short == nil {
		return none
	}
	return finding.New(finding.UnusedRounds, finding.Evidence{"rounds": lost}).Of(short...)
}

// A client reports rarely if the others have minUsefulUpdates each, and rareReportRatio times as many
// as that client, which will not reach minUsefulUpdates in the whole run.
const (
	minUsefulUpdates = 10
	rareReportRatio  = 4
)

// CheckRareReporter finds, during a run, that the client with most of the data rarely reports, among a few
// sites that all train at once. done is the share of the run that is over, or 0 if its length is unknown.
func CheckRareReporter(c *config.Config, l *ledger.Ledger, done float64) (none finding.Finding) {
	clients, all := l.Clients(), l.Counts().Committed
	hasFewSites := clients >= 2 && clients <= maxCrossSiloClients
	if !hasFewSites || c.InFlight() < clients || c.Aggregate.Secure {
		return none
	}
	for id := range uint32(clients) {
		own := l.Standing(id).Committed
		isBehind := (all-own)/uint64(clients-1) >= max(minUsefulUpdates, rareReportRatio*own)
		isRare := isBehind && (done == 0 || float64(own) < minUsefulUpdates*done)
		if isRare && l.Share(id) > 0.5 && l.Standing(id).Present {
			evidence := finding.Evidence{"percent": 100 * l.Share(id), "own": own, "updates": all, "version": l.Version()}
			return finding.New(finding.RareReporter, evidence).Of(id)
		}
	}
	return none
}
