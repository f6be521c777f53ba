package service

import (
	"fmt"
	"reflect"
	"slices"

	"weir/internal/words"
)

// covered is the number of clients that some sites can host: one for each with data of its own, and
// all others if any site shares its data.
func (r *Run) covered(sites []string) (n int) {
	shared := 0
	for _, s := range r.Seats {
		switch {
		case !slices.Contains(sites, s.Site):
		case s.Own:
			n++
		default:
			shared = r.Clients - Owners(r.Seats)
		}
	}
	return n + shared
}

// isRefused reports whether so many sites say no that the others do not have enough clients.
func (r *Run) isRefused(t *tally) bool {
	return len(t.refusing) > 0 && r.covered(slices.Concat(t.ready, t.reviewing, t.paused, t.silent, t.away)) < r.Least
}

// seat returns the seats with which a run begins.
func (p *planner) seat(r *Run, ready []string) []Seat {
	seats := slices.Clone(r.Seats)
	own := Owners(seats)
	p.deal(seats, []Span{{own, r.Clients - own}}, ready)
	for i, s := range seats {
		if slices.Contains(ready, s.Site) && len(s.Clients) > 0 {
			seats[i].Key = p.Heard[s.Site].Answers[r.Number].Key
		}
	}
	return seats
}

// deal divides clients among those of the sites that share their data, by their cores or GPUs. It
// reports whether there are any.
func (p *planner) deal(seats []Seat, clients []Span, sites []string) bool {
	takes := func(s Seat) bool { return !s.Own && slices.Contains(sites, s.Site) }
	share := func(s Seat) int { return max(1, p.Heard[s.Site].Share) }
	left, shares := 0, 0
	for _, span := range clients {
		left += span.Count
	}
	for _, s := range seats {
		if takes(s) {
			shares += share(s)
		}
	}
	clients = slices.Clone(clients)
	for i, s := range seats {
		if !takes(s) {
			continue
		}
		n := (left*share(s) + shares/2) / shares
		left, shares = left-n, shares-share(s)
		for n > 0 {
			part := Span{clients[0].First, min(n, clients[0].Count)}
			seats[i].Clients = append(slices.Clip(seats[i].Clients), part)
			n, clients[0] = n-part.Count, Span{part.First + part.Count, clients[0].Count - part.Count}
			if clients[0].Count == 0 {
				clients = clients[1:]
			}
		}
	}
	return slices.ContainsFunc(seats, takes)
}

// reseat lets late sites into a run, takes those out that refuse, and moves the clients of absent
// ones. It stops a run that too many sites refuse: its nodes then write the model, and it fails.
func (p *planner) reseat(r *Run) {
	if len(r.Seats) == 0 {
		return
	}
	t := p.tally(r)
	if r.isRefused(&t) {
		p.do(Command{Kind: Stop, Run: Run{Number: r.Number}})
		return
	}
	seats := slices.Clone(r.Seats)
	able := sitesOf(seats, func(s Seat) bool { return slices.Contains(t.ready, s.Site) && (s.Key != "" || !p.full(s.Site)) })
	for i, s := range seats {
		out := slices.Contains(t.refusing, s.Site) || slices.Contains(t.reviewing, s.Site)
		moves := !s.Own && (out || p.silence(s.Site) > MoveAfter) && p.deal(seats, s.Clients, able)
		if moves {
			seats[i].Clients = nil
		}
		if moves || out {
			seats[i].Key = ""
		}
	}
	for i, s := range seats {
		if slices.Contains(able, s.Site) && len(s.Clients) > 0 {
			seats[i].Key = p.Heard[s.Site].Answers[r.Number].Key
		}
	}
	if !reflect.DeepEqual(seats, r.Seats) {
		p.do(Command{Kind: Deal, Run: Run{Number: r.Number, Seats: seats}})
	}
	working := count(seats, func(s Seat) bool { return s.Key != "" && !p.Away(s.Site) }) - len(t.retrying)
	p.Waits[r.Number] = fmt.Sprintf("%d of %s", working, words.Count(len(seats), "site"))
	if absent := t.String(); absent != "" {
		p.Waits[r.Number] += ": " + absent
	}
}

func sitesOf(seats []Seat, is func(Seat) bool) (sites []string) {
	for _, s := range seats {
		if is(s) {
			sites = append(sites, s.Site)
		}
	}
	return sites
}
