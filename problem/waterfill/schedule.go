package waterfill

import "math/rand/v2"

// simultaneousSchedule is the Jacobi schedule: all users respond at once to the previous
// iteration's powers.
type simultaneousSchedule struct{}

func (simultaneousSchedule) iterate(p *solverState) {
	g := p.game
	if !p.opt.isPerfect() {
		p.pool.forEachUser(g.Users, func(s *responder, q int) {
			s.measuredResponse(g.Block(p.bestResponses, q), q, g.Block(p.current.Power, q), p.currentPowers,
				p.opt.Measurement, p.randomSource(q))
		})
	}
	p.current.Cycles++
	if p.opt.Relax == 1 {
		p.current.Power, p.bestResponses = p.bestResponses, p.current.Power
		return
	}
	for q := range g.Users {
		p.applyResponse(q, g.Block(p.bestResponses, q))
	}
}

// sequentialSchedule is the Gauss-Seidel schedule: users respond in turn to the latest powers.
type sequentialSchedule struct{}

func (sequentialSchedule) iterate(p *solverState) {
	s := p.pool.responders[0]
	for q := range p.game.Users {
		best := p.game.Block(p.bestResponses, q)
		s.measuredResponse(best, q, p.game.Block(p.current.Power, q), p.currentPowers, p.opt.Measurement, p.randomSource(q))
		p.applyResponse(q, best)
	}
	p.current.Cycles++
}

func (p *solverState) currentPowers(r int) []float64 { return p.game.Block(p.current.Power, r) }

// randomSource returns a user's random source for an iteration, or nil if measurements are perfect.
func (p *solverState) randomSource(q int) *rand.Rand {
	if p.opt.isPerfect() {
		return nil
	}
	return rand.New(rand.NewPCG(p.opt.Seed, uint64(p.current.Iteration)<<32|uint64(q)))
}

// maxDelay bounds Options.Delay, and with it the memory for the power history.
const maxDelay = 1 << 20

// maxPauseIterations is the longest pause of a user.
const maxPauseIterations = 20

// asyncSchedule is the schedule on which random users respond to stale powers of the others. For
// every response, the age of each other user's powers is drawn from 0 to Delay updates. A user may
// pause between responses. Every user responds infinitely often, which is the only condition of
// total asynchrony.
type asyncSchedule struct {
	random       *rand.Rand
	clock        int               // logical time: the number of updates and idle ticks so far
	history      [][]powerSnapshot // per user, oldest first: past powers that others may still measure
	pauseEnd     []int             // per user: the clock value at which its pause ends
	freeBuffers  [][]float64
	bestResponse []float64

	cycleStart   int // clock value at the start of the current cycle
	hasResponded []bool
	pendingUsers int
}

// powerSnapshot holds the powers that a user transmitted from the clock value since onwards.
type powerSnapshot struct {
	since int
	power []float64
}

func newAsyncSchedule(p *solverState) *asyncSchedule {
	g := p.game
	a := &asyncSchedule{
		random: rand.New(rand.NewPCG(p.opt.Seed, 0x6173796e63)), history: make([][]powerSnapshot, g.Users), pauseEnd: make([]int, g.Users),
		bestResponse: make([]float64, g.Carriers), hasResponded: make([]bool, g.Users), pendingUsers: g.Users,
	}
	for q := range g.Users {
		a.history[q] = []powerSnapshot{{0, append([]float64(nil), p.currentPowers(q)...)}}
	}
	return a
}

func (a *asyncSchedule) iterate(p *solverState) {
	s := p.pool.responders[0]
	for done := 0; done < p.game.Users; {
		a.clock++
		q := a.random.IntN(p.game.Users)
		if a.pauseEnd[q] > a.clock {
			continue
		}
		done++
		s.measuredResponse(a.bestResponse, q, p.currentPowers(q), func(r int) []float64 {
			return a.powersAt(r, a.clock-a.random.IntN(p.opt.Delay+1))
		}, p.opt.Measurement, a.random)
		p.applyResponse(q, a.bestResponse)
		a.recordPowers(q, p.currentPowers(q), p.opt.Delay)
		a.recordResponse(p, q)
		if a.random.Float64() < p.opt.Pause {
			a.pauseEnd[q] = a.clock + 1 + a.random.IntN(maxPauseIterations*p.game.Users)
		}
	}
}

// powersAt returns the powers that user r transmitted at the given clock value.
func (a *asyncSchedule) powersAt(r, at int) []float64 {
	past := a.history[r]
	for i := len(past) - 1; i > 0; i-- {
		if past[i].since <= at {
			return past[i].power
		}
	}
	return past[0].power
}

// recordPowers adds a user's new powers to the history, and drops entries too old to be measured.
func (a *asyncSchedule) recordPowers(q int, power []float64, delay int) {
	past := a.history[q]
	expired := 0
	for expired+1 < len(past) && past[expired+1].since <= a.clock-delay {
		a.freeBuffers = append(a.freeBuffers, past[expired].power)
		expired++
	}
	past = append(past[:0], past[expired:]...)
	var buffer []float64
	if n := len(a.freeBuffers); n > 0 {
		buffer, a.freeBuffers = a.freeBuffers[n-1], a.freeBuffers[:n-1]
	} else {
		buffer = make([]float64, len(power))
	}
	copy(buffer, power)
	a.history[q] = append(past, powerSnapshot{a.clock, buffer})
}

// recordResponse ends a cycle once every user has responded at a time when powers from before the
// cycle could no longer be measured. All powers are then in the next smaller box of the
// asynchronous convergence theorem, and stay there (Bertsekas and Tsitsiklis 1989, section 6.2).
func (a *asyncSchedule) recordResponse(p *solverState, q int) {
	if a.clock-p.opt.Delay < a.cycleStart || a.hasResponded[q] {
		return
	}
	a.hasResponded[q] = true
	if a.pendingUsers--; a.pendingUsers == 0 {
		p.current.Cycles++
		a.cycleStart, a.pendingUsers = a.clock, p.game.Users
		clear(a.hasResponded)
	}
}
