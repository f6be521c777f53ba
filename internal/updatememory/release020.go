package updatememory

import "weir/aggregate"

// Only runs that release 0.2.0 began need this file.

var release020Params = aggregate.Gait{
	First: 1.3, Shortest: .6, Period: .7, Base: .25, Slope: 1.15, Growth: 1.5, Widest: .7, Caution: 1.5, Uptake: maxUptake,
}

// release020Scale adapts the step scale to the rotation of H.
type release020Scale struct{ constantScale }

func (release020Scale) nextStep(a *Account) (step, fastStep float64) {
	active, clients := a.activeClients(), a.progress.Clients
	release020Params.Begin(&a.scale, active, clients)
	if a.endsPeriod = release020Params.Add(&a.scale, len(a.window), active, clients); a.endsPeriod {
		a.scale.Lag = a.measureRelease020Lag()
	}
	return release020Params.Step(&a.scale, len(a.window), active, a.measureDominantReuse()), 0
}

func (r release020Scale) observeModel(a *Account, m Model) {
	if a.endsPeriod {
		r.adaptScale(a, m.CompareMemory())
	}
}

func (release020Scale) adaptScale(a *Account, cosine float64) {
	release020Params.Turn(&a.scale, cosine, a.activeClients())
}

// measureRelease020Lag computes aggregate.Stride.Lag. A client's term in H ages in inverse proportion
// to the client's participation, relative to the mean. Updates in the open window are not counted yet,
// which makes the first steps more cautious.
func (a *Account) measureRelease020Lag() float64 {
	p := a.progress
	meanUpdates := float64(p.Admitted) / float64(max(1, p.Windows)) / float64(p.Clients) // per client and window
	age := 0.0
	for id := range uint32(p.Clients) {
		participated, windows := a.run.Participation(id)
		age += a.sampleCount(id) * (float64(meanUpdates*windows) + 1) / (participated + 1)
	}
	return max(0, age/float64(max(1, p.TotalSamples))-1)
}
