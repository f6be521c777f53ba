package config

import (
	"fmt"
	"strings"

	"weir/aggregate"
	"weir/privacy"
)

// NoiseTarget returns what the noise of client-level privacy is planned for, in a model with dim
// parameters. It returns false for a run without that kind of privacy.
func (c Config) NoiseTarget(dim int) (privacy.NoiseTarget, bool) {
	k, is := c.Privacy.Client()
	return privacy.NoiseTarget{
		Epsilon: k.Epsilon, Delta: k.Delta, Clip: k.Clip, Independent: k.Noise == privacy.Independent,
		Versions: c.Stop.Versions, Separation: max(1, c.Aggregate.Separation), Dim: dim,
	}, is
}

// deriveSeparationDefault adds the default separation of client-level privacy. A larger one needs
// less noise. This one leaves enough rested clients to fill the concurrency while a fifth is away.
func (c *Config) deriveSeparationDefault(d impliedDefaults) {
	separation := 1
	if size := aggregate.Quota(c.Aggregate.Policy); size > 0 && c.Local.Pipeline == 0 { // pipelined clients cannot rest
		separation = max(1, (4*c.Clients.Count-5*c.InFlight())/5/size)
	}
	d.addImpliedSettings(newCause("privacy.kind is set"), fmt.Sprint("aggregate.separation=", separation))
}

// checkNoiseTarget rejects values for which no noise can be planned.
func (c *validator) checkNoiseTarget() {
	target, _ := c.NoiseTarget(0)
	if err := target.Check(); err != nil {
		key, why, _ := strings.Cut(err.Error(), ": ")
		c.addError(key, "%s", why)
	}
}

// CheckResumedStop returns an error if the run with the given resolved config cannot resume with the
// stop conditions of c.
func (c Config) CheckResumedStop(resolved []byte) error {
	original, err := StopOf(resolved)
	if !HasClientPrivacy(resolved) {
		return c.checkResumedBudget(original)
	}
	if err == nil && c.Stop.Versions != original.Versions {
		err = fmt.Errorf("stop.versions: %d: must stay %d with privacy.kind client, because the noise was planned for that many versions",
			c.Stop.Versions, original.Versions)
	}
	return err
}

// HasClientPrivacy reports whether a resolved config, such as the one in a run's folder, has
// privacy.kind client.
func HasClientPrivacy(resolved []byte) bool {
	return readSource(storedConfigName, resolved).values["privacy.kind"].rawValue == "client"
}
