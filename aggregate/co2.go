package aggregate

import "weir/kind"

// CO2 is a policy that closes rounds as FedAvg does (Sun et al. 2024, arXiv 2401.16265). Its
// one-round delay comes from the clients, which start the next round before the average arrives
// (local.pipeline is 1).
type CO2 struct{ FedAvg }

var co2Kind = kind.Kind[Policy]{
	Name: "co2", Doc: "CO2: synchronous rounds that overlap communication with the next round's training (Sun et al. 2024)", Default: CO2{},
	Brings: [][]string{{"aggregate.weights=share", "staleness.kind=constant"}, {"outer.kind=co2"}, {"local.pipeline=1"}},
}
