package config

import (
	"bytes"

	"weir/internal/semantics"
	"weir/ledger"
)

// A config without aggregate.kind resolves to fedbuff with an update memory, because the workers of
// earlier releases must resolve it alike. A user may write the same keys and mean FedBuff, whose
// versions have exactly aggregate.size updates. The values cannot tell the two apart, so a stored
// config says in a comment which one it means. Digests and older builds ignore comments.

// fedBuffMeaning is what a file means by the keys that spell the adaptive policy.
type fedBuffMeaning uint8

const (
	meansWhatIsSet fedBuffMeaning = iota // FedBuff if aggregate.kind is set
	meansAdaptive
	meansFedBuff
)

// The comments that state a fedBuffMeaning, at the head of a file.
const (
	adaptiveComment = "# Here fedbuff stands for the adaptive policy.\n"
	fedBuffComment  = "# Here fedbuff closes each version at aggregate.size.\n"
)

// readFedBuffMeaning returns what a file means. The config.yaml of an earlier release's run means
// what that release ran.
func readFedBuffMeaning(text []byte, isOfRun bool) fedBuffMeaning {
	for line := range bytes.Lines(text) {
		if !bytes.HasPrefix(line, []byte("#")) {
			break
		}
		switch string(bytes.TrimSpace(line)) + "\n" {
		case adaptiveComment:
			return meansAdaptive
		case fedBuffComment:
			return meansFedBuff
		}
	}
	switch rules := RulesOf(text); {
	case semantics.Has(rules, semantics.StatedFedBuff):
	case semantics.Has(rules, semantics.CautiousSteps):
		return meansAdaptive
	case isOfRun:
		return meansFedBuff
	}
	return meansWhatIsSet
}

// StatesFedBuff returns ledger.Config.StatesFedBuff for a run, given the config in its log.
func StatesFedBuff(shared []byte) bool { return readFedBuffMeaning(shared, false) != meansAdaptive }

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

// explainFedBuff returns the comment that c's encoding needs to keep its meaning, or "". isKindSet
// says whether aggregate.kind will count as set when the encoding is loaded.
func (c Config) explainFedBuff(isKindSet bool) string {
	spelled := ledger.Config{Rules: c.Rules(), Aggregate: c.Aggregate, Concurrency: c.InFlight()}
	switch isStated := c.statesFedBuff(); {
	case !semantics.Has(c.Rules(), semantics.StatedFedBuff) || !spelled.SpellsAdaptive() || isStated == isKindSet:
		return ""
	case isStated:
		return fedBuffComment
	}
	return adaptiveComment
}
