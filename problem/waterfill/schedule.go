package waterfill

import "math/rand/v2"

// simultaneousSchedule is the Jacobi schedule: all users respond at once to the previous
// iteration's powers.
type simultaneousSchedule struct{}

func (simultaneousSchedule) iterate(p *solverState) {
	g := p.game
	if !p.opt.isNoiselessAndComplete() {
		p.pool.forEachUser(g.Users, func(s *bestResponseSolver, q int) {
			s.noisyBestResponse(g.Block(p.bestResponses, q), q, g.Block(p.currentStep.Power, q), p.currentPowers,
				p.opt.Measurement, p.randomSource(q))
		})
	}
	p.currentStep.Cycles++
	if p.opt.Relax == 1 {
		p.currentStep.Power, p.bestResponses = p.bestResponses, p.currentStep.Power
		return
	}
	for q := range g.Users {
		p.applyResponse(q, g.Block(p.bestResponses, q))
	}
}

// sequentialSchedule is the Gauss-Seidel schedule: users respond in turn to the latest powers.
type sequentialSchedule struct{}

func (sequentialSchedule) iterate(p *solverState) {
	s := p.pool.solvers[0]
	for q := range p.game.Users {
		best := p.game.Block(p.bestResponses, q)
		s.noisyBestResponse(best, q, p.game.Block(p.currentStep.Power, q), p.currentPowers, p.opt.Measurement, p.randomSource(q))
		p.applyResponse(q, best)
	}
	p.currentStep.Cycles++
}

func (p *solverState) currentPowers(r int) []float64 { return p.game.Block(p.currentStep.Power, r) }

// randomSource returns a user's random source for an iteration, or nil if measurements are perfect.
func (p *solverState) randomSource(q int) *rand.Rand {
	if p.opt.isNoiselessAndComplete() {
		return nil
	}
	return rand.New(rand.NewPCG(p.opt.Seed, uint64(p.currentStep.Iteration)<<32|uint64(q)))
}

// maxMeasurementDelay bounds Options.Delay, and with it the memory for the power history.
const maxMeasurementDelay = 1 << 20

// maxPauseIterations is the longest pause of a user.
const maxPauseIterations = 20

// asyncSchedule is the schedule on which random users respond to stale powers of the others. For
// every response, the age of each other user's powers is drawn from 0 to Delay updates. A user may
// pause between responses. Every user responds infinitely often, which is the only condition of
// total asynchrony.
type asyncSchedule struct {
	random        *rand.Rand
	logicalTime   int                     // logical time: the number of updates and idle ticks so far
	powerHistory  [][]transmitPowerRecord // per user, oldest first: past powers that others may still measure
	pauseEndTimes []int                   // per user: the clock value at which its pause ends
	freeBuffers   [][]float64
	bestResponse  []float64

	cycleStartTime    int // clock value at the start of the current cycle
	hasResponded      []bool
	usersYetToRespond int
}

// transmitPowerRecord holds the powers that a user transmitted from the clock value since onwards.
type transmitPowerRecord struct {
	validFromTime int
	carrierPowers []float64
}

func newAsyncSchedule(p *solverState) *asyncSchedule {
	g := p.game
	a := &asyncSchedule{
		random:       rand.New(rand.NewPCG(p.opt.Seed, 0x6173796e63)),
		powerHistory: make([][]transmitPowerRecord, g.Users), pauseEndTimes: make([]int, g.Users),
		bestResponse: make([]float64, g.Carriers), hasResponded: make([]bool, g.Users), usersYetToRespond: g.Users,
	}
	for q := range g.Users {
		a.powerHistory[q] = []transmitPowerRecord{{0, append([]float64(nil), p.currentPowers(q)...)}}
	}
	return a
}

func (a *asyncSchedule) iterate(p *solverState) {
	s := p.pool.solvers[0]
	for done := 0; done < p.game.Users; {
		a.logicalTime++
		q := a.random.IntN(p.game.Users)
		if a.pauseEndTimes[q] > a.logicalTime {
			continue
		}
		done++
		s.noisyBestResponse(a.bestResponse, q, p.currentPowers(q), func(r int) []float64 {
			return a.powersAt(r, a.logicalTime-a.random.IntN(p.opt.Delay+1))
		}, p.opt.Measurement, a.random)
		p.applyResponse(q, a.bestResponse)
		a.recordPowers(q, p.currentPowers(q), p.opt.Delay)
		a.recordResponse(p, q)
		if a.random.Float64() < p.opt.Pause {
			a.pauseEndTimes[q] = a.logicalTime + 1 + a.random.IntN(maxPauseIterations*p.game.Users)
		}
	}
}

// powersAt returns the powers that user r transmitted at the given clock value.
func (a *asyncSchedule) powersAt(r, at int) []float64 {
	past := a.powerHistory[r]
	for i := len(past) - 1; i > 0; i-- {
		if past[i].validFromTime <= at {
			return past[i].carrierPowers
		}
	}
	return past[0].carrierPowers
}

// recordPowers adds a user's new powers to the history, and drops entries too old to be measured.
func (a *asyncSchedule) recordPowers(q int, power []float64, delay int) {
	past := a.powerHistory[q]
	expired := 0
	for expired+1 < len(past) && past[expired+1].validFromTime <= a.logicalTime-delay {
		a.freeBuffers = append(a.freeBuffers, past[expired].carrierPowers)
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
	a.powerHistory[q] = append(past, transmitPowerRecord{a.logicalTime, buffer})
}

// recordResponse ends a cycle once every user has responded at a time when powers from before the
// cycle could no longer be measured. All powers are then in the next smaller box of the
// asynchronous convergence theorem, and stay there (Bertsekas and Tsitsiklis 1989, section 6.2).
func (a *asyncSchedule) recordResponse(p *solverState, q int) {
	if a.logicalTime-p.opt.Delay < a.cycleStartTime || a.hasResponded[q] {
		return
	}
	a.hasResponded[q] = true
	if a.usersYetToRespond--; a.usersYetToRespond == 0 {
		p.currentStep.Cycles++
		a.cycleStartTime, a.usersYetToRespond = a.logicalTime, p.game.Users
		clear(a.hasResponded)
	}
}
