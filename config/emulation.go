package config

import (
	"strings"

	"weir/fleet/speed"
	"weir/problem/program"
)

// Emulation says which times of a run under weir up come from the config, and not from the machine.
type Emulation struct{ Speeds, Links bool }

// LocalEmulation returns what weir up emulates. A trainer runs at its real speed unless the config
// gives speeds. The rounds of a built-in problem take microseconds, so they always follow the config.
func (c Config) LocalEmulation() Emulation {
	_, isTrainer := c.Problem.Config.(program.Config)
	statesTimes := c.IsSet("clients.speed") && c.Clients.Speed.Distribution != speed.Equal{}
	hasSpeeds := statesTimes || len(c.Clients.Durations) > 0 || c.Clients.File != ""
	return Emulation{
		Speeds: hasSpeeds || !isTrainer,
		Links:  c.isOn("clients.link.up") || c.isOn("clients.link.down") || c.isOn("clients.link.latency"),
	}
}

// DescribeEmulation names the keys that set the times of a run under weir up, or returns "" if all times are real.
func (c Config) DescribeEmulation() string {
	var parts []string
	switch e := c.LocalEmulation(); {
	case len(c.Clients.Durations) > 0:
		return "rounds take the times in clients.durations"
	case c.Clients.File != "":
		return "rounds and transfers are slowed down to the machines in clients.file"
	case e.Speeds && c.IsSet("clients.speed"):
		parts = append(parts, "rounds are slowed down to clients.speed")
	case e.Speeds:
		parts = append(parts, "rounds are slowed down to the default of clients.speed, "+c.lookupText("clients.speed.kind")+
			" with a median of "+c.lookupText("clients.speed.median"))
	}
	if c.LocalEmulation().Links {
		parts = append(parts, "transfers are slowed down to clients.link")
	}
	return strings.Join(parts, "; ")
}
