package config

import (
	"cmp"
	"fmt"

	"weir/aggregate"
)

// derivePrivacyDefaults adds the defaults of a private run. It precedes the rules of policies and
// problems, whose defaults would void the guarantee.
func (c *Config) derivePrivacyDefaults(d impliedDefaults) {
	if !c.Privacy.Enabled() {
		return
	}
	d.addImpliedSettings("aggregate.memory=none")
	d.addImpliedSettings("evaluate.by=worker")
	if !d.explicit.has("local.epochs") && !d.explicit.has("local.budget") && !d.explicit.has("local.steps_by_speed") {
		d.addImpliedSettings("local.epochs=0")
		d.addImpliedSettings(fmt.Sprint("local.steps=", defaultPrivateSteps))
	}
	if s, is := c.Privacy.Sample(); is {
		d.addImpliedSettings("aggregate.kind=fedavg")
		d.addImpliedSettings("aggregate.weights=share") // a small client's update has the most noise
		if !d.explicit.has("privacy.rounds") {
			d.addImpliedSettings(fmt.Sprint("privacy.rounds=", cmp.Or(c.Stop.Versions, c.Stop.Rounds)))
		} else if aggregate.Rounds(c.Aggregate.Policy) {
			d.addImpliedSettings(fmt.Sprint("stop.versions=", s.Rounds))
		}
		return
	}
	d.addImpliedSettings("aggregate.kind=fedbuff")
	d.addImpliedSettings("aggregate.weights=identical")
	d.addImpliedSettings("aggregate.max_norm=0")
	d.addImpliedSettings("staleness.kind=constant")
	c.deriveSeparationDefault(d)
}

// defaultPrivateSteps replaces the default of one epoch, whose length depends on the data.
const defaultPrivateSteps = 10
