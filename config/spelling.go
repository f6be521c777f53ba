package config

import (
	"slices"

	"weir/internal/semantics"
	"weir/ledger"
)

// A config without aggregate.kind resolves to fedbuff with an update memory. A user may write the
// same keys and mean FedBuff, whose versions have exactly aggregate.size updates. The settings cannot
// tell the two apart, so a stored config says in origin.policy which one it means.

// fedBuffMeaning is what a file means by the keys that spell the adaptive policy.
type fedBuffMeaning string

const (
	meansWhatIsSet fedBuffMeaning = "" // FedBuff if aggregate.kind is set
	meansAdaptive  fedBuffMeaning = "adaptive"
	meansFedBuff   fedBuffMeaning = "fedbuff"
)

// StatesFedBuff returns ledger.Config.StatesFedBuff for a run, given the config in its log.
func StatesFedBuff(shared []byte) bool {
	return !slices.Contains(listHeadComments(shared), adaptiveComment)
}

// statesFedBuff reports whether the user has chosen the policy, so that fedbuff means FedBuff.
func (c Config) statesFedBuff() bool {
	if c.origin == nil {
		return false
	}
	if c.origin.fedBuffMeaning == meansWhatIsSet || c.origin.explicitSettings["aggregate.kind"].setFlagArgument != "" {
		return c.IsSet("aggregate.kind")
	}
	return c.origin.fedBuffMeaning == meansFedBuff
}

// findFedBuffMeaning returns the policy that c's settings stand for, or meansWhatIsSet if they are
// unambiguous.
func (c Config) findFedBuffMeaning() fedBuffMeaning {
	spelled := ledger.Config{Rules: c.Rules(), Aggregate: c.Aggregate, Concurrency: c.InFlight()}
	switch {
	case !semantics.Has(c.Rules(), semantics.StatedFedBuff) || !spelled.SpellsAdaptive():
		return meansWhatIsSet
	case c.statesFedBuff():
		return meansFedBuff
	}
	return meansAdaptive
}

// formatComment returns the comment that states the meaning, or "" if the file needs none.
// isKindSet says whether aggregate.kind will count as set when the file is loaded.
func (m fedBuffMeaning) formatComment(isKindSet bool) string {
	switch {
	case m == meansAdaptive && isKindSet:
		return adaptiveComment
	case m == meansFedBuff && !isKindSet:
		return fedBuffComment
	}
	return ""
}

// mayHaveLostPolicy reports whether c runs FedBuff because its file has lost the statement of its
// policy, and whether the adaptive policy might train otherwise.
func (c Config) mayHaveLostPolicy() bool {
	return c.origin != nil && c.origin.isStripped && c.findFedBuffMeaning() == meansFedBuff && c.InFlight() >= c.Clients.Count &&
		c.origin.explicitSettings["aggregate.kind"].setFlagArgument == ""
}
